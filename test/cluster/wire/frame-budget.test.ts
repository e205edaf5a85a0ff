import { describe, expect, it } from 'vitest'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { takeFrame } from '../../../cluster/entries/entry-frames.ts'
import { ENTRY_ID_LENGTH } from '../../../cluster/entries/entry-id.ts'
import {
  ENTRY_AUTHOR_BYTES_MAX,
  ENTRY_BATCH_BYTES_MAX,
  ENTRY_REASON_BYTES_MAX,
  ENTRY_TIME_MS_MAX,
  ENTRY_VALUE_BYTES_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import { FIRST_HAND_OVER_ID } from '../../../cluster/hand-over/hand-over-message.ts'
import type { ForwardMessage, MemberRecord, Message } from '../../../cluster/message.ts'
import { USAGE_ROOM } from '../../../cluster/routing/forward-batches.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import {
  ADDRESS_BYTES_MAX,
  COST_MAX,
  COUNT_NUMBERS_MAX,
  FRAME_ACTORS_MAX,
  FRAME_BYTES_MAX,
  FRAME_CHECKS_MAX,
  FRAME_DIGESTS_MAX,
  FRAME_MEMBERS_MAX,
  FRAME_REFUSED_KEYS_MAX,
  FRAME_RULE_NAMES_LENGTH_MAX,
  FRAME_RUMOURS_MAX,
  FRAME_TRACES_MAX,
  HOPS_MAX,
  LEASE_MS,
  LEASE_TOKENS_MAX,
  LEVEL_NUMBERS_MAX,
  MEMBER_ADDRESSES_MAX,
  MEMBERS_MAX,
  MESSAGE_RULES_MAX,
  NODE_ID_BYTES_MAX,
  NODE_NAME_BYTES_MAX,
  REFUTATION_MAX,
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_VERSION_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { type Counts, KEY_RULE_BYTES_MAX, NO_COUNTS } from '../../../crdt/counts.ts'
import { LOGICAL_MAX } from '../../../crdt/hybrid-logical-clock.ts'
import type { LevelsBlock } from '../../../crdt/levels.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

/**
 * The largest messages that a node sends, with every field at its maximum. Each must fit into a
 * frame.
 */

const INTEGER_MAX = Number.MAX_SAFE_INTEGER
const YEAR_3000_MS = Date.UTC(3000, 0)
const WORD_MAX = 0xffff_ffff

function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index))
}

function longName(index: number, bytes: number): string {
  return `${index}`.padEnd(bytes, 'x')
}

function members(count: number): MemberRecord[] {
  return times(count, (index) => ({
    id: longName(index, NODE_ID_BYTES_MAX) as NodeId,
    name: longName(index, NODE_NAME_BYTES_MAX),
    incarnation: INTEGER_MAX,
    refutation: REFUTATION_MAX,
    state: 'left',
    addresses: times(MEMBER_ADDRESSES_MAX, (at) => longName(at, ADDRESS_BYTES_MAX)),
  }))
}

/** Every rule that a message may list. The first one has all remaining numbers. */
function counts(): Counts {
  const limits = times(RULE_LIMITS_MAX, () => INTEGER_MAX)
  const entry = (numbers: number) => {
    const first = numbers - 3 - 2 * RULE_LIMITS_MAX
    const others = times(2 * RULE_LIMITS_MAX - 2, (at) => (at % 2 === 0 ? WORD_MAX : 0))
    return [
      WORD_MAX,
      WORD_MAX,
      FRAME_ACTORS_MAX - 1,
      WORD_MAX,
      first,
      ...times(first, () => WORD_MAX),
      ...others,
    ]
  }
  const smallest = 3 + 2 * RULE_LIMITS_MAX
  const largest = COUNT_NUMBERS_MAX - (MESSAGE_RULES_MAX - 1) * smallest
  return {
    actors: times(FRAME_ACTORS_MAX, (index) => ({
      node: longName(index, NODE_ID_BYTES_MAX) as NodeId,
      incarnation: INTEGER_MAX,
    })),
    blocks: times(MESSAGE_RULES_MAX, (index) => ({
      rule: longName(index, RULE_NAME_BYTES_MAX),
      sliceMs: limits,
      base: limits,
      entries: entry(index === 0 ? largest : smallest),
    })),
  }
}

/** As many levels and rules as a message may contain, with limits of maximum length. */
function levels(): LevelsBlock[] {
  const each = LEVEL_NUMBERS_MAX / MESSAGE_RULES_MAX
  const size = 2 + 3 * RULE_LIMITS_MAX
  return times(MESSAGE_RULES_MAX, (index) => ({
    rule: longName(index, RULE_NAME_BYTES_MAX),
    meters: times(3 * RULE_LIMITS_MAX, () => INTEGER_MAX),
    entries: times(Math.ceil(each / size) * size, (at) => (at % size < 2 ? WORD_MAX : INTEGER_MAX)),
  }))
}

/** As many checks as a frame may contain, of this many rules. */
function forward(rules: number, nameBytes: number): Message {
  return {
    type: 'forward',
    sentMs: INTEGER_MAX,
    view: WORD_MAX,
    checks: times(FRAME_CHECKS_MAX, (index) => ({
      id: INTEGER_MAX,
      rule: longName(index % rules, nameBytes),
      hashHi: WORD_MAX,
      hashLo: WORD_MAX,
      action: 'check',
      cost: COST_MAX,
      hops: HOPS_MAX,
      requestedLeaseTokens: LEASE_TOKENS_MAX,
      ...(index < FRAME_TRACES_MAX && {
        trace: { traceId: 'f'.repeat(32), spanId: 'f'.repeat(16) },
      }),
    })),
    counts: counts(),
  }
}

/** Each account takes the room of a check. */
function forwardWithAccounts(): Message {
  const message = forward(MESSAGE_RULES_MAX, RULE_NAME_BYTES_MAX) as ForwardMessage
  const account = { billingDay: YEAR_3000_MS, usage: 'only' } as const
  const checks = message.checks.slice(0, FRAME_CHECKS_MAX / 2 + 1)
  return { ...message, checks: checks.map((check) => ({ ...check, account })) }
}

function replyWithUsages(limits: number): Message {
  const previous = {
    used: INTEGER_MAX,
    startMs: YEAR_3000_MS,
    endMs: YEAR_3000_MS,
    tableWasFull: true,
  } as const
  const usage = times(limits, () => ({ used: INTEGER_MAX, renewsMs: YEAR_3000_MS, previous }))
  const numbers = {
    limit: 0,
    remaining: INTEGER_MAX,
    retryAfterMs: INTEGER_MAX,
    resetMs: INTEGER_MAX,
  }
  const decisions = times(Math.ceil(FRAME_CHECKS_MAX / (1 + USAGE_ROOM * limits)) + 1, () => {
    return { id: INTEGER_MAX, verdict: 'allowed', ...numbers, delayMs: INTEGER_MAX, usage } as const
  })
  return { type: 'reply', view: WORD_MAX, decisions, counts: counts() }
}

/** A write with every text at its maximum. */
function largeWrite(index: number): EntryWrite {
  return {
    ...smallWrite(index),
    value: longName(index, ENTRY_VALUE_BYTES_MAX),
    author: longName(index, ENTRY_AUTHOR_BYTES_MAX),
    reason: longName(index, ENTRY_REASON_BYTES_MAX),
  }
}

/** Each write has another node, and replaces the write of yet another one. */
function smallWrite(index: number): EntryWrite {
  const timestamp = { wallMs: ENTRY_TIME_MS_MAX, logical: LOGICAL_MAX }
  const node = (number: number) => longName(number, NODE_ID_BYTES_MAX) as NodeId
  return {
    id: longName(index, ENTRY_ID_LENGTH),
    value: 'ü'.repeat(1 + (index % 100)),
    stamp: { timestamp, node: node(index) },
    replaces: { timestamp, node: node(index + 10_000) },
    author: '',
    reason: '',
    batch: longName(index, ENTRY_BATCH_BYTES_MAX),
  }
}

function fullFrame(write: (index: number) => EntryWrite): EntryWrite[] {
  return takeFrame(times(5_000, write).values()).writes
}

const largest: readonly Message[] = [
  forwardWithAccounts(),
  replyWithUsages(1),
  replyWithUsages(RULE_LIMITS_MAX),
  {
    type: 'gossip',
    incarnation: INTEGER_MAX,
    sequence: INTEGER_MAX,
    sentMs: INTEGER_MAX,
    view: WORD_MAX,
    members: members(1 + FRAME_RUMOURS_MAX),
    counts: counts(),
    refusedKeys: Array(FRAME_REFUSED_KEYS_MAX).fill({
      id: INTEGER_MAX,
      limitsId: WORD_MAX,
      forMs: INTEGER_MAX,
    }),
  },
  {
    type: 'heartbeat',
    incarnation: INTEGER_MAX,
    sentMs: INTEGER_MAX,
    view: WORD_MAX,
    needsSignOfLife: true,
    gossipSequence: INTEGER_MAX,
    contacts: Array(2 * MEMBERS_MAX).fill(WORD_MAX),
  },
  { type: 'membership-sync', view: WORD_MAX, members: members(FRAME_MEMBERS_MAX) },
  forward(MESSAGE_RULES_MAX, RULE_NAME_BYTES_MAX),
  forward(FRAME_RULE_NAMES_LENGTH_MAX / KEY_RULE_BYTES_MAX + 1, KEY_RULE_BYTES_MAX),
  {
    type: 'reply',
    view: WORD_MAX,
    decisions: times(FRAME_CHECKS_MAX, () => ({
      id: INTEGER_MAX,
      verdict: 'unknown_rule' as const,
      limit: RULE_LIMITS_MAX - 1,
      remaining: INTEGER_MAX,
      retryAfterMs: INTEGER_MAX,
      resetMs: INTEGER_MAX,
      delayMs: 0,
      lease: { tokens: LEASE_TOKENS_MAX, forMs: LEASE_MS },
    })),
    counts: counts(),
  },
  {
    type: 'digest',
    round: INTEGER_MAX,
    isPairwise: true,
    blocks: times(FRAME_DIGESTS_MAX, (index) => ({
      rule: longName(index, RULE_NAME_BYTES_MAX),
      limit: RULE_LIMITS_MAX - 1,
      sliceMs: INTEGER_MAX,
      from: INTEGER_MAX,
      to: INTEGER_MAX,
      buckets: new Uint32Array(256).fill(WORD_MAX),
    })),
  },
  {
    type: 'repair',
    round: FIRST_HAND_OVER_ID - 1,
    counts: counts(),
    requestedBuckets: times(MESSAGE_RULES_MAX, (index) => ({
      rule: longName(index, RULE_NAME_BYTES_MAX),
      bits: new Uint8Array(32).fill(255),
    })),
    isLast: true,
  },
  { type: 'ownership-transfer', counts: counts(), levels: [], members: members(1) },
  { type: 'ownership-transfer', counts: NO_COUNTS, levels: levels(), members: members(1) },
  {
    type: 'settings',
    rules: longName(0, RULES_VERSION_BYTES_MAX),
    gossipIntervalMs: INTEGER_MAX,
    fanout: INTEGER_MAX,
  },
  { type: 'entry-writes', sequence: INTEGER_MAX, writes: fullFrame(largeWrite) },
  { type: 'entry-range', prefix: 'abc', isLast: false, writes: fullFrame(smallWrite) },
  {
    type: 'entry-digests',
    prefix: 'ab',
    digests: times(128, () => WORD_MAX),
  },
]

describe('the largest message', () => {
  it.each(largest.map((message) => [message.type, message] as const))(
    'of type %s fits into a frame',
    (_, message) => {
      const frame = encodeMessage(message, undefined, PROTOCOL_VERSION)
      expect(frame.length).toBeLessThanOrEqual(FRAME_BYTES_MAX)
      expect(decodeMessage(frame)).toEqual({ type: 'message', message })
    },
  )

  it('contains no more numbers of counts than allowed', () => {
    const numbers = counts().blocks.reduce((sum, { entries }) => sum + entries.length, 0)
    expect(numbers).toBe(COUNT_NUMBERS_MAX)
  })
})
