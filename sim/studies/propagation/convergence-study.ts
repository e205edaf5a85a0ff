import { REPLICATION_FACTOR, REPLICATION_SIZES } from '../../../cluster/membership/cluster-mode.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { formatMs, formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart, type Series } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { forecastConvergence } from '../forecast/convergence-forecast.ts'
import { checksPerRun } from '../forecast/demand.ts'
import { seedsFrom } from '../forecast/fault-run.ts'
import { BUSY_KEYS_PER_NODE_PER_S } from '../other-keys.ts'
import { isLarge, passMs } from '../protocol.ts'
import { curveOf, mean } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { deferredShare, delayFindings } from './delay-findings.ts'
import { FANOUT, HOP_MS, hopCount, pushRounds, relayMs, serfRounds } from './epidemic-model.ts'
import {
  fullPropagationMs,
  knownShareCurve,
  meanMs,
  measurePropagation,
  PROPAGATION_LIMIT_TEXT,
  type Propagation,
  p99Ms,
  pooled,
  shareOf,
} from './propagation.ts'
import { recoveryTimeMs } from './recovery.ts'

const CLUSTER_SIZES = [3, 8, 10, 30, 100, 300, 1_000]
/** The largest cluster by default. The work grows faster than the square of the nodes. */
const DEFAULT_NODES_MAX = 100
/** Only small clusters broadcast counts. Larger ones send them on links, which drop no frames. */
const LOSS_NODES = REPLICATION_SIZES.partialAbove
const QUIET_KEYS_PER_NODE_PER_S = 1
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

/** One size under two loads. */
interface SizeRuns {
  readonly nodes: number
  readonly busy: Propagation
  readonly quiet: Propagation
}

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

/** Measures the time until all holders of a key know of an admission. */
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
      (nodes): SizeRuns => ({
        nodes,
        busy: measurePropagation({ seed, nodes, keysPerS: BUSY_KEYS_PER_NODE_PER_S * nodes }),
        quiet: measurePropagation({ seed, nodes, keysPerS: QUIET_KEYS_PER_NODE_PER_S * nodes }),
      }),
    )
    const eachSeed = <Result>(name: string, count: number, run: (seed: number) => Result) =>
      grid.measure(
        seedsFrom(seed, count),
        (one) => `${name}, seed ${one.seed}`,
        (one) => run(one.seed),
      )
    const losses = NETWORKS.map(({ name, network }): LossRun => {
      const load = { nodes: lossNodes, network, keysPerS: BUSY_KEYS_PER_NODE_PER_S * lossNodes }
      const runs = eachSeed(name, lossSeeds, (one) => measurePropagation({ seed: one, ...load }))
      return { name, runs, propagation: pooled(runs) }
    })
    const recoveries = sizes.map((nodes): RecoveryTimes => {
      const run = (one: number) => recoveryTimeMs(one, nodes)
      return { nodes, timesMs: eachSeed(`${nodes} nodes, healed`, seedsOf(nodes), run) }
    })
    const { nodes, busy, quiet } = propagations.at(-1) as SizeRuns
    return {
      title: 'How fast the holders of a key know of an admission',
      lead: `Up to ${REPLICATION_SIZES.partialAbove} nodes, every node holds every key, and gets its counts with the next round, every ${GOSSIP_INTERVAL_MS} ms. In a larger cluster, ${REPLICATION_FACTOR} nodes hold each key, and a round serves only a few peers. So under load, the time grows with the size. Each node gets ${BUSY_KEYS_PER_NODE_PER_S} new keys per second, or ${QUIET_KEYS_PER_NODE_PER_S} in a quiet cluster.`,
      findings: [...delayFindings([busy]), lossFinding(losses)],
      facts: [
        {
          label: `until all holders know in a cluster of ${formatNumber(nodes)}, on average`,
          value: formatMs(meanMs(busy)),
        },
        { label: 'the same, 99 of 100 times', value: formatMs(p99Ms(busy)) },
        { label: 'the same with relays on the tick, by formula', value: formatMs(pushMs(nodes)) },
        {
          label: 'until replicas are equal after a split, at most',
          value: formatMs(Math.max(...recoveries.map(worstMs))),
        },
        { label: 'until all holders know in a quiet cluster', value: formatMs(meanMs(quiet)) },
      ],
      figures: [clusterSizeFigure(propagations), lossFigure(losses), recoveryFigure(recoveries)],
      tables: [clusterSizeTable(propagations), lossTable(losses), recoveryTable(recoveries)],
      method: [
        `Each size has one run for each load, and each kind of loss has ${lossSeeds}. Bands show the range of all runs. The nodes have default settings and a limit of ${PROPAGATION_LIMIT_TEXT}. Each key sends one request to a random node.`,
        'Loss here means that broadcasts are dropped, as by an overloaded node. Only small clusters broadcast their counts. A packet that the network loses only arrives later, because nodes use TCP.',
        'For your own cluster, with packet loss, add --latency, --loss, --rules, --split, --for, --keys, --demand or --log.',
      ],
    }
  },
}

function lossFinding(losses: readonly LossRun[]): Finding {
  const [, low, high] = losses.map(({ propagation }) => propagation) as [
    Propagation,
    Propagation,
    Propagation,
  ]
  return {
    subject: 'with loss',
    text: `If each of ${low.nodes} nodes misses 10% of the gossip, all know after ${formatMs(meanMs(low))} on average. If each misses 30%, they know after ${formatMs(meanMs(high))}. A node that notices a lost frame compares all its counts with the author, which also repairs losses that it has not noticed yet. At 30% it compares ${formatNumber(high.comparisonsPerS, 2)} times per second instead of ${formatNumber(low.comparisonsPerS, 2)}, so more loss can be faster. The price is more traffic.`,
  }
}

function pushMs(nodes: number): number {
  return pushRounds(nodes) * GOSSIP_INTERVAL_MS
}

function serfMs(nodes: number): number {
  return serfRounds(nodes) * GOSSIP_INTERVAL_MS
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

function clusterSizeFigure(sizes: readonly SizeRuns[]): Figure {
  const points = (msOf: (size: SizeRuns) => number) =>
    sizes.map((size) => ({ x: size.nodes, y: msOf(size) }))
  return {
    id: 'until-all-know',
    title: 'Time until all holders know, by size',
    caption:
      'Under load, a count of a large cluster waits for the turns of its replicas. For comparison, two formulas show protocols that relay everything to all nodes on the tick, with the same interval and fanout: push rounds, and the model of Serf until 99.99% know.',
    spec: byClusterSize(
      [
        { name: 'Weir, mean', points: points(({ busy }) => meanMs(busy)) },
        { name: 'Weir, 99th percentile', points: points(({ busy }) => p99Ms(busy)) },
        { name: 'Weir, quiet', points: points(({ quiet }) => meanMs(quiet)) },
        { name: 'push on the tick', formula: points(({ nodes }) => pushMs(nodes)) },
        { name: "Serf's model", formula: points(({ nodes }) => serfMs(nodes)) },
      ],
      'time until all holders know, ms',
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
      'A split into two halves lasts 8 s, and both halves admit checks of 20 keys. The time counts from the end of the split, without further load, until the holders of each key have equal counts. In a small cluster, the last admissions wait for the next gossip round. In a large one, nodes first wait until the ring has settled, and then send or compare counts with a few peers at a time. The band is the range of all runs.',
    spec: byClusterSize(
      [{ name: 'mean', ...curveOf(samples) }],
      'time until replicas are equal, ms',
    ),
  }
}

function clusterSizeTable(sizes: readonly SizeRuns[]): Table {
  const title = 'Time until all nodes know'
  const caption = `Milliseconds until all nodes that hold the key know. g = ${GOSSIP_INTERVAL_MS} ms is the gossip interval. A small cluster relays counts over h hops of δ = ${HOP_MS} ms, in a mesh of degree ${FANOUT}. The formulas with h apply only there. In a large one, each peer has one turn in a pass, and deferred counts wait for more than one round.`
  return tableOf({ title, caption }, sizes, {
    nodes: ({ nodes }) => nodes,
    mean: ({ busy }) => roundTo(meanMs(busy)),
    'g/2 + hδ': ({ nodes }) => roundTo(relayMs(GOSSIP_INTERVAL_MS / 2, nodes)),
    '99th percentile': ({ busy }) => roundTo(p99Ms(busy)),
    worst: ({ busy }) => roundTo(fullPropagationMs(busy).at(-1) ?? 0),
    'g + hδ': ({ nodes }) => roundTo(relayMs(GOSSIP_INTERVAL_MS, nodes)),
    'hops, h': ({ nodes }) => roundTo(hopCount(nodes), 1),
    'push rounds': ({ nodes }) => roundTo(pushRounds(nodes), 1),
    'push on the tick': ({ nodes }) => roundTo(pushMs(nodes)),
    "Serf's model": ({ nodes }) => roundTo(serfMs(nodes)),
    holders: ({ busy }) => busy.holders,
    deferred: ({ busy }) => formatPercent(deferredShare(busy)),
    'mean if quiet': ({ quiet }) => roundTo(meanMs(quiet)),
    pass: ({ nodes }) => (isLarge(nodes) ? roundTo(passMs({ nodes })) : ''),
  })
}

function lossTable(losses: readonly LossRun[]): Table {
  const title = 'With loss'
  const caption =
    'Milliseconds until all nodes know, the share of counts that reached the last node by anti-entropy instead of gossip, and the frames that a node sends.'
  return tableOf({ title, caption }, losses, {
    loss: ({ name }) => name,
    mean: ({ propagation }) => roundTo(meanMs(propagation)),
    '99th percentile': ({ propagation }) => roundTo(p99Ms(propagation)),
    worst: ({ propagation }) => roundTo(fullPropagationMs(propagation).at(-1) ?? 0),
    'never reached all nodes': ({ propagation }) =>
      propagation.deliveries.length - fullPropagationMs(propagation).length,
    'by anti-entropy': ({ propagation }) => formatPercent(shareOf(propagation, 'repaired')),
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
