import {
  GOSSIP_INTERVAL_MS,
  REPLICATION_FACTOR,
  REPLICATION_SIZES,
} from '../../../cluster/resource-limits.ts'
import { formatMs, formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart, type Series } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { forecastConvergence } from '../forecast/convergence-forecast.ts'
import { checksPerRun } from '../forecast/demand.ts'
import { seedsFrom } from '../forecast/fault-run.ts'
import { curveOf, mean, quantile } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { FANOUT, HOP_MS, hopCount, pushRounds, relayMs, serfRounds } from './epidemic-model.ts'
import {
  fullPropagationMs,
  knownShareCurve,
  measurePropagation,
  type Propagation,
  pooled,
} from './propagation.ts'
import { recoveryTimeMs } from './recovery.ts'

const CLUSTER_SIZES = [3, 10, 30, 100, 300, 1_000]
/** The largest cluster by default. 300 nodes take half a minute more, 1,000 several minutes. */
const DEFAULT_NODES_MAX = 100
/** The cluster size for measurements with loss, or the largest size below it. */
const LOSS_NODES = 30
const LOSS_SEEDS = 3
const NETWORKS: readonly {
  readonly name: string
  readonly network: Partial<Omit<NetworkOptions, 'random'>>
}[] = [
  { name: 'no loss', network: {} },
  { name: '10% not received', network: { gossipLoss: 0.1 } },
  { name: '30% not received', network: { gossipLoss: 0.3 } },
  { name: '10% of copies lost', network: { copyLoss: 0.1 } },
  { name: '30% of copies lost', network: { copyLoss: 0.3 } },
]

/** Propagation in a network that loses gossip. */
interface LossRun {
  readonly name: string
  readonly runs: readonly Propagation[]
  /** All runs together. */
  readonly propagation: Propagation
}

/** For each seed: the time until replicas are equal after a split, or undefined if they never are. */
interface RecoveryTimes {
  readonly nodes: number
  readonly timesMs: readonly (number | undefined)[]
}

/** The cluster sizes up to the largest one, which is always included. */
export function sizesUpTo(nodes = DEFAULT_NODES_MAX): number[] {
  return [...CLUSTER_SIZES.filter((size) => size < nodes), nodes]
}

/** Measures the time until every node knows of an admission. */
export const convergenceStudy: Study = {
  name: 'convergence',
  summary: 'how fast your nodes know of an admission, and which gossip interval to choose',
  nodesMin: 3,
  supportedOptions: ['seeds'],
  forecast: { splitMs: 10_000, playsFleets: true, checksPerRun, run: forecastConvergence },
  run({ seed, seeds, nodes: nodesMax }, progress) {
    const sizes = sizesUpTo(nodesMax)
    const lossNodes = sizes.findLast((size) => size <= LOSS_NODES) ?? LOSS_NODES
    const lossSeeds = seeds ?? LOSS_SEEDS
    // Small clusters take little time, so they get more seeds.
    const seedsOf = (nodes: number) => seeds ?? Math.max(2, Math.min(20, Math.round(150 / nodes)))
    const steps = sizes.reduce(
      (sum, nodes) => sum + 1 + seedsOf(nodes),
      NETWORKS.length * lossSeeds,
    )
    const grid = new GridRunner(steps, progress)
    const propagations = grid.measure(
      sizes,
      (nodes) => `${nodes} nodes`,
      (nodes) => measurePropagation({ seed, nodes, admissions: 400, everyMs: 20, waitMs: 2_000 }),
    )
    const eachSeed = <Result>(name: string, count: number, run: (seed: number) => Result) =>
      grid.measure(
        seedsFrom(seed, count),
        (one) => `${name}, seed ${one.seed}`,
        (one) => run(one.seed),
      )
    const losses = NETWORKS.map(({ name, network }): LossRun => {
      const load = { nodes: lossNodes, network, admissions: 300, everyMs: 30, waitMs: 15_000 }
      const runs = eachSeed(name, lossSeeds, (one) => measurePropagation({ seed: one, ...load }))
      return { name, runs, propagation: pooled(runs) }
    })
    const recoveries = sizes.map((nodes): RecoveryTimes => {
      const run = (one: number) => recoveryTimeMs(one, nodes)
      return { nodes, timesMs: eachSeed(`${nodes} nodes, healed`, seedsOf(nodes), run) }
    })
    const largest = propagations.at(-1) as Propagation
    const { nodes } = largest
    return {
      title: 'How fast all nodes know of an admission',
      lead: `A node gossips its admissions at its next tick, every ${GOSSIP_INTERVAL_MS} ms, and others relay them immediately. Therefore the size of the cluster hardly matters. With relays on the tick, as in most gossip protocols, it would.`,
      findings: [sizeFinding(largest), ...lossFindings(losses)],
      facts: [
        {
          label: `until all of ${formatNumber(nodes)} nodes know, on average`,
          value: formatMs(meanMs(largest)),
        },
        { label: 'the same, 99 of 100 times', value: formatMs(p99(largest)) },
        { label: 'the same with relays on the tick, by formula', value: formatMs(pushMs(nodes)) },
        {
          label: 'until replicas are equal after a split, at most',
          value: formatMs(Math.max(...recoveries.map(worstMs))),
        },
      ],
      figures: [clusterSizeFigure(propagations), lossFigure(losses), recoveryFigure(recoveries)],
      tables: [clusterSizeTable(propagations), lossTable(losses), recoveryTable(recoveries)],
      method: [
        `Each size has one run with 400 admissions, and each kind of loss has ${lossSeeds} with 300. Bands show the range of all runs. In these runs every node holds every key. By default, a cluster of more than ${REPLICATION_SIZES.partialAbove} nodes keeps each key on ${REPLICATION_FACTOR} nodes, as in the runs with a split.`,
        'Loss here means that gossip frames are dropped, as by an overloaded node. A packet that the network loses only arrives later, because nodes use TCP.',
        'For your own cluster, with packet loss, add --latency, --loss, --rules, --split, --for, --demand or --log.',
      ],
    }
  },
}

function meanMs(propagation: Propagation): number {
  return mean(fullPropagationMs(propagation))
}

function sizeFinding(propagation: Propagation): Finding {
  return {
    subject: 'no loss',
    text: `All ${formatNumber(propagation.nodes)} nodes know of an admission after ${formatMs(meanMs(propagation))} on average, and 99 of 100 times within ${formatMs(p99(propagation))}.`,
  }
}

/** What loss costs, and why more of it can take less time. */
function lossFindings(losses: readonly LossRun[]): Finding[] {
  const [, low, high] = losses.map(({ propagation }) => propagation) as [
    Propagation,
    Propagation,
    Propagation,
  ]
  const withLoss = {
    subject: 'with loss',
    text: `If each of ${low.nodes} nodes misses 10% of the gossip, all know after ${formatMs(meanMs(low))} on average. If each misses 30%, they know after ${formatMs(meanMs(high))}.`,
  }
  if (meanMs(high) >= meanMs(low)) return [withLoss]
  const why = `Already at 10%, many admissions miss some node, so their time is that of a repair. A node that notices a lost frame compares all its counts with the author, which also repairs losses that it has not noticed yet. At 30% a node compares ${formatNumber(high.comparisonsPerS, 2)} times per second instead of ${formatNumber(low.comparisonsPerS, 2)}, so a missed count arrives after ${formatMs(mean(high.repairsMs))} instead of ${formatMs(mean(low.repairsMs))}. The price is more traffic.`
  return [withLoss, { subject: 'why more loss is faster', text: why }]
}

function pushMs(nodes: number): number {
  return pushRounds(nodes) * GOSSIP_INTERVAL_MS
}

function serfMs(nodes: number): number {
  return serfRounds(nodes) * GOSSIP_INTERVAL_MS
}

function p99(propagation: Propagation): number {
  return quantile(fullPropagationMs(propagation), 0.99)
}

function measuredTimes({ timesMs }: RecoveryTimes): number[] {
  return timesMs.filter((ms) => ms !== undefined)
}

function worstMs(recovery: RecoveryTimes): number {
  return Math.max(0, ...measuredTimes(recovery))
}

function byClusterSize(series: readonly Series[], title: string): Figure['spec'] {
  return lineChart({ x: { title: 'nodes', scale: 'log' }, y: { title }, series })
}

function clusterSizeFigure(propagations: readonly Propagation[]): Figure {
  const points = (msOf: (propagation: Propagation) => number) =>
    propagations.map((propagation) => ({ x: propagation.nodes, y: msOf(propagation) }))
  const formula = (msOf: (nodes: number) => number) => points(({ nodes }) => msOf(nodes))
  return {
    id: 'until-all-know',
    title: 'Time until all nodes know, by size',
    caption:
      'Weir gossips on the tick and relays immediately: g/2 on average and at most g, plus hops. The two upper lines are formulas for relays on the tick, with the same interval and fanout: push rounds, and the model of Serf until 99.99% know.',
    spec: byClusterSize(
      [
        {
          name: 'Weir, mean',
          points: points(meanMs),
          formula: formula((nodes) => relayMs(GOSSIP_INTERVAL_MS / 2, nodes)),
        },
        {
          name: 'Weir, 99th percentile',
          points: points(p99),
          formula: formula((nodes) => relayMs(GOSSIP_INTERVAL_MS, nodes)),
        },
        { name: 'push on the tick', formula: formula(pushMs) },
        { name: "Serf's model", formula: formula(serfMs) },
      ],
      'time until all nodes know, ms',
    ),
  }
}

function lossFigure(losses: readonly LossRun[]): Figure {
  return {
    id: 'loss',
    title: `Share of admissions that all of ${losses[0]?.propagation.nodes} nodes know, with loss`,
    caption:
      "A frame that is not received is lost for a node with all its copies. If only a copy is lost, another one may arrive. A node detects a missing frame by the author's heartbeats, and then compares counts with the author.",
    spec: lineChart({
      x: { title: 'time since the admission, ms' },
      y: { title: 'admissions that all nodes know', format: 'percent', range: [0, 1.02] },
      series: losses.map(({ name, runs }) => {
        return { name, ...knownShareCurve(runs, 3.5 * GOSSIP_INTERVAL_MS) }
      }),
    }),
  }
}

function recoveryFigure(recoveries: readonly RecoveryTimes[]): Figure {
  const samples = recoveries.map((one) => ({ x: one.nodes, values: measuredTimes(one) }))
  return {
    id: 'healing',
    title: 'After a split: time until all replicas are equal',
    caption:
      'A split into two halves lasts 8 s, and both halves admit checks of 20 keys. The time counts from the end of the split, without further load, until all nodes have equal counts. The last admissions wait for the next gossip round, unless a comparison of counts brings them first. So the time varies within one interval, and does not grow steadily with the size. The band is the range of all runs.',
    spec: byClusterSize(
      [{ name: 'mean', ...curveOf(samples) }],
      'time until replicas are equal, ms',
    ),
  }
}

function clusterSizeTable(propagations: readonly Propagation[]): Table {
  const title = 'Time until all nodes know'
  const caption = `Milliseconds. g = ${GOSSIP_INTERVAL_MS} ms is the gossip interval, with a jitter of a tenth and ticks every 10 ms; a hop takes δ = ${HOP_MS} ms on average; h = log2 N is the number of hops in a mesh of degree ${FANOUT}.`
  return tableOf({ title, caption }, propagations, {
    nodes: ({ nodes }) => nodes,
    mean: (propagation) => roundTo(meanMs(propagation)),
    'g/2 + hδ': ({ nodes }) => roundTo(relayMs(GOSSIP_INTERVAL_MS / 2, nodes)),
    '99th percentile': (propagation) => roundTo(p99(propagation)),
    worst: (propagation) => roundTo(fullPropagationMs(propagation).at(-1) ?? 0),
    'g + hδ': ({ nodes }) => roundTo(relayMs(GOSSIP_INTERVAL_MS, nodes)),
    'hops, h': ({ nodes }) => roundTo(hopCount(nodes), 1),
    'push rounds': ({ nodes }) => roundTo(pushRounds(nodes), 1),
    'push on the tick': ({ nodes }) => roundTo(pushMs(nodes)),
    "Serf's model": ({ nodes }) => roundTo(serfMs(nodes)),
  })
}

function lossTable(losses: readonly LossRun[]): Table {
  const title = 'With loss'
  const caption =
    'Milliseconds until all nodes know, the share of counts that arrived by anti-entropy instead of gossip, and the frames that a node sends.'
  return tableOf({ title, caption }, losses, {
    loss: ({ name }) => name,
    mean: ({ propagation }) => roundTo(meanMs(propagation)),
    '99th percentile': ({ propagation }) => roundTo(p99(propagation)),
    worst: ({ propagation }) => roundTo(fullPropagationMs(propagation).at(-1) ?? 0),
    'never reached all nodes': ({ propagation }) =>
      propagation.delaysMs.length - fullPropagationMs(propagation).length,
    'by anti-entropy': ({ propagation: { delaysMs, repairsMs } }) =>
      formatPercent(repairsMs.length / Math.max(1, delaysMs.flat().length)),
    'comparisons per node and second': ({ propagation }) => roundTo(propagation.comparisonsPerS, 1),
    'frames per node and second': ({ propagation }) => roundTo(propagation.messagesPerS),
  })
}

function recoveryTable(recoveries: readonly RecoveryTimes[]): Table {
  const title = 'After a split'
  const caption = 'Milliseconds until all replicas are equal, over all seeds.'
  return tableOf({ title, caption }, recoveries, {
    nodes: ({ nodes }) => nodes,
    runs: ({ timesMs }) => timesMs.length,
    mean: (recovery) => roundTo(mean(measuredTimes(recovery))),
    worst: (recovery) => roundTo(worstMs(recovery)),
  })
}
