import type {
  AllotmentReport,
  AllotmentUpdate,
  Counts,
  DigestBlock,
  EntryWrite,
  ForwardedCheck,
  ForwardedDecision,
  Lease,
  MemberRecord,
  Message,
  NodeId,
  WeightReport,
} from './frozen.ts'

/**
 * One message of each kind, in the order of the numbers of kinds. Every field has a value of its
 * own, and every value of an enumeration occurs in its order: a test notices swapped ones.
 * `frames.json` of a release holds the frames of its messages, in the same order.
 *
 * Every object has a declared type, so that tools that rename a property find it here.
 */

export const SENDER = '12D3KooWQYzUhVnTx7dYPBfSkYHXYz3JFj8iL6GnbS9uLJxwgsFN' as NodeId
const OTHER = '12D3KooWBMFhTbEyCTTtJYKuWcTyQ4Z6wMAWTx8cJmc4rkLmtYxM' as NodeId

/** Counts of two members for two rules. The second member also gave tokens back. */
const COUNTS: Counts = {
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

const REPORT: WeightReport = {
  demand: 31,
  tables: [
    { version: 32, digest: 0x8000_0033 },
    { version: 34, digest: 35 },
  ],
}

const KEY: Pick<ForwardedCheck, 'hashHi' | 'hashLo'> = { hashHi: 0x8000_0041, hashLo: 0x42 }
const CHECKS: readonly ForwardedCheck[] = [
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

const MESSAGES: readonly Message[] = [
  {
    type: 'gossip',
    incarnation: 7_235_000_000_000_004,
    sequence: 92,
    sentMs: 1_766_400_000_093,
    view: 0x8000_0094,
    members: MEMBERS,
    counts: COUNTS,
    weightReport: REPORT,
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
    type: 'weights',
    tables: [
      { version: 131, members: [OTHER, SENDER], parts: [201, 1_799] },
      { version: 132, members: [], parts: [] },
    ],
  },
  {
    type: 'local-sync',
    sequence: 141,
    acknowledgedSequence: 142,
    syncState: 'isolated',
    counts: COUNTS,
  },
  {
    type: 'heartbeat',
    incarnation: 7_235_000_000_000_005,
    sentMs: 1_766_400_000_151,
    view: 152,
    needsSignOfLife: true,
    gossipSequence: 153,
    weightReport: REPORT,
  },
]

/** Messages without their optional fields, and with values that are missing above. */
const LEAN_MESSAGES: readonly Message[] = [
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
    type: 'local-sync',
    sequence: 9,
    acknowledgedSequence: 10,
    syncState: 'ready',
    counts: NO_COUNTS,
  },
  {
    type: 'local-sync',
    sequence: 11,
    acknowledgedSequence: 12,
    syncState: 'bounded',
    counts: NO_COUNTS,
  },
  {
    type: 'heartbeat',
    incarnation: 13,
    sentMs: 14,
    view: 15,
    needsSignOfLife: false,
    gossipSequence: 16,
  },
]

/** With protocol version 2, the names of rules can have 256 characters, and checks can be traced. */
const LONG_NAME = 'long'.repeat(64)
const TRACED_CHECKS: readonly ForwardedCheck[] = [
  ...CHECKS,
  {
    ...KEY,
    id: 54,
    rule: LONG_NAME,
    action: 'check',
    cost: 55,
    hops: 1,
    trace: { traceId: '0123456789abcdef0123456789abcdef', spanId: 'fedcba9876543210' },
  },
]

/** A new limit, a changed one of an import, and a removed one. */
const WRITES: readonly EntryWrite[] = [
  {
    id: 'abcdefghijklmnop',
    value: '{"rule":"per-user","key":"größe","limits":"unlimited"}',
    stamp: { timestamp: { wallMs: 1_766_400_000_161, logical: 162 }, node: SENDER },
    author: 'ana',
    reason: 'new plan',
  },
  {
    id: 'ABCDEFGHIJKLMNOP',
    value: '{}',
    stamp: { timestamp: { wallMs: 1_766_400_000_163, logical: 164 }, node: SENDER },
    replaces: { timestamp: { wallMs: 1_766_400_000_165, logical: 166 }, node: OTHER },
    author: 'bob',
    reason: 'plans',
    batch: '0123456789',
  },
  {
    id: '0123456789-_wxyz',
    value: null,
    stamp: { timestamp: { wallMs: 1_766_400_000_167, logical: 0 }, node: OTHER },
    replaces: { timestamp: { wallMs: 1_766_400_000_168, logical: 0 }, node: OTHER },
    author: '',
    reason: '',
  },
]

/** What protocol version 2 adds: fields of two kinds of messages, and eight further kinds. */
const ADDITIONS: readonly Message[] = [
  { type: 'entry-writes', sequence: 171, writes: WRITES },
  { type: 'entry-ack', sequence: 172 },
  { type: 'entry-root', digest: { hi: 0x8000_0173, lo: 174 } },
  { type: 'entry-request', prefix: 'ab', needsAll: true, afterId: 'abcdefghijklmnop' },
  {
    type: 'entry-digests',
    prefix: 'a',
    digests: Array.from({ length: 128 }, (_, at) => 0x8000_0000 + at),
  },
  { type: 'entry-range', prefix: 'abc', isLast: true, writes: WRITES.slice(0, 1) },
  { type: 'question', id: 181, subject: 'top', body: '{"minutes":5}' },
  { type: 'report', id: 182, body: '{"größe":1}' },
]

function withAdditions(message: Message): Message {
  if (message.type === 'forward') return { ...message, checks: TRACED_CHECKS }
  if (message.type !== 'settings') return message
  return {
    ...message,
    release: '0.2.0',
    keyPlacement: 'fedcba9876543210',
    copies: 'auto',
    forgetAfterMs: 123,
  }
}

const LEAN_ADDITIONS: readonly Message[] = [
  { type: 'settings', rules: '0', gossipIntervalMs: 17, fanout: 18 },
  { type: 'entry-writes', sequence: 0, writes: [] },
  { type: 'entry-request', prefix: '', needsAll: false, afterId: '' },
  { type: 'entry-range', prefix: '', isLast: false, writes: WRITES.slice(2) },
]

const ALLOTMENT: AllotmentReport = {
  ...KEY,
  rule: 'per-user',
  proxy: 191,
  share: 192_000,
  tokens: [193_001, 194_002],
  demand: 1_950_000,
  shareMin: 196,
}

const UPDATE: AllotmentUpdate = {
  share: 202,
  target: 203,
  forMs: 204,
  added: [205, 206],
  left: [207, 208],
  spare: 209,
  holders: 210,
}

/** The kinds of messages that release 0.3.0 adds. */
const ALLOTMENT_MESSAGES: readonly Message[] = [
  {
    type: 'allotment-request',
    id: 197,
    counts: COUNTS,
    reports: [ALLOTMENT, { ...ALLOTMENT, rule: 'größe', proxy: 0, share: 0, tokens: [] }],
  },
  {
    type: 'allotment-grant',
    id: 201,
    updates: [UPDATE, undefined],
  },
  { type: 'allotment-transfer', allotments: [{ ...ALLOTMENT, node: OTHER, forMs: 211 }] },
]

const CHECK: ForwardedCheck = {
  ...KEY,
  id: 220,
  rule: 'per-user',
  action: 'check',
  cost: 221,
  hops: 1,
}
/** Checks with modifiers, and the drain of a key after a refusal of 224 tokens. */
const MODIFIED_CHECKS: readonly ForwardedCheck[] = [
  { ...CHECK, modifiers: { maxWaitMs: 222, isLowPriority: false } },
  { ...CHECK, modifiers: { maxWaitMs: 0, isLowPriority: true } },
  { ...CHECK, modifiers: { maxWaitMs: undefined, isLowPriority: true } },
  { ...CHECK, action: 'drain', cost: 224 },
]

/** The fields that release 0.3.0 adds. */
function withRegionsAndModifiers(message: Message): Message {
  if (message.type === 'forward') {
    return { ...message, checks: [...message.checks, ...MODIFIED_CHECKS] }
  }
  if (message.type !== 'settings') return message
  return { ...message, release: '0.3.0', capacity: 3, region: 'eu-süd' }
}

const WITHOUT_REGION: Message = {
  type: 'settings',
  rules: '0',
  gossipIntervalMs: 19,
  fanout: 20,
  capacity: 1,
}

/** The fields that release 0.4.0 adds. */
function withSettlementsAndLimitsIds(message: Message): Message {
  if (message.type === 'forward') {
    const settlement: ForwardedCheck = { ...CHECK, action: 'undo', ageMs: 231, isSettlement: true }
    return { ...message, checks: [...message.checks, settlement] }
  }
  if (message.type === 'allotment-request') {
    return { ...message, reports: [...message.reports, { ...ALLOTMENT, limitsId: 0x8000_0232 }] }
  }
  if (message.type !== 'allotment-grant') return message
  const update: AllotmentUpdate = {
    ...UPDATE,
    limitsId: 0x8000_0233,
    used: [234, 235],
    limits: [{ rate: { count: 236, periodMs: 237 }, burst: 238 }],
    adjustments: { sinceMs: 239, resets: 240, penalised: 241, refunded: 242, owed: 243 },
  }
  return { ...message, updates: [...message.updates, update] }
}

const RECALLS: Message = {
  type: 'allotment-grant',
  id: 0,
  updates: [],
  recalls: [
    { hashHi: 0x8000_0244, hashLo: 245, isEnd: true },
    { hashHi: 246, hashLo: 247, isEnd: false },
  ],
}

/** A summary of former nodes and one of a lost cluster, for two limits with equal slices. */
const SUMMARIES: Counts = {
  actors: [
    { node: 'former:1766000000000' as NodeId, incarnation: 1_766_000_000_251 * 4_096 },
    { node: 'restored:1765000000000' as NodeId, incarnation: 1_765_000_000_252 * 4_096 },
  ],
  blocks: (['bucket', 'aligned', 'rolling', 'calendar', 'permits'] as const).map((kind) => ({
    rule: kind,
    sliceMs: [60_000, 60_000],
    base: [29_440_000, 29_440_001],
    entries: [...[253, 254, 0, 0, 1, 255, 0, 1, 256], ...[253, 254, 1, 0, 1, 257, 0, 1, 258]],
    roles: [
      { kind, rank: 1 },
      { kind, rank: 0 },
    ],
  })),
}

const FLEET_CHECKS: readonly ForwardedCheck[] = [
  { ...CHECK, action: 'refund', validForMs: 61 },
  { ...CHECK, isForHolder: true },
  { ...CHECK, account: { billingDay: 20, usage: 'no' } },
  { ...CHECK, account: { billingDay: 1_763_596_800_000, usage: 'also' } },
  { ...CHECK, account: { billingDay: undefined, usage: 'only' } },
]

/** The fields that release 0.5.0 adds. */
function withFleetsAndPlans(message: Message): Message {
  switch (message.type) {
    case 'heartbeat':
      return { ...message, contacts: [0x8000_0262, 263 * 2 ** 16 + 264] }
    case 'membership-sync':
      return {
        ...message,
        absences: (['refused', 'closed', 'unlisted'] as const).map((kind) => ({
          id: OTHER,
          forMs: 266,
          deadForMs: 265,
          evidence: [kind],
          vote: { part: 0.25, isOutvoted: kind === 'closed' },
        })),
      }
    case 'forward':
      return { ...message, checks: [...message.checks, ...FLEET_CHECKS] }
    case 'reply': {
      const first = message.decisions[0] as ForwardedDecision
      const added: readonly ForwardedDecision[] = [
        { ...first, verdict: 'expired' },
        { ...first, usage: [{ used: 267, renewsMs: 1_766_000_000_268 }] },
      ]
      return { ...message, decisions: [...message.decisions, ...added] }
    }
    case 'repair':
      return { ...message, counts: SUMMARIES }
    case 'settings':
      return {
        ...message,
        release: '0.5.0',
        counters: { used: ['per-user', 'größe'], idle: ['login'] },
        zone: 'eu-süd-1',
      }
    default:
      return message
  }
}

const ONLY_ZONE: Message = { ...WITHOUT_REGION, zone: 'a' }

const FETCHED_KEY = { rule: 'per-user', hashHi: 0x8000_0273, hashLo: 274 }

/** A node that leaves has sent a part of its counts, and then all. Its peer confirms that. */
const HAND_OVER: readonly Message[] = [
  { type: 'hand-over-sent', id: 271, extent: 'part' },
  { type: 'hand-over-sent', id: 272, extent: 'all' },
  {
    type: 'repair',
    round: 272,
    counts: { actors: [], blocks: [] },
    requestedBuckets: [],
    isLast: true,
  },
]

/** A new owner asks for the counts of a key. Its peer says that it has sent them. */
const KEY_FETCH: readonly Message[] = [
  { type: 'key-request', key: FETCHED_KEY },
  { type: 'key-sent', key: FETCHED_KEY },
]

/** The fields that release 0.6.0 adds. */
function withDoubtsAndEndedPeriods(message: Message): Message {
  switch (message.type) {
    case 'membership-sync': {
      const absences = message.absences ?? []
      const doubted = absences.map((one) => ({
        ...one,
        evidence: [],
        doubtedEvidence: one.evidence,
      }))
      return { ...message, absences: [...absences, ...doubted] }
    }
    case 'reply': {
      const previous = { used: 281, startMs: 1_764_000_000_282, endMs: 1_765_000_000_283 }
      const usage = [
        { used: 284, renewsMs: 1_766_000_000_285 },
        { used: 286, renewsMs: 1_766_000_000_287, previous },
      ]
      const first = message.decisions[0] as ForwardedDecision
      return { ...message, decisions: [...message.decisions, { ...first, usage }] }
    }
    case 'settings':
      return { ...message, release: '0.6.0', isDraining: true }
    default:
      return message
  }
}

const OVERSHOOT_SYNC = {
  type: 'overshoot-sync',
  sentMs: 1_766_000_000_291,
  incarnation: 1_766_000_000_292 * 4_096,
  receiverIncarnation: 1_766_000_000_293 * 4_096,
  terms: 0x8000_0294,
  epoch: 295,
  receiverEpoch: 296,
  stage: 'reporting',
  reports: [undefined, 20, 1_763_596_800_000].map((billingDay, at) => {
    return { ...FETCHED_KEY, id: 297 + at, cost: 300, ageMs: 301, billingDay }
  }),
  completedId: 302,
  acknowledgedId: 305,
  returnedIds: [303, 304],
  isNewList: true,
  nearKeys: [306, 2 ** 52 + 307],
  farKeys: [308],
} satisfies Message

const LATER_STAGES = (['settled', 'permitting', 'left'] as const).map((stage): Message => {
  return { ...OVERSHOOT_SYNC, stage, reports: [], isNewList: false }
})

const ONLY_DRAINING: Message = { ...WITHOUT_REGION, isDraining: true }

/** Since release 0.6.0, a hand-over has ids that no round of digests has. */
const NUMBERED_HAND_OVER: readonly Message[] = [
  { type: 'hand-over-sent', id: 2 ** 40, extent: 'all' },
  { type: 'hand-over-confirmed', id: 2 ** 40 },
]

/** The messages of a release, and others without their optional fields. */
export function messagesOf(release: string): {
  readonly full: readonly Message[]
  readonly lean: readonly Message[]
} {
  if (release === '0.1.0') return { full: MESSAGES, lean: LEAN_MESSAGES }
  const full = [...MESSAGES.map(withAdditions), ...ADDITIONS]
  const lean = [...LEAN_MESSAGES, ...LEAN_ADDITIONS]
  if (release === '0.2.0') return { full, lean }
  const withRegions = [...full.map(withRegionsAndModifiers), ...ALLOTMENT_MESSAGES]
  if (release === '0.3.0') return { full: withRegions, lean: [...lean, WITHOUT_REGION] }
  const withSettlements = withRegions.map(withSettlementsAndLimitsIds)
  const withRecalls = [...lean, WITHOUT_REGION, RECALLS]
  if (release === '0.4.0') return { full: withSettlements, lean: withRecalls }
  const withFleets = withSettlements.map(withFleetsAndPlans)
  const withHandOver = [...withRecalls, ONLY_ZONE, ...HAND_OVER, ...KEY_FETCH]
  if (release === '0.5.0') return { full: withFleets, lean: withHandOver }
  return {
    full: [...withFleets.map(withDoubtsAndEndedPeriods), OVERSHOOT_SYNC],
    lean: [...withHandOver, ...LATER_STAGES, ONLY_DRAINING, ...NUMBERED_HAND_OVER],
  }
}
