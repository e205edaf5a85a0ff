import type {
  Counts,
  DigestBlock,
  ForwardedCheck,
  ForwardedDecision,
  Lease,
  MemberRecord,
  Message,
  NodeId,
} from './frozen.ts'

// The messages of release 0.1.0, without the kinds and fields that are now reserved.
// `messages.ts` adds what each later release sends.

export const SENDER = '12D3KooWQYzUhVnTx7dYPBfSkYHXYz3JFj8iL6GnbS9uLJxwgsFN' as NodeId
export const OTHER = '12D3KooWBMFhTbEyCTTtJYKuWcTyQ4Z6wMAWTx8cJmc4rkLmtYxM' as NodeId

/** Counts of two members for two rules. The second member also gave tokens back. */
export const COUNTS: Counts = {
  actors: [
    { node: SENDER, incarnation: 7_235_000_000_000_001 },
    { node: OTHER, incarnation: 7_235_000_000_000_002 },
    { node: OTHER, incarnation: 7_235_000_000_000_002, credit: true },
  ],
  blocks: [
    {
      rule: 'per-user',
      sliceMs: [1_250, 60_000],
      base: [1_413_120_000, 29_440_000],
      entries: [
        ...[0x8000_0001, 0x0000_0102, 0, 3, 2, 11, 12, 4, 1, 13],
        ...[0x8000_0001, 0x0000_0102, 1, 5, 0, 6, 3, 14, 15, 0xffff_ffff],
      ],
    },
    { rule: 'größe', sliceMs: [77], base: [78], entries: [0xffff_fffe, 79, 2, 0, 1, 80] },
  ],
}
const NO_COUNTS: Counts = { actors: [], blocks: [] }

function member(
  id: NodeId,
  refutation: number,
  state: MemberRecord['state'],
  addresses: readonly string[] = [],
): MemberRecord {
  return { id, name: 'node-é', incarnation: 7_235_000_000_000_003, refutation, state, addresses }
}

const ADDRESSES = ['/ip4/192.0.2.1/tcp/7946', '/dns4/weir.example/tcp/7947']
const MEMBERS: readonly MemberRecord[] = [
  member(SENDER, 21, 'joining', ADDRESSES),
  member(OTHER, 22, 'active'),
  member('c' as NodeId, 23, 'suspect'),
  member('d' as NodeId, 24, 'dead'),
  member('e' as NodeId, 0xffff_ffff, 'left'),
]

export const KEY: Pick<ForwardedCheck, 'hashHi' | 'hashLo'> = { hashHi: 0x8000_0041, hashLo: 0x42 }
export const CHECKS: readonly ForwardedCheck[] = [
  {
    ...KEY,
    id: 43,
    rule: 'per-user',
    action: 'check',
    cost: 44,
    hops: 1,
    isForHolder: true,
    requestedLeaseTokens: 45,
  },
  { ...KEY, id: 46, rule: 'größe', action: 'refund', cost: 47, hops: 1 },
  { ...KEY, id: 48, rule: 'größe', action: 'undo', cost: 49, hops: 2, ageMs: 50 },
  { ...KEY, id: 51, rule: 'per-user', action: 'penalise', cost: 52, hops: 1, isForHolder: true },
  { ...KEY, id: 53, rule: 'per-user', action: 'reset', cost: 0, hops: 1, isForHolder: true },
]

function decision(
  id: number,
  verdict: ForwardedDecision['verdict'],
  lease?: Lease,
): ForwardedDecision {
  return {
    id,
    verdict,
    limit: 1,
    remaining: 62,
    retryAfterMs: 63,
    resetMs: 64,
    delayMs: 65,
    lease,
  }
}

const DECISIONS: readonly ForwardedDecision[] = [
  decision(66, 'allowed', { tokens: 67, forMs: 68 }),
  decision(69, 'over_limit'),
  decision(70, 'partition_share'),
  decision(71, 'partition_closed'),
  decision(72, 'overloaded'),
  decision(73, 'unknown_rule'),
  decision(74, 'moved'),
]

const BUCKETS = Uint32Array.from({ length: 256 }, (_, bucket) => bucket * 0x0100_8001)
const DIGESTS: readonly DigestBlock[] = [
  { rule: 'per-user', limit: 1, sliceMs: 81, from: 82, to: 83, buckets: BUCKETS },
  { rule: 'größe', limit: 1, sliceMs: 81, from: 82, to: 83, buckets: new Uint32Array(256) },
]

export const MESSAGES: readonly Message[] = [
  {
    type: 'gossip',
    incarnation: 7_235_000_000_000_004,
    sequence: 92,
    sentMs: 1_766_400_000_093,
    view: 0x8000_0094,
    members: MEMBERS,
    counts: COUNTS,
  },
  { type: 'membership-sync', view: 95, members: MEMBERS },
  { type: 'forward', sentMs: 1_766_400_000_096, view: 97, checks: CHECKS, counts: COUNTS },
  { type: 'reply', view: 98, decisions: DECISIONS, counts: COUNTS },
  { type: 'digest', round: 99, blocks: DIGESTS, isPairwise: true },
  {
    type: 'repair',
    round: 100,
    counts: COUNTS,
    requestedBuckets: [
      { rule: 'per-user', bits: Uint8Array.from({ length: 32 }, (_, byte) => byte + 101) },
    ],
    isLast: true,
  },
  {
    type: 'ownership-transfer',
    counts: COUNTS,
    levels: [
      { rule: 'per-user', meters: [111, 112, 113], entries: [0x8000_0114, 115, 116, 117, 118] },
      { rule: 'größe', meters: [1, 2, 3, 4, 5, 6], entries: [7, 8, 9, 10, 11, 12, 13, 14] },
    ],
    members: MEMBERS.slice(0, 1),
  },
  { type: 'settings', rules: '0123456789abcdef', gossipIntervalMs: 121, fanout: 122 },
  {
    type: 'heartbeat',
    incarnation: 7_235_000_000_000_005,
    sentMs: 1_766_400_000_151,
    view: 152,
    needsSignOfLife: true,
    gossipSequence: 153,
  },
]

/** Messages without their optional fields, and with values that are missing above. */
export const LEAN_MESSAGES: readonly Message[] = [
  {
    type: 'gossip',
    incarnation: 1,
    sequence: 0,
    sentMs: 2,
    view: 3,
    members: [],
    counts: NO_COUNTS,
  },
  { type: 'forward', sentMs: 4, view: 5, checks: CHECKS.slice(1, 2), counts: NO_COUNTS },
  { type: 'reply', view: 6, decisions: DECISIONS.slice(1, 2), counts: NO_COUNTS },
  { type: 'hand-over-sent', id: 7, extent: 'all' },
  { type: 'repair', round: 8, counts: NO_COUNTS, requestedBuckets: [], isLast: false },
  {
    type: 'heartbeat',
    incarnation: 13,
    sentMs: 14,
    view: 15,
    needsSignOfLife: false,
    gossipSequence: 16,
  },
]
