import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../cluster/membership/cluster-mode.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { formatMs, formatNumber, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Cell, type Figure, type Table, tableOf } from '../../charts/report.ts'
import { runExperiment } from '../../engine/run-experiment.ts'
import { findScenario } from '../../scenarios/all.ts'
import type { Scenario } from '../../scenarios/scenario.ts'
import { BUSY_KEYS_PER_NODE_PER_S, otherKeysText } from '../other-keys.ts'
import { isLarge, passMs, peersPerRound } from '../protocol.ts'
import { quantile } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { delayFindings } from './delay-findings.ts'
import { FANOUT, HOP_MS, relayMs } from './epidemic-model.ts'
import {
  fullPropagationMs,
  measurePropagation,
  PROPAGATION_LIMIT_TEXT,
  type Propagation,
} from './propagation.ts'

const INTERVALS_MS: readonly number[] = [100, 200, 500, 1_000, 2_000]
const FANOUTS: readonly number[] = [2, 3, 4, 6]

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
  /** The 99th percentile of the time until all holders know. */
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
  supportedOptions: ['seeds', 'keysPerS'],
  run({ seed, seeds = 6, nodes = 30, keysPerS = BUSY_KEYS_PER_NODE_PER_S * nodes }, progress) {
    // These runs have all oracles, so they use the smallest cluster with the same protocol.
    const failureNodes = isLarge(nodes) ? SMALL_CLUSTER_MEMBERS_MAX + 1 : 3
    const pairs = INTERVALS_MS.flatMap((intervalMs) => {
      return FANOUTS.map((fanout) => ({ intervalMs, fanout }))
    })
    const grid = new GridRunner(pairs.length + OWNER_FAILURES.length, progress)
    const settings = grid.measure(
      pairs,
      ({ intervalMs, fanout }) => `every ${intervalMs} ms to ${fanout}`,
      ({ intervalMs, fanout }): GossipSetting => {
        // Every setting gets the same admissions, so the costs are comparable.
        const propagation = measurePropagation({
          seed,
          nodes,
          fanout,
          gossipIntervalMs: intervalMs,
          keysPerS,
        })
        const p99Ms = quantile(fullPropagationMs(propagation), 0.99)
        return { ...propagation, intervalMs, fanout, p99Ms }
      },
    )
    const failures = grid.measure(
      OWNER_FAILURES,
      ([, description]) => description,
      ([name, description]): OwnerFailure => {
        const scenario = findScenario(name)
        const highest = (gossipIntervalMs: number) => {
          const runs = Array.from({ length: seeds }, (_, at) => {
            const experiment = scenario.experiment(seed + at, {
              ...scenario.setting,
              nodes: failureNodes,
            })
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
      lead: `A cluster of ${nodes} has a limit of ${PROPAGATION_LIMIT_TEXT}. ${otherKeysText(keysPerS)} The interval hardly affects the overshoot when an owner dies, because replies contain counts and a busy owner does not wait for its tick.`,
      findings: delayFindings([byDefault]),
      facts: [
        {
          label: `time until all holders know, 99th percentile, by default (${GOSSIP_INTERVAL_MS} ms, fanout ${FANOUT})`,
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
          title: `Time until all holders know, with ${nodes} nodes`,
          caption: `The 99th percentile. ${isLarge(nodes) ? `Each round serves as many peers as the fanout, but at least ${peersPerRound({ nodes })}.` : 'The fanout only changes the number of hops.'}`,
          valueTitle: 'time until all holders know, ms',
        }),
        figureOf(settings, ({ messagesPerS }) => messagesPerS, {
          id: 'messages',
          title: 'Frames that a node sends',
          caption: `Including relayed ones, but no forwarded checks. A node gossips only new admissions, and sends ${isLarge(nodes) ? 'a few peers' : 'every other node'} a heartbeat in each interval.`,
          valueTitle: 'frames per node and second',
        }),
      ],
      tables: [
        ownerFailuresTable(failures, failureNodes),
        settingsTable(settings, nodes, keysPerS),
      ],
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

function ownerFailuresTable(failures: readonly OwnerFailure[], nodes: number): Table {
  const title = 'Overshoot when an owner dies, and its bound'
  const caption = `Overshoot in tokens at each gossip interval, the highest of all seeds. A cluster of ${nodes}, which has the same protocol, with a limit of 100 per second and a burst of 100.`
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

const TURN_CAPTION =
  'Those formulas are for small clusters. For this cluster, use the last two columns. There, F is the peers of a round: the fanout, but at least 3 and ln N. A busy node sends each of them a heartbeat and counts. The order of turns is random, so a count waits up to two passes through all peers. A quiet node sends its counts with the next round.'
const TURN_FORMULAS: Record<string, (setting: GossipSetting) => Cell> = {
  '2g·(N - 1)/F': (setting) => roundTo(2 * passMs(setting)),
  '2F/g': (setting) => roundTo((2_000 * peersPerRound(setting)) / setting.intervalMs, 1),
}

function settingsTable(settings: readonly GossipSetting[], nodes: number, keysPerS: number): Table {
  const meshCaption = `g is the interval, h the hops (log_(F-1) N for a fanout F above 2, else N/2), δ = ${HOP_MS} ms the average latency of a hop. In each interval a node sends a heartbeat to every other one, and relays to F peers the gossip of the share p of nodes that have new admissions: (N - 1)·(1 + p·F)/g frames. F is the minimum: peers may also select a node that has enough peers already, which adds a fifth to a quarter.`
  const expectedFramesPerS = ({ fanout, intervalMs }: GossipSetting) => {
    const gossipingShare = 1 - Math.exp((-intervalMs * keysPerS) / 1_000 / nodes)
    return ((nodes - 1) * (1 + gossipingShare * Math.min(fanout, nodes - 1)) * 1_000) / intervalMs
  }
  const caption = isLarge(nodes) ? `${meshCaption} ${TURN_CAPTION}` : meshCaption
  return tableOf({ title: 'Measured and formula', caption }, settings, {
    'interval, ms': ({ intervalMs }) => intervalMs,
    fanout: ({ fanout }) => fanout,
    'all know, ms': ({ p99Ms }) => roundTo(p99Ms),
    'g + hδ': ({ intervalMs, fanout }) => roundTo(relayMs(intervalMs, nodes, fanout)),
    'frames/s': ({ messagesPerS }) => roundTo(messagesPerS, 1),
    '(N - 1)·(1 + p·F)/g': (setting) => roundTo(expectedFramesPerS(setting), 1),
    'kB/s': ({ bytesPerS }) => roundTo(bytesPerS / 1_000, 1),
    'bytes per frame': ({ bytesPerS, messagesPerS }) => roundTo(bytesPerS / messagesPerS),
    ...(isLarge(nodes) && TURN_FORMULAS),
  })
}
