import * as fc from 'fast-check'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { ENTRY_ID_LENGTH } from '../../../cluster/entries/entry-id.ts'
import {
  ENTRY_AUTHOR_BYTES_MAX,
  ENTRY_BATCH_BYTES_MAX,
  ENTRY_REASON_BYTES_MAX,
  ENTRY_TIME_MS_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import { FIRST_HAND_OVER_ID } from '../../../cluster/hand-over/hand-over-message.ts'
import {
  ACTIONS,
  type ForwardedCheck,
  type ForwardedDecision,
  type Lease,
  MEMBER_STATES,
  type MemberRecord,
  type Message,
  type TraceContext,
  VERDICTS,
} from '../../../cluster/message.ts'
import { OVERSHOOT_STAGES } from '../../../cluster/overshoot/overshoot-message.ts'
import { WHOLE_SHARE } from '../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import { FORWARD_STALE_MS } from '../../../cluster/routing/resource-limits.ts'
import {
  ADDRESS_BYTES_MAX,
  COST_MAX,
  FRAME_ALLOTMENTS_MAX,
  FRAME_CHECKS_MAX,
  FRAME_DIGESTS_MAX,
  FRAME_MEMBERS_MAX,
  FRAME_REPORTS_MAX,
  HOPS_MAX,
  LEASE_MS,
  LEASE_TOKENS_MAX,
  MEMBER_ADDRESSES_MAX,
  NODE_ID_BYTES_MAX,
  NODE_NAME_BYTES_MAX,
  QUERY_BODY_BYTES_MAX,
  QUESTION_SUBJECT_BYTES_MAX,
  REFUTATION_MAX,
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_VERSION_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import {
  type Counts,
  type CountsBlock,
  type DigestBlock,
  LIMIT_KINDS,
  type RequestedBuckets,
} from '../../../crdt/counts.ts'
import { LOGICAL_MAX } from '../../../crdt/hybrid-logical-clock.ts'
import type { LevelsBlock } from '../../../crdt/levels.ts'
import type { Actor, NodeId } from '../../../crdt/node-id.ts'
import type { Stamp } from '../../../crdt/stamp.ts'
import { anyCodePoint } from '../any-code-point.ts'

/**
 * Arbitrary valid messages: every kind, every field within what `cluster/wire/message-codec.ts`
 * accepts.
 */

export function bytesOf(text: string): number {
  return new TextEncoder().encode(text).length
}

function text(bytesMax: number): fc.Arbitrary<string> {
  const any = fc.string({ unit: anyCodePoint, minLength: 1, maxLength: 20 })
  const odd = fc.constantFrom('__proto__', 'constructor', 'toString', '0', 'ü', '😀')
  return fc
    .oneof(any, odd, fc.constant('x'.repeat(bytesMax)))
    .filter((value) => bytesOf(value) <= bytesMax)
}

const whole = fc.oneof(fc.maxSafeNat(), fc.nat(300), fc.constant(Number.MAX_SAFE_INTEGER))
const word = fc.oneof(fc.integer({ min: 0, max: 0xffff_ffff }), fc.nat(300))
const nodeId = text(NODE_ID_BYTES_MAX).map((id) => id as NodeId)
const rule = text(RULE_NAME_BYTES_MAX)

const member: fc.Arbitrary<MemberRecord> = fc.record({
  id: nodeId,
  name: text(NODE_NAME_BYTES_MAX),
  incarnation: whole,
  refutation: fc.nat({ max: REFUTATION_MAX }),
  state: fc.constantFrom(...MEMBER_STATES),
  addresses: fc.array(text(ADDRESS_BYTES_MAX), { maxLength: MEMBER_ADDRESSES_MAX }),
})
const members = fc.array(member, { maxLength: FRAME_MEMBERS_MAX, size: 'small' })

const actor: fc.Arbitrary<Actor> = fc.record({ node: nodeId, incarnation: whole })

function block(actors: number): fc.Arbitrary<CountsBlock> {
  return fc.integer({ min: 1, max: RULE_LIMITS_MAX }).chain((limits) => {
    const perLimit = fc.tuple(word, fc.array(word, { maxLength: 4 }))
    const entry = fc
      .tuple(
        word,
        word,
        fc.nat(Math.max(0, actors - 1)),
        fc.tuple(...Array.from({ length: limits }, () => perLimit)),
      )
      .map(([hi, lo, by, counts]) => [
        hi,
        lo,
        by,
        ...counts.flatMap(([offset, n]) => [offset, n.length, ...n]),
      ])
    const exact = { minLength: limits, maxLength: limits }
    const role = fc.record({ kind: fc.constantFrom(...LIMIT_KINDS), rank: fc.nat(limits - 1) })
    return fc.record(
      {
        // The codec reserves this name for roles.
        rule: rule.filter((name) => name !== '^'),
        roles: fc.array(role, exact),
        sliceMs: fc.array(whole, exact),
        base: fc.array(whole, exact),
        entries: fc.array(entry, { maxLength: actors === 0 ? 0 : 5 }).map((all) => all.flat()),
      },
      { requiredKeys: ['rule', 'sliceMs', 'base', 'entries'] },
    )
  })
}

const counts: fc.Arbitrary<Counts> = fc.array(actor, { maxLength: 5 }).chain((actors) =>
  fc.record({
    actors: fc.constant(actors),
    blocks: fc.array(block(actors.length), { maxLength: 3 }),
  }),
)

function hexadecimal(length: number): fc.Arbitrary<string> {
  const digits = fc.constantFrom(...'0123456789abcdef')
  return fc.string({ unit: digits, minLength: length, maxLength: length })
}
const trace: fc.Arbitrary<TraceContext> = fc.record({
  traceId: hexadecimal(32),
  spanId: hexadecimal(16),
})

const check: fc.Arbitrary<ForwardedCheck> = fc
  .record({
    id: whole,
    rule,
    hashHi: word,
    hashLo: word,
    action: fc.constantFrom(...ACTIONS, 'drain' as const),
    cost: fc.nat(COST_MAX),
    ageMs: word,
    hops: fc.nat(HOPS_MAX),
    validForMs: fc.option(fc.nat(FORWARD_STALE_MS), { nil: undefined }),
    waitedMs: fc.option(word, { nil: undefined }),
    atLimitForMs: fc.option(word, { nil: undefined }),
    requestedLeaseTokens: fc.option(fc.nat(LEASE_TOKENS_MAX), { nil: undefined }),
    trace: fc.option(trace, { nil: undefined }),
  })
  .map(({ ageMs, waitedMs, atLimitForMs, validForMs, requestedLeaseTokens, trace, ...others }) => ({
    ...others,
    ...(others.hops === 0 && { hops: 1, isForHolder: true as const }),
    ...(others.action === 'undo' && { ageMs }),
    ...(requestedLeaseTokens !== undefined && { requestedLeaseTokens }),
    ...(atLimitForMs !== undefined && { atLimitForMs }),
    ...(waitedMs !== undefined && { waitedMs }),
    ...(validForMs !== undefined && { validForMs }),
    ...(trace !== undefined && { trace }),
  }))

const lease: fc.Arbitrary<Lease> = fc.record({
  tokens: fc.nat(LEASE_TOKENS_MAX),
  forMs: fc.nat(LEASE_MS),
})

const decision: fc.Arbitrary<ForwardedDecision> = fc
  .record({
    id: whole,
    verdict: fc.constantFrom(...VERDICTS),
    limit: fc.nat(RULE_LIMITS_MAX - 1),
    remaining: whole,
    retryAfterMs: whole,
    resetMs: whole,
    delayMs: whole,
    lease: fc.option(lease, { nil: undefined }),
    isDegraded: fc.boolean(),
    isInexact: fc.boolean(),
  })
  .map(({ lease, isDegraded, isInexact, ...others }) => {
    return {
      ...others,
      ...(lease && { lease }),
      ...(isDegraded && { isDegraded }),
      ...(isInexact && { isInexact }),
    }
  })

const fetchedKey = fc.record({ rule: text(RULE_NAME_BYTES_MAX), hashHi: word, hashLo: word })

const digestBlock: fc.Arbitrary<DigestBlock> = fc.record({
  rule,
  limit: fc.nat(RULE_LIMITS_MAX - 1),
  sliceMs: whole,
  from: whole,
  to: whole,
  buckets: fc.uint32Array({ minLength: 256, maxLength: 256 }),
})

const wanted: fc.Arbitrary<RequestedBuckets> = fc.record({
  rule,
  bits: fc.uint8Array({ minLength: 32, maxLength: 32 }),
})

const levels: fc.Arbitrary<LevelsBlock> = fc
  .integer({ min: 1, max: RULE_LIMITS_MAX })
  .chain((limits) => {
    const exactly = (length: number) => fc.array(whole, { minLength: length, maxLength: length })
    const entry = fc
      .tuple(word, word, exactly(3 * limits))
      .map(([hi, lo, numbers]) => [hi, lo, ...numbers])
    return fc.record({
      rule,
      meters: exactly(3 * limits),
      entries: fc.array(entry, { maxLength: 4 }).map((all) => all.flat()),
    })
  })

function upTo<Item>(most: number, item: fc.Arbitrary<Item>): fc.Arbitrary<Item[]> {
  return fc.array(item, { maxLength: most, size: 'small' })
}

const idCharacters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
function idText(minLength: number, maxLength = minLength): fc.Arbitrary<string> {
  return fc.string({ unit: fc.constantFrom(...idCharacters), minLength, maxLength })
}
const time = fc.oneof(fc.nat(), fc.constant(ENTRY_TIME_MS_MAX))
const stamp: fc.Arbitrary<Stamp> = fc.record({
  timestamp: fc.record({ wallMs: time, logical: fc.nat(LOGICAL_MAX) }),
  node: nodeId,
})
const writes: fc.Arbitrary<EntryWrite[]> = upTo(
  20,
  fc
    .record({
      id: idText(ENTRY_ID_LENGTH),
      value: fc.option(text(200), { nil: null }),
      stamp,
      replaces: fc.option(stamp, { nil: undefined }),
      author: fc.oneof(fc.constant(''), text(ENTRY_AUTHOR_BYTES_MAX)),
      batch: fc.option(text(ENTRY_BATCH_BYTES_MAX), { nil: undefined }),
      reason: fc.oneof(fc.constant(''), text(ENTRY_REASON_BYTES_MAX)),
    })
    .map(({ replaces, ...write }) => (replaces === undefined ? write : { ...write, replaces })),
)

const share = fc.nat(WHOLE_SHARE)
const tokens = fc.array(whole, { minLength: 1, maxLength: RULE_LIMITS_MAX })
const forMs = fc.nat(ALLOTMENT_MS)
const partFields = { rule: text(256), hashHi: word, hashLo: word, proxy: whole, share, tokens }
const allotmentReport = { ...partFields, demand: whole, shareMin: share }
const updateFields = {
  share,
  target: share,
  forMs,
  added: tokens,
  left: tokens,
  spare: whole,
  holders: whole,
}
const positive = fc.integer({ min: 1, max: 2 ** 32 - 1 })
const issuedLimit = fc.record({
  rate: fc.record({ count: positive, periodMs: positive }),
  burst: positive,
})
/** The first form of each has no optional fields. */
const update = fc.oneof(
  fc.record(updateFields),
  fc.record({ ...updateFields, limitsId: word, used: tokens }),
  fc.record({
    ...updateFields,
    limits: fc.array(issuedLimit, { minLength: 1, maxLength: RULE_LIMITS_MAX }),
    adjustments: fc.record({
      sinceMs: whole,
      resets: whole,
      penalised: whole,
      refunded: whole,
      owed: whole,
    }),
  }),
)
const holderReport = fc.oneof(
  fc.record(allotmentReport),
  fc.record({ ...allotmentReport, limitsId: word }),
)
const admissionReport = fc.record({
  id: whole,
  rule,
  hashHi: word,
  hashLo: word,
  cost: word,
  ageMs: word,
  billingDay: fc.option(positive, { nil: undefined }),
})
const recall = fc.record({ hashHi: word, hashLo: word, isEnd: fc.boolean() })

export const messages: { readonly [Type in Message['type']]: fc.Arbitrary<Message> } = {
  gossip: fc.record({
    type: fc.constant('gossip' as const),
    incarnation: whole,
    sequence: whole,
    sentMs: whole,
    view: word,
    members,
    counts,
  }),
  heartbeat: fc.record({
    type: fc.constant('heartbeat' as const),
    incarnation: whole,
    sentMs: whole,
    view: word,
    needsSignOfLife: fc.boolean(),
    gossipSequence: whole,
    contacts: fc.option(
      fc.array(fc.tuple(word, word), { maxLength: 20 }).map((pairs) => pairs.flat()),
      { nil: undefined },
    ),
  }),
  'membership-sync': fc.record({
    type: fc.constant('membership-sync' as const),
    view: word,
    members,
    objection: fc.option(
      fc.record({
        reason: fc.constantFrom('clock', 'identity', 'full', 'of a later release'),
        aheadMs: fc.option(whole, { nil: undefined }),
      }),
      { nil: undefined },
    ),
  }),
  forward: fc.record({
    type: fc.constant('forward' as const),
    view: word,
    sentMs: whole,
    checks: upTo(FRAME_CHECKS_MAX, check),
    counts,
  }),
  reply: fc.record({
    type: fc.constant('reply' as const),
    view: word,
    decisions: upTo(FRAME_CHECKS_MAX, decision),
    counts,
  }),
  digest: fc.record({
    type: fc.constant('digest' as const),
    round: whole,
    blocks: upTo(FRAME_DIGESTS_MAX, digestBlock).filter((blocks) => blocks.length > 0),
    isPairwise: fc.boolean(),
  }),
  repair: fc.record({
    type: fc.constant('repair' as const),
    round: word,
    counts,
    requestedBuckets: upTo(3, wanted),
    isLast: fc.boolean(),
  }),
  'hand-over-sent': fc.record({
    type: fc.constant('hand-over-sent' as const),
    id: whole,
    extent: fc.constantFrom('part' as const, 'all' as const),
  }),
  'hand-over-confirmed': fc.record({
    type: fc.constant('hand-over-confirmed' as const),
    id: word.map((count) => FIRST_HAND_OVER_ID + count),
  }),
  'key-request': fc.record({ type: fc.constant('key-request' as const), key: fetchedKey }),
  'key-sent': fc.record({ type: fc.constant('key-sent' as const), key: fetchedKey }),
  'ownership-transfer': fc.record({
    type: fc.constant('ownership-transfer' as const),
    counts,
    levels: upTo(3, levels),
    members: fc.array(member, { maxLength: 1 }),
  }),
  settings: fc.record({
    type: fc.constant('settings' as const),
    rules: text(RULES_VERSION_BYTES_MAX),
    gossipIntervalMs: whole,
    fanout: whole,
  }),
  'entry-writes': fc.record({
    type: fc.constant('entry-writes' as const),
    sequence: whole,
    writes,
  }),
  'entry-ack': fc.record({ type: fc.constant('entry-ack' as const), sequence: whole }),
  'entry-root': fc.record({
    type: fc.constant('entry-root' as const),
    digest: fc.record({ hi: word, lo: word }),
  }),
  'entry-request': fc.record({
    type: fc.constant('entry-request' as const),
    prefix: idText(0, 3),
    needsAll: fc.boolean(),
    afterId: fc.oneof(fc.constant(''), idText(ENTRY_ID_LENGTH)),
  }),
  'entry-digests': fc.record({
    type: fc.constant('entry-digests' as const),
    prefix: idText(0, 2),
    digests: fc.array(word, { minLength: 128, maxLength: 128 }),
  }),
  'entry-range': fc.record({
    type: fc.constant('entry-range' as const),
    prefix: idText(0, 3),
    writes,
    isLast: fc.boolean(),
  }),
  'allotment-request': fc.record({
    type: fc.constant('allotment-request' as const),
    id: whole,
    counts,
    reports: upTo(FRAME_ALLOTMENTS_MAX, holderReport),
  }),
  'allotment-grant': fc.record({
    type: fc.constant('allotment-grant' as const),
    id: whole,
    updates: upTo(FRAME_ALLOTMENTS_MAX, fc.option(update, { nil: undefined })),
    recalls: fc.option(fc.array(recall, { minLength: 1, maxLength: FRAME_ALLOTMENTS_MAX }), {
      nil: undefined,
    }),
  }),
  'allotment-transfer': fc.record({
    type: fc.constant('allotment-transfer' as const),
    allotments: upTo(FRAME_ALLOTMENTS_MAX, fc.record({ ...allotmentReport, node: nodeId, forMs })),
  }),
  'overshoot-sync': fc.record({
    type: fc.constant('overshoot-sync' as const),
    sentMs: whole,
    incarnation: whole,
    receiverIncarnation: whole,
    terms: word,
    epoch: whole,
    receiverEpoch: whole,
    stage: fc.constantFrom(...OVERSHOOT_STAGES),
    reports: upTo(FRAME_REPORTS_MAX, admissionReport),
    completedId: whole,
    acknowledgedId: whole,
    returnedIds: fc.array(whole),
    isNewList: fc.boolean(),
    nearKeys: fc.array(whole),
    farKeys: fc.array(whole),
  }),
  question: fc.record({
    type: fc.constant('question' as const),
    id: whole,
    subject: text(QUESTION_SUBJECT_BYTES_MAX),
    body: text(QUERY_BODY_BYTES_MAX),
  }),
  report: fc.record({
    type: fc.constant('report' as const),
    id: whole,
    body: text(QUERY_BODY_BYTES_MAX),
  }),
}

export const anyMessage: fc.Arbitrary<Message> = fc.oneof(...Object.values(messages))
