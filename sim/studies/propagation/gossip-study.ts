import { GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import { formatMs, formatNumber, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Cell, type Figure, type Table, tableOf } from '../../charts/report.ts'
import { runExperiment } from '../../engine/run-experiment.ts'
import { findScenario } from '../../scenarios/all.ts'
import type { Scenario } from '../../scenarios/scenario.ts'
import { quantile } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { FANOUT, HOP_MS, relayMs } from './epidemic-model.ts'
import { fullPropagationMs, measurePropagation, type Propagation } from './propagation.ts'

const INTERVALS_MS: readonly number[] = [100, 200, 500, 1_000, 2_000]
const FANOUTS: readonly number[] = [2, 3, 4, 6]
/** Average time between two admissions anywhere. */
const ADMISSION_INTERVAL_MS = 50

/** Scenarios in which an owner dies, with short descriptions. */
const OWNER_FAILURES: readonly (readonly [scenario: string, description: string])[] = [
  ['kill-owner', 'saturated, killed'],
  ['kill-owner-unheard', 'the only node with clients, killed'],
  ['power-off-owner', 'saturated, powered off'],
  ['phase-locked-kill', 'killed by an adversary after its tick'],
]

/** Results with one gossip interval and one fanout. */
interface GossipSetting extends Propagation {
  readonly intervalMs: number
  readonly fanout: number
  /** The 99th percentile of the time until all nodes know. */
  readonly p99Ms: number
}

interface OwnerFailure {
  readonly scenario: Scenario
  readonly description: string
  /** By interval, in tokens: the highest of all seeds. */
  readonly overshoots: ReadonlyMap<number, number>
}

/** Measures benefits and costs of the gossip interval and the fanout. */
export const gossipStudy: Study = {
  name: 'gossip',
  summary:
    'effects of the gossip interval and fanout on staleness, traffic, and the death of an owner',
  nodesMin: 3,
  supportedOptions: ['seeds'],
  run({ seed, seeds = 6, nodes = 30 }, progress) {
    const pairs = INTERVALS_MS.flatMap((intervalMs) => {
      return FANOUTS.map((fanout) => ({ intervalMs, fanout }))
    })
    const grid = new GridRunner(pairs.length + OWNER_FAILURES.length, progress)
    const settings = grid.measure(
      pairs,
      ({ intervalMs, fanout }) => `every ${intervalMs} ms to ${fanout}`,
      ({ intervalMs, fanout }): GossipSetting => {
        // Every setting gets the same admissions, so the costs are comparable.
        const load = { admissions: 200, everyMs: ADMISSION_INTERVAL_MS, waitMs: 3 * intervalMs }
        const cluster = { seed, nodes, network: { fanout }, gossipIntervalMs: intervalMs }
        const propagation = measurePropagation({ ...cluster, ...load })
        const p99Ms = quantile(fullPropagationMs(propagation), 0.99)
        return { intervalMs, fanout, p99Ms, ...propagation }
      },
    )
    const failures = grid.measure(
      OWNER_FAILURES,
      ([, description]) => description,
      ([name, description]): OwnerFailure => {
        const scenario = findScenario(name)
        const highest = (gossipIntervalMs: number) => {
          const runs = Array.from({ length: seeds }, (_, at) => {
            const experiment = scenario.experiment(seed + at, scenario.setting)
            return runExperiment({ ...experiment, gossipIntervalMs }).worst.overshoot
          })
          return Math.max(...runs)
        }
        const overshoots = new Map(INTERVALS_MS.map((ms) => [ms, highest(ms)]))
        return { scenario, description, overshoots }
      },
    )
    const byDefault = settings.find(({ intervalMs, fanout }) => {
      return intervalMs === GOSSIP_INTERVAL_MS && fanout === FANOUT
    }) as GossipSetting
    return {
      title: 'Effects of the gossip interval and the fanout',
      lead: `A cluster of ${nodes} with ${1_000 / ADMISSION_INTERVAL_MS} admissions per second. Most of the time until all nodes know is the wait for the interval, because a hop takes a millisecond. The interval hardly affects the overshoot when an owner dies, because replies contain counts and a busy owner does not wait for its tick.`,
      facts: [
        {
          label: `time until all nodes know, 99th percentile, by default (${GOSSIP_INTERVAL_MS} ms, fanout ${FANOUT})`,
          value: formatMs(byDefault.p99Ms),
        },
        {
          label: 'frames per node and second by default, relayed ones included',
          value: formatNumber(byDefault.messagesPerS),
        },
        {
          label: 'traffic per node and second by default',
          value: `${formatNumber(byDefault.bytesPerS / 1_000)} kB`,
        },
        {
          label: 'highest overshoot when an owner dies, in tokens, at any interval',
          value: formatNumber(
            Math.max(...failures.flatMap(({ overshoots }) => [...overshoots.values()])),
          ),
        },
      ],
      figures: [
        figureOf(settings, ({ p99Ms }) => p99Ms, {
          id: 'staleness',
          title: `Time until all of ${nodes} nodes know`,
          caption:
            'The 99th percentile. With a fanout of 2 the mesh is almost a ring, and the last node is half way round.',
          valueTitle: 'time until all nodes know, ms',
        }),
        figureOf(settings, ({ messagesPerS }) => messagesPerS, {
          id: 'messages',
          title: 'Frames that a node sends',
          caption:
            'Including relayed ones. A node gossips only new admissions, and sends every other node a heartbeat in each interval.',
          valueTitle: 'frames per node and second',
        }),
      ],
      tables: [ownerFailuresTable(failures), settingsTable(settings, nodes)],
    }
  },
}

/** A line for each fanout. */
function figureOf(
  settings: readonly GossipSetting[],
  measureOf: (setting: GossipSetting) => number,
  { valueTitle, ...text }: Omit<Figure, 'spec'> & { readonly valueTitle: string },
): Figure {
  const series = FANOUTS.map((fanout) => ({
    name: `fanout ${fanout}`,
    points: settings
      .filter((setting) => setting.fanout === fanout)
      .map((setting) => ({ x: setting.intervalMs, y: measureOf(setting) })),
  }))
  const x = { title: 'gossip interval, ms', scale: 'log' } as const
  return { ...text, spec: lineChart({ x, y: { title: valueTitle, scale: 'log' }, series }) }
}

function ownerFailuresTable(failures: readonly OwnerFailure[]): Table {
  const title = 'Overshoot when an owner dies, and its bound'
  const caption =
    'Overshoot in tokens at each gossip interval, the highest of all seeds. A cluster of 3 with a limit of 100 per second and a burst of 100.'
  const atInterval = (ms: number) => {
    const cell = ({ overshoots }: OwnerFailure): Cell => roundTo(overshoots.get(ms) ?? 0, 1)
    return [`${formatNumber(ms)} ms`, cell] as const
  }
  return tableOf({ title, caption }, failures, {
    'the owner is': ({ description }) => description,
    ...Object.fromEntries(INTERVALS_MS.map(atInterval)),
    bound: ({ scenario }) => roundTo(scenario.bound(scenario.setting), 1),
    formula: ({ scenario }) => scenario.formula,
  })
}

function settingsTable(settings: readonly GossipSetting[], nodes: number): Table {
  const title = 'Measured and formula'
  const caption = `g is the interval, h the hops (log_(F-1) N for a fanout F above 2, else N/2), δ = ${HOP_MS} ms the average latency of a hop. In each interval a node sends a heartbeat to every other one, and relays to F peers the gossip of the share p of nodes that have new admissions: (N - 1)·(1 + p·F)/g frames. F is the minimum: peers may also select a node that has enough peers already, which adds a fifth to a quarter.`
  const expectedFramesPerS = ({ fanout, intervalMs }: GossipSetting) => {
    const gossipingShare = 1 - Math.exp(-intervalMs / ADMISSION_INTERVAL_MS / nodes)
    return ((nodes - 1) * (1 + gossipingShare * Math.min(fanout, nodes - 1)) * 1_000) / intervalMs
  }
  return tableOf({ title, caption }, settings, {
    'interval, ms': ({ intervalMs }) => intervalMs,
    fanout: ({ fanout }) => fanout,
    'all know, ms': ({ p99Ms }) => roundTo(p99Ms),
    'g + hδ': ({ intervalMs, fanout }) => roundTo(relayMs(intervalMs, nodes, fanout)),
    'frames/s': ({ messagesPerS }) => roundTo(messagesPerS, 1),
    '(N - 1)·(1 + p·F)/g': (setting) => roundTo(expectedFramesPerS(setting), 1),
    'kB/s': ({ bytesPerS }) => roundTo(bytesPerS / 1_000, 1),
    'bytes per frame': ({ bytesPerS, messagesPerS }) => roundTo(bytesPerS / messagesPerS),
  })
}
