import { GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import { formatMs, formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart, type Series } from '../../charts/line-chart.ts'
import { type Figure, type Table, tableOf } from '../../charts/report.ts'
import { nodesOf } from '../../engine/experiment.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { replay } from '../../engine/replay.ts'
import { hasConverged } from '../../engine/replica-convergence.ts'
import { hotKey, steady } from '../../scenarios/scenario.ts'
import { splitInTwo } from '../../scenarios/splits.ts'
import { mean, quantile } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { FANOUT, HOP_MS, hopCount, pushRounds, relayMs, serfRounds } from './epidemic-model.ts'
import { fullPropagationMs, measurePropagation, type Propagation } from './propagation.ts'

const CLUSTER_SIZES = [3, 10, 30, 100, 300, 1_000]
/** The largest cluster by default. 300 nodes take half a minute more, 1,000 several minutes. */
const DEFAULT_NODES_MAX = 100
/** The cluster size for measurements with loss, or the largest size below it. */
const LOSS_NODES = 30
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
  summary:
    'the time until all nodes know of an admission, by cluster size, with loss, and after a split',
  nodesMin: 3,
  supportedOptions: ['seeds'],
  run({ seed, seeds = 3, nodes: nodesMax }, progress) {
    const sizes = sizesUpTo(nodesMax)
    const lossNodes = sizes.findLast((size) => size <= LOSS_NODES) ?? LOSS_NODES
    const grid = new GridRunner(2 * sizes.length + NETWORKS.length, progress)
    const propagations = grid.measure(
      sizes,
      (nodes) => `${nodes} nodes`,
      (nodes) => measurePropagation({ seed, nodes, admissions: 400, everyMs: 20, waitMs: 2_000 }),
    )
    const losses = grid.measure(
      NETWORKS,
      ({ name }) => name,
      ({ name, network }): LossRun => {
        const load = { admissions: 300, everyMs: 30, waitMs: 15_000 }
        return {
          name,
          propagation: measurePropagation({ seed, nodes: lossNodes, network, ...load }),
        }
      },
    )
    const recoveries = grid.measure(
      sizes,
      (nodes) => `${nodes} nodes, healed`,
      (nodes): RecoveryTimes => {
        const timesMs = Array.from({ length: seeds }, (_, at) => recoveryTimeMs(seed + at, nodes))
        return { nodes, timesMs }
      },
    )
    const largest = propagations.at(-1) as Propagation
    const { nodes } = largest
    return {
      title: 'How fast all nodes know of an admission',
      lead: `A node gossips its admissions at its next tick, every ${GOSSIP_INTERVAL_MS} ms, and others relay them immediately. Therefore the size of the cluster hardly matters. With relays on the tick, as in most gossip protocols, it would.`,
      facts: [
        {
          label: `until all of ${formatNumber(nodes)} nodes know, on average`,
          value: formatMs(mean(fullPropagationMs(largest))),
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
    }
  },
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
          points: points((propagation) => mean(fullPropagationMs(propagation))),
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
      "A frame that is not received is lost for a node with all its copies. If only a copy is lost, another one may arrive. A node that misses a frame detects this when the author's next one arrives, and then compares counts with the author. If it misses several frames in a row, this takes longer.",
    spec: lineChart({
      x: { title: 'time since the admission, ms', range: [0, 2.5 * GOSSIP_INTERVAL_MS] },
      y: { title: 'admissions that all nodes know', format: 'percent', range: [0, 1.02] },
      series: losses.map(({ name, propagation }) => {
        const count = propagation.delaysMs.length
        const known = fullPropagationMs(propagation).map((x, at) => ({ x, y: (at + 1) / count }))
        return { name, points: known }
      }),
    }),
  }
}

function recoveryFigure(recoveries: readonly RecoveryTimes[]): Figure {
  const points = (msOf: (recovery: RecoveryTimes) => number) =>
    recoveries.map((recovery) => ({ x: recovery.nodes, y: msOf(recovery) }))
  return {
    id: 'healing',
    title: 'After a split: time until all replicas are equal',
    caption:
      'A split into two halves lasts 8 s, and both halves admit checks of 20 keys. The time counts from the end of the split, without further load, until all nodes have equal counts. The resolution is 10 ms.',
    spec: byClusterSize(
      [
        { name: 'mean', points: points((recovery) => mean(measuredTimes(recovery))) },
        { name: 'worst', points: points(worstMs) },
      ],
      'time until replicas are equal, ms',
    ),
  }
}

function clusterSizeTable(propagations: readonly Propagation[]): Table {
  const title = 'Time until all nodes know'
  const caption = `Milliseconds. g = ${GOSSIP_INTERVAL_MS} ms is the gossip interval, with a jitter of a tenth and ticks every 10 ms; a hop takes δ = ${HOP_MS} ms on average; h = log2 N is the number of hops in a mesh of degree ${FANOUT}.`
  return tableOf({ title, caption }, propagations, {
    nodes: ({ nodes }) => nodes,
    mean: (propagation) => roundTo(mean(fullPropagationMs(propagation))),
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
    mean: ({ propagation }) => roundTo(mean(fullPropagationMs(propagation))),
    '99th percentile': ({ propagation }) => roundTo(p99(propagation)),
    worst: ({ propagation }) => roundTo(fullPropagationMs(propagation).at(-1) ?? 0),
    'never reached all nodes': ({ propagation }) =>
      propagation.delaysMs.length - fullPropagationMs(propagation).length,
    'by anti-entropy': ({ propagation: { delaysMs, repairedCount } }) =>
      formatPercent(repairedCount / Math.max(1, delaysMs.flat().length)),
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

const SPLIT_AT_MS = 1_000
const SPLIT_MS = 8_000
/** Keys that clients request on both sides during the split. */
const KEYS = 20
const POLL_INTERVAL_MS = 10
const WAIT_MS_MAX = 20_000

/**
 * Milliseconds from the end of a split into two halves until all replicas of all keys are equal,
 * without load. Undefined if they are not equal within 20 s.
 */
export function recoveryTimeMs(seed: number, nodes: number): number | undefined {
  const experiment = splitInHalves(seed, { nodes, onPartition: 'share' })
  const world = replay(experiment, experiment.safetyMs)
  world.recoverAll()
  let waitedMs = 0
  while (waitedMs < WAIT_MS_MAX && !hasConverged(world)) {
    waitedMs += POLL_INTERVAL_MS
    world.runFor(POLL_INTERVAL_MS)
  }
  return waitedMs < WAIT_MS_MAX ? waitedMs : undefined
}

const splitInHalves = hotKey((_, { nodes }) => {
  const sides = splitInTwo(Math.ceil(nodes / 2))(nodesOf({ nodes }))
  const safetyMs = SPLIT_AT_MS + SPLIT_MS
  return {
    safetyMs,
    faults: [{ atMs: SPLIT_AT_MS, type: 'split', sides }],
    workload: [{ ...steady(200, 0, safetyMs), keys: { name: 'key', count: KEYS } }],
  }
})
