import { ALLOTMENT_MS } from '../../cluster/regions/resource-limits.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { splitOvershoot } from '../checkers/model/documented-bounds.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { groupBy } from '../engine/maps.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  B,
  bucket,
  bursts,
  demoRule,
  hotKey,
  R,
  type Scenario,
  splitFor,
  steady,
} from './scenario.ts'

/** The first allotments are issued 6 s after the ring has changed. By now they are steady. */
const FAULT_AT_MS = 7_000
const CUT_MS = 20_000
/** A side that admits a tenth too much exceeds the bound in this time. */
const LONG_CUT_MS = 120_000
const CLOCK_OFFSET_MS = 100
/** Δ with two hops between regions. */
const GOSSIP_DELAY_S = 0.85
/** Every region has checks below the rate, and then a burst that shows what allotments have saved. */
const QUIET_DEMAND = 0.1

/** The members of each region, in the order of the key's preference list. The owner is first. */
type Regions = readonly [readonly NodeId[], readonly NodeId[], ...(readonly NodeId[])[]]

interface RegionOptions {
  readonly regions?: number
  /** One way. */
  readonly delayMs?: number
  readonly safetyMs: number
  readonly limit?: LimitPolicy
  readonly faults?: (regions: Regions) => readonly Fault[]
  /** Default: every region asks for the whole rate. */
  readonly workload?: (regions: Regions) => readonly Flow[]
  readonly hasClockOffsets?: boolean
  /** What operators change. */
  readonly changes?: (regions: Regions, rule: Rule) => Partial<Experiment>
}

function regionExperiment(options: RegionOptions): Scenario['experiment'] {
  const { delayMs = 40, safetyMs, limit } = options
  return hotKey((order, { nodes, onPartition }) => {
    const count = Math.max(1, Math.min(nodes, options.regions ?? 2))
    const ids = nodesOf({ nodes })
    const regionOf = (id: NodeId) => `r${ids.indexOf(id) % count}`
    const [near = [], far = near, ...others] = groupBy(order, regionOf).values()
    const regions: Regions = [near, far, ...others]
    const offsetsMs = ids.map((_, index) => (index % 2 === 0 ? CLOCK_OFFSET_MS : -CLOCK_OFFSET_MS))
    const rule: Rule = {
      ...demoRule(onPartition),
      ...(limit && { limits: [limit] }),
      regions: 'lease',
      acceptsLimits: true,
    }
    return {
      rule,
      ...options.changes?.(regions, rule),
      regions: { names: ids.map(regionOf), delay: { minMs: delayMs, maxMs: delayMs + 2 } },
      ...(options.hasClockOffsets && { clockOffsetsMs: offsetsMs }),
      faults: options.faults?.(regions) ?? [],
      workload:
        options.workload?.(regions) ?? regions.map((region) => demand(region, 1, 0, safetyMs)),
      safetyMs,
    }
  })
}

/** `perRate`: how many times the rate the clients of a region ask for. */
function demand(
  origins: readonly NodeId[],
  perRate: number,
  fromMs: number,
  untilMs: number,
): Flow {
  return { ...steady(perRate * R, fromMs, untilMs), origins }
}

/** Allotments are full when the faults begin. Then each region asks for a burst, again and again. */
function burstsFrom(fromMs: number, untilMs: number): (regions: Regions) => Flow[] {
  return (regions) =>
    regions.flatMap((origins) => [
      demand(origins, QUIET_DEMAND, 0, untilMs),
      { ...bursts(B / 2, 300, fromMs, untilMs), origins },
    ])
}

type Bound = Pick<Scenario, 'formula' | 'bound'>

const NONE: Bound = { formula: '0', bound: () => 0 }
const UNKNOWN_ALLOTMENTS: Bound = { formula: 'B + R·Δ', bound: () => B + R * GOSSIP_DELAY_S }

/** The bound of a split, and what allotments add. */
function cutBound(cutMs: number): Bound {
  return {
    formula: 'as a split + B + R·L',
    bound: ({ nodes, onPartition }) => {
      const side = {
        reached: nodes - Math.ceil(nodes / 2),
        members: nodes,
        partitionedForMs: cutMs,
      }
      const rate = { tokensPerMs: R / 1_000, burst: B }
      return (
        splitOvershoot(onPartition, side, rate, GOSSIP_INTERVAL_MS) + B + (R * ALLOTMENT_MS) / 1_000
      )
    },
  }
}

function scenario(
  name: string,
  description: string,
  bound: Bound,
  options: RegionOptions,
): Scenario {
  return {
    name: `regions-${name}`,
    description,
    setting: {
      nodes: Math.max(4, options.regions ?? 0),
      onPartition: 'share',
    },
    ...bound,
    experiment: regionExperiment(options),
  }
}

function faultOf(type: 'kill' | 'power-off', nodes: readonly NodeId[]): Fault[] {
  return nodes.map((node) => ({ atMs: FAULT_AT_MS, type, node }))
}

/** Each side has half of the regions. */
function cut(regions: Regions, atMs: number, forMs: number): Fault[] {
  const half = Math.floor(regions.length / 2)
  return splitFor([regions.slice(0, half).flat(), regions.slice(half).flat()], atMs, forMs)
}

const AFTER_FAULT = { safetyMs: 16_000, workload: burstsFrom(FAULT_AT_MS, 16_000) }

function cutFor(cutMs: number): RegionOptions {
  return {
    safetyMs: FAULT_AT_MS + cutMs + 2_000,
    faults: (regions) => cut(regions, FAULT_AT_MS, cutMs),
  }
}

const SLOW: LimitPolicy = { rate: { count: 1, periodMs: 4_000 }, burst: 10 * B }
const LOWER: LimitPolicy = { rate: { count: 1, periodMs: 1_000 }, burst: 8 }

/** One client that waits as long as each refusal says. */
function patient(origins: readonly NodeId[], cost: number, fromMs: number, untilMs: number): Flow {
  const arrivals = { type: 'polite', clients: 1, thinkMs: 30 } as const
  return { ...demand(origins, 1, fromMs, untilMs), arrivals, cost: { min: cost, max: cost } }
}

const CHANGED_LIMITS: readonly Scenario[] = [
  scenario(
    'rule-differs',
    "the owner's file gets a lower limit, the others stay",
    UNKNOWN_ALLOTMENTS,
    {
      safetyMs: 12_000,
      changes: ([[node]], rule) => ({
        ruleChanges: [
          {
            atMs: FAULT_AT_MS,
            node: node as NodeId,
            rule: { ...rule, limits: [bucket(R / 10, B / 5)] },
          },
        ],
      }),
    },
  ),
  scenario('own-limits', 'a key with an idle allotment gets limits that cannot be divided', NONE, {
    safetyMs: 14_000,
    limit: SLOW,
    workload: ([near, far]) => [
      demand(far, 0.01, 0, 5_500),
      patient(near.slice(0, 1), 1, FAULT_AT_MS, 14_000),
    ],
    changes: (_, { name }) => ({
      limitChanges: [{ atMs: FAULT_AT_MS, rule: name, key: 'hot', limits: [LOWER] }],
    }),
  }),
]

const SLOW_LIMITS: readonly Scenario[] = [
  scenario('slow', 'one region uses up a slow limit, of which the other holds a share', NONE, {
    safetyMs: 32_000,
    limit: SLOW,
    workload: ([near, far]) => [
      demand(near, 0.1, 0, FAULT_AT_MS),
      demand(far, 0.01, 0, FAULT_AT_MS),
      patient(far.slice(0, 1), 10, FAULT_AT_MS + 5_000, 32_000),
    ],
  }),
  scenario('refunds', 'clients of the far region refund all tokens at once', NONE, {
    safetyMs: 16_000,
    limit: SLOW,
    workload: ([, far]) => [
      {
        ...patient(far, 20, 0, 16_000),
        corrections: [{ type: 'refund', oneIn: 1, afterMs: { min: 45, max: 50 }, whole: true }],
      },
    ],
  }),
]

/** One key whose limit regions divide. Delays are one way. */
export const REGION_SCENARIOS: readonly Scenario[] = [
  scenario('steady', '5 regions, 150 ms apart; demands from 0.1 to 1 × R', NONE, {
    regions: 5,
    delayMs: 150,
    safetyMs: 20_000,
    workload: (regions) => {
      return regions.map((region, at) => demand(region, [0.1, 1, 0.5, 0.2][at % 4] ?? 0, 0, 20_000))
    },
  }),
  scenario('demand-moves', '2 regions, 40 ms apart; all demand moves to the other one', NONE, {
    safetyMs: 20_000,
    workload: ([near, far]) => [demand(far, 2, 0, 10_000), demand(near, 2, 10_000, 20_000)],
  }),
  scenario('window', '3 regions, 80 ms apart, share a window of 5 s', NONE, {
    regions: 3,
    delayMs: 80,
    safetyMs: 12_000,
    limit: {
      rate: { count: 5 * R, periodMs: 5_000 },
      burst: 5 * R,
      algorithm: { type: 'fixed-window', opens: 'aligned' },
    },
  }),
  scenario(
    'restart',
    '150 ms apart; the owner leaves and joins again while allotments are full',
    NONE,
    {
      delayMs: 150,
      safetyMs: 16_000,
      faults: ([[node]]) => [
        { atMs: FAULT_AT_MS, type: 'leave', node: node as NodeId, drainMs: 1_000 },
        { atMs: FAULT_AT_MS + 3_000, type: 'start', node: node as NodeId },
      ],
      workload: burstsFrom(FAULT_AT_MS, 16_000),
    },
  ),
  scenario('holder-dies', 'the holder in the far region loses power', UNKNOWN_ALLOTMENTS, {
    ...AFTER_FAULT,
    faults: ([, far]) => faultOf('power-off', far.slice(0, 1)),
  }),
  scenario(
    'owner-dies',
    '3 regions; the owner is killed while allotments are full',
    UNKNOWN_ALLOTMENTS,
    {
      ...AFTER_FAULT,
      regions: 3,
      faults: ([near]) => faultOf('kill', near.slice(0, 1)),
    },
  ),
  scenario('vanishes', '4 regions; that of the owner loses power', UNKNOWN_ALLOTMENTS, {
    ...AFTER_FAULT,
    regions: 4,
    faults: ([near]) => faultOf('power-off', near),
  }),
  scenario(
    'cut',
    '2 regions are cut off from each other for 20 s, policy share',
    cutBound(CUT_MS),
    cutFor(CUT_MS),
  ),
  scenario('cut-pairs', 'the same for 120 s, with 2 regions on each side', cutBound(LONG_CUT_MS), {
    ...cutFor(LONG_CUT_MS),
    regions: 4,
    workload: (regions) => regions.map((one) => demand(one, 0.5, 0, FAULT_AT_MS + LONG_CUT_MS)),
  }),
  scenario('flapping', 'their link is cut for 2 s, three times', cutBound(2_000), {
    ...AFTER_FAULT,
    faults: (regions) => [0, 3_000, 6_000].flatMap((ms) => cut(regions, FAULT_AT_MS + ms, 2_000)),
  }),
  scenario(
    'clocks',
    'the clocks of the regions differ by 200 ms',
    { formula: 'min(B, 2·e·R)', bound: () => Math.min(B, (4 * CLOCK_OFFSET_MS * R) / 1_000) },
    { ...AFTER_FAULT, hasClockOffsets: true },
  ),
  ...CHANGED_LIMITS,
  ...SLOW_LIMITS,
]
