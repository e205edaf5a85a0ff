import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import type { EntryMessage } from '../../../cluster/entries/entry-message.ts'
import {
  ENTRY_AUTHOR_BYTES_MAX,
  ENTRY_BATCH_BYTES_MAX,
  ENTRY_REASON_BYTES_MAX,
  ENTRY_TIME_MS_MAX,
  ENTRY_VALUE_BYTES_MAX,
  FRAME_ENTRIES_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import {
  type ForwardedCheck,
  type ForwardedDecision,
  MEMBER_STATES,
  type MemberRecord,
  type Message,
  VERDICTS,
} from '../../../cluster/message.ts'
import {
  type AllotmentMessage,
  type AllotmentReport,
  type AllotmentUpdate,
  WHOLE_SHARE,
} from '../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import {
  ADDRESS_BYTES_MAX,
  COST_MAX,
  COUNT_NUMBERS_MAX,
  FRAME_ACTORS_MAX,
  FRAME_ALLOTMENTS_MAX,
  FRAME_CHECKS_MAX,
  FRAME_DIGESTS_MAX,
  FRAME_MEMBERS_MAX,
  FRAME_NEAR_KEYS_MAX,
  FRAME_REPORTS_MAX,
  HOPS_MAX,
  LEASE_MS,
  LEASE_TOKENS_MAX,
  LEVEL_NUMBERS_MAX,
  MEMBER_ADDRESSES_MAX,
  MESSAGE_RULES_MAX,
  NODE_ID_BYTES_MAX,
  NODE_NAME_BYTES_MAX,
  PEER_REPORTS_MAX,
  QUERY_BODY_BYTES_MAX,
  QUESTION_SUBJECT_BYTES_MAX,
  REFUTATION_MAX,
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_VERSION_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { type Counts, type DigestBlock, KEY_RULE_BYTES_MAX } from '../../../crdt/counts.ts'
import type { LevelsBlock } from '../../../crdt/levels.ts'
import { INCARNATION_MAX } from '../../../crdt/node-id.ts'
import { bytesOf } from './messages.ts'

/**
 * Everything that is outside the limits in a message, as text: a second opinion on what the wire
 * accepts, written from the messages' own documentation.
 */
export function outsideLimits(message: Message): string[] {
  const found = new Findings()
  if ('view' in message) found.word(message.view, 'view')
  if ('members' in message) judgeMembers(message.members, found)
  if ('counts' in message) judgeCounts(message.counts, found)
  judgeOwnFields(message, found)
  return found.all
}

class Findings {
  readonly all: string[] = []

  must(holds: boolean, what: string): void {
    if (!holds) this.all.push(what)
  }

  whole(value: unknown, what: string, max = Number.MAX_SAFE_INTEGER): void {
    const holds = Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max
    this.must(holds, what)
  }

  word(value: unknown, what: string): void {
    this.whole(value, what, 0xffff_ffff)
  }

  text(value: unknown, what: string, bytesMax: number): void {
    this.must(typeof value === 'string' && value !== '' && bytesOf(value) <= bytesMax, what)
  }

  list(value: unknown, what: string, most: number): void {
    this.must(Array.isArray(value) && value.length <= most, what)
  }
}

function judgeOwnFields(message: Message, found: Findings): void {
  switch (message.type) {
    case 'gossip':
      found.whole(message.incarnation, 'incarnation', INCARNATION_MAX)
      for (const field of ['sequence', 'sentMs'] as const) {
        found.whole(message[field], field)
      }
      break
    case 'heartbeat':
      found.whole(message.incarnation, 'incarnation', INCARNATION_MAX)
      found.whole(message.sentMs, 'sentMs')
      found.must(typeof message.needsSignOfLife === 'boolean', 'isMissed')
      found.whole(message.gossipSequence, 'told')
      break
    case 'membership-sync':
      break
    case 'forward':
      found.list(message.checks, 'checks', FRAME_CHECKS_MAX)
      for (const check of message.checks) judgeCheck(check, found)
      break
    case 'reply':
      found.list(message.decisions, 'decisions', FRAME_CHECKS_MAX)
      for (const decision of message.decisions) judgeDecision(decision, found)
      break
    case 'digest':
      found.whole(message.round, 'round')
      found.list(message.blocks, 'digests', FRAME_DIGESTS_MAX)
      for (const block of message.blocks) judgeDigest(block, found)
      break
    case 'repair':
      found.whole(message.round, 'round')
      found.must(typeof message.isLast === 'boolean', 'last')
      found.list(message.requestedBuckets, 'want', MESSAGE_RULES_MAX)
      for (const { rule, bits } of message.requestedBuckets) {
        found.text(rule, 'rule', RULE_NAME_BYTES_MAX)
        found.must(bits instanceof Uint8Array && bits.length === 32, 'bits')
      }
      break
    case 'hand-over-sent':
    case 'hand-over-confirmed':
      found.whole(message.id, 'id')
      break
    case 'key-request':
    case 'key-sent':
      found.text(message.key.rule, 'rule', KEY_RULE_BYTES_MAX)
      found.word(message.key.hashHi, 'hash')
      found.word(message.key.hashLo, 'hash')
      break
    case 'ownership-transfer':
      found.list(message.members, 'own record', 1)
      found.list(message.levels, 'levels', MESSAGE_RULES_MAX)
      for (const block of message.levels) judgeLevels(block, found)
      break
    case 'settings':
      found.text(message.rules, 'rules', RULES_VERSION_BYTES_MAX)
      found.whole(message.gossipIntervalMs, 'gossipIntervalMs')
      found.whole(message.fanout, 'fanout')
      break
    case 'overshoot-sync':
      found.list(message.reports, 'reports', FRAME_REPORTS_MAX)
      found.list(message.returnedIds, 'returned ids', PEER_REPORTS_MAX)
      found.list(message.nearKeys, 'near keys', FRAME_NEAR_KEYS_MAX)
      found.list(message.farKeys, 'far keys', FRAME_NEAR_KEYS_MAX)
      for (const { rule } of message.reports) found.text(rule, 'rule', KEY_RULE_BYTES_MAX)
      break
    case 'question':
      found.whole(message.id, 'id')
      found.text(message.subject, 'subject', QUESTION_SUBJECT_BYTES_MAX)
      found.text(message.body, 'body', QUERY_BODY_BYTES_MAX)
      break
    case 'report':
      found.whole(message.id, 'id')
      found.text(message.body, 'body', QUERY_BODY_BYTES_MAX)
      break
    default:
      if (isAllotmentMessage(message)) judgeParts(message, found)
      else judgeEntryMessage(message, found)
  }
}

function isAllotmentMessage(message: Message): message is AllotmentMessage {
  return message.type.startsWith('allotment-')
}

function judgeParts(message: AllotmentMessage, found: Findings): void {
  const parts: readonly (AllotmentReport | AllotmentUpdate | undefined)[] =
    'reports' in message
      ? message.reports
      : 'updates' in message
        ? message.updates
        : message.allotments
  found.list(parts, 'parts', FRAME_ALLOTMENTS_MAX)
  for (const part of parts.filter((one) => one !== undefined)) {
    found.must(
      part.share <= WHOLE_SHARE && (!('forMs' in part) || part.forMs <= ALLOTMENT_MS),
      'part',
    )
    const tokens = 'tokens' in part ? part.tokens : [...part.added, ...part.left]
    for (const number of [part.share, ...tokens]) found.whole(number, 'tokens')
  }
}

function judgeEntryMessage(message: EntryMessage, found: Findings): void {
  if ('writes' in message) {
    found.list(message.writes, 'writes', FRAME_ENTRIES_MAX)
    for (const write of message.writes) judgeWrite(write, found)
  }
  if ('sequence' in message) found.whole(message.sequence, 'sequence')
  if ('prefix' in message) found.must(/^[\w-]{0,3}$/.test(message.prefix), 'prefix')
  if (message.type === 'entry-request')
    found.must(message.afterId === '' || /^[\w-]{16}$/.test(message.afterId), 'afterId')
  const digests = message.type === 'entry-digests' ? message.digests : []
  found.must(digests.length === 0 || digests.length === 128, 'number of digests')
  for (const word of digests) found.word(word, 'digest')
  if (message.type !== 'entry-root') return
  found.word(message.digest.hi, 'digest')
  found.word(message.digest.lo, 'digest')
}

function judgeWrite(write: EntryWrite, found: Findings): void {
  const { id, value, stamp, replaces = stamp, author, reason, batch = '' } = write
  found.must(/^[\w-]{16}$/.test(id), 'entry id')
  found.must(value === null || bytesOf(value) <= ENTRY_VALUE_BYTES_MAX, 'value')
  found.must(bytesOf(author) <= ENTRY_AUTHOR_BYTES_MAX, 'author')
  found.must(bytesOf(batch) <= ENTRY_BATCH_BYTES_MAX, 'batch')
  found.must(bytesOf(reason) <= ENTRY_REASON_BYTES_MAX, 'reason')
  for (const { timestamp, node } of [stamp, replaces]) {
    found.text(node, 'node of a stamp', NODE_ID_BYTES_MAX)
    found.whole(timestamp.wallMs, 'wallMs', ENTRY_TIME_MS_MAX)
    found.whole(timestamp.logical, 'logical', 0xffff)
  }
}

function judgeMembers(members: readonly MemberRecord[], found: Findings): void {
  found.list(members, 'members', FRAME_MEMBERS_MAX)
  for (const { id, name, incarnation, refutation, state, addresses } of members) {
    found.text(id, 'id', NODE_ID_BYTES_MAX)
    found.text(name, 'name', NODE_NAME_BYTES_MAX)
    found.whole(incarnation, 'incarnation', INCARNATION_MAX)
    found.whole(refutation, 'refutation', REFUTATION_MAX)
    found.must(MEMBER_STATES.includes(state), 'state')
    found.list(addresses, 'addresses', MEMBER_ADDRESSES_MAX)
    for (const address of addresses) found.text(address, 'address', ADDRESS_BYTES_MAX)
  }
}

function judgeCheck(check: ForwardedCheck, found: Findings): void {
  found.whole(check.id, 'id')
  found.text(check.rule, 'rule', KEY_RULE_BYTES_MAX)
  found.word(check.hashHi, 'hashHi')
  found.word(check.hashLo, 'hashLo')
  found.whole(check.cost, 'cost', COST_MAX)
  found.whole(check.hops, 'hops', HOPS_MAX)
  found.whole(check.requestedLeaseTokens ?? 0, 'wanted', LEASE_TOKENS_MAX)
  if (check.trace === undefined) return
  found.must(/^[0-9a-f]{32}$/.test(check.trace.traceId), 'trace')
  found.must(/^[0-9a-f]{16}$/.test(check.trace.spanId), 'span')
}

function judgeDecision(decision: ForwardedDecision, found: Findings): void {
  const { id, limit, remaining, retryAfterMs, resetMs, verdict, lease } = decision
  found.must(VERDICTS.includes(verdict), 'verdict')
  found.whole(limit, 'limit', RULE_LIMITS_MAX - 1)
  for (const value of [id, remaining, retryAfterMs, resetMs]) found.whole(value, 'decision')
  found.whole(lease?.tokens ?? 0, 'tokens of a lease', LEASE_TOKENS_MAX)
  found.whole(lease?.forMs ?? 0, 'time of a lease', LEASE_MS)
}

function judgeDigest(
  { rule, limit, sliceMs, from, to, buckets }: DigestBlock,
  found: Findings,
): void {
  found.text(rule, 'rule', RULE_NAME_BYTES_MAX)
  found.whole(limit, 'limit', RULE_LIMITS_MAX - 1)
  for (const value of [sliceMs, from, to]) found.whole(value, 'digest')
  found.must(buckets instanceof Uint32Array && buckets.length === 256, 'buckets')
}

function judgeLevels({ rule, meters, entries }: LevelsBlock, found: Findings): void {
  found.text(rule, 'rule of levels', KEY_RULE_BYTES_MAX)
  const limits = meters.length / 3
  found.must(limits >= 1 && limits <= RULE_LIMITS_MAX && limits % 1 === 0, 'meters')
  found.list(entries, 'levels', LEVEL_NUMBERS_MAX)
  for (const value of [...meters, ...entries]) found.whole(value, 'level')
  const size = 2 + 3 * limits
  found.must(entries.length % size === 0, 'structure of levels')
  entries.forEach((value, at) => {
    if (at % size < 2) found.word(value, 'hash')
  })
}

function judgeCounts({ actors, blocks }: Counts, found: Findings): void {
  found.list(actors, 'actors', FRAME_ACTORS_MAX)
  for (const { node, incarnation } of actors) {
    found.text(node, 'actor', NODE_ID_BYTES_MAX)
    found.whole(incarnation, 'incarnation of an actor', INCARNATION_MAX)
  }
  found.list(blocks, 'blocks', MESSAGE_RULES_MAX)
  for (const { rule, sliceMs, base, entries } of blocks) {
    found.text(rule, 'rule of a block', RULE_NAME_BYTES_MAX)
    found.list(sliceMs, 'sliceMs', RULE_LIMITS_MAX)
    found.must(sliceMs.length > 0 && base.length === sliceMs.length, 'limits of a block')
    for (const value of [...sliceMs, ...base]) found.whole(value, 'slicing')
    found.list(entries, 'entries', COUNT_NUMBERS_MAX)
    for (const value of entries) found.word(value, 'entry')
    found.must(isWalkable(entries, actors.length, sliceMs.length), 'structure of entries')
  }
}

function isWalkable(entries: readonly number[], actors: number, limits: number): boolean {
  let at = 0
  while (at < entries.length) {
    if (!((entries[at + 2] as number) < actors)) return false
    at += 3
    for (let limit = 0; limit < limits; limit++) {
      const n = entries[at + 1]
      if (n === undefined) return false
      at += 2 + n
    }
  }
  return at === entries.length
}
