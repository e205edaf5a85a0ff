import { CHECKS, COUNTS, KEY, LEAN_MESSAGES, MESSAGES, OTHER, SENDER } from './first-messages.ts'
import type {
  AllotmentReport,
  AllotmentUpdate,
  Counts,
  EntryWrite,
  ForwardedCheck,
  ForwardedDecision,
  Message,
  NodeId,
} from './frozen.ts'

/**
 * One message of each kind, in the order of the numbers of kinds. Every field has a value of its
 * own, and every value of an enumeration occurs in its order: a test notices swapped ones.
 * `frames.json` of a release holds the frames of its messages, in the same order.
 *
 * Every object has a declared type, so that tools that rename a property find it here.
 */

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

const LISTED_SYNC = {
  ...OVERSHOOT_SYNC,
  extent: 'none',
  busyKeys: [{ id: 311, limitsId: 0x8000_0312, used: 313, freeInMs: 314 }],
  rumours: [{ id: 315, ageMs: 316 }],
  histories: [
    { ...FETCHED_KEY, index: 1, atMs: 1_766_000_000_317, uncountedMs: 318, pauses: [319, 320] },
  ],
  usedUpKeys: [{ id: 321, limitsId: 0x8000_0322, limit: 2, forMs: 323 }],
} satisfies Message

const LATER_EXTENTS = (['overflow', 'earlier', 'all'] as const).map((extent): Message => {
  return { ...OVERSHOOT_SYNC, extent }
})

const REFUSED_KEYS = [{ id: 2 ** 52 + 331, limitsId: 0x8000_0332, forMs: 333 }]

/** The fields that release 0.7.0 adds. */
function withFairnessAndLevels(message: Message): Message {
  switch (message.type) {
    case 'gossip':
      return { ...message, refusedKeys: REFUSED_KEYS }
    case 'forward': {
      const fair: readonly ForwardedCheck[] = [
        { ...CHECK, atLimitForMs: 334 },
        { ...CHECK, waitedMs: 335 },
      ]
      return { ...message, checks: [...message.checks, ...fair] }
    }
    case 'reply': {
      const period = { used: 336, startMs: 1_764_000_000_337, endMs: 1_765_000_000_338 }
      const previous = { ...period, tableWasFull: true } as const
      const usage = [{ used: 339, renewsMs: 1_766_000_000_340, previous }]
      const first = message.decisions[0] as ForwardedDecision
      return { ...message, decisions: [...message.decisions, { ...first, usage }] }
    }
    case 'settings':
      return { ...message, release: '0.7.0' }
    case 'overshoot-sync':
      return LISTED_SYNC
    default:
      return message
  }
}

/** The reserved place before them is empty. */
const ONLY_REFUSED_KEYS = withFairnessAndLevels(LEAN_MESSAGES[0] as Message)

/** The fields that release 0.8.0 adds. */
function withObjectionsAndSeats(message: Message): Message {
  switch (message.type) {
    case 'membership-sync':
      return { ...message, objection: { reason: 'clock', aheadMs: 341 } }
    case 'settings':
      return { ...message, release: '0.8.0' }
    case 'overshoot-sync':
      return { ...message, hasSeat: true, hasMadeRoom: false }
    default:
      return message
  }
}

/** The places of the absences and of the lists of keys are empty. */
const ONLY_OBJECTION_AND_SEAT: readonly Message[] = [
  { type: 'membership-sync', view: 342, members: [], objection: { reason: 'full' } },
  {
    ...LISTED_SYNC,
    busyKeys: [],
    rumours: [],
    histories: [],
    usedUpKeys: [],
    hasSeat: false,
    hasMadeRoom: true,
  },
]

/** The messages of the first release or of the last one, and others without their optional fields. */
export function messagesOf(release: string): {
  readonly full: readonly Message[]
  readonly lean: readonly Message[]
} {
  if (release === '0.1.0') return { full: MESSAGES, lean: LEAN_MESSAGES }
  const full = [...MESSAGES.map(withAdditions), ...ADDITIONS]
    .map(withRegionsAndModifiers)
    .concat(ALLOTMENT_MESSAGES)
    .map(withSettlementsAndLimitsIds)
    .map(withFleetsAndPlans)
    .map(withDoubtsAndEndedPeriods)
    .concat(OVERSHOOT_SYNC)
    .map(withFairnessAndLevels)
    .map(withObjectionsAndSeats)
  const lean = [
    ...[...LEAN_MESSAGES, ...LEAN_ADDITIONS, WITHOUT_REGION, RECALLS, ONLY_ZONE],
    ...[...HAND_OVER, ...KEY_FETCH, ...LATER_STAGES, ONLY_DRAINING, ...NUMBERED_HAND_OVER],
    ...[...LATER_EXTENTS, ONLY_REFUSED_KEYS, ...ONLY_OBJECTION_AND_SEAT],
  ]
  return { full, lean }
}
