import type { Point } from '../../charts/axis.ts'
import { formatMs, formatNumber } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, type Table, tableOf } from '../../charts/report.ts'
import { GridRunner, type Study } from '../study.ts'
import { measureReplicationTraffic, type ReplicationTraffic } from './replication-traffic.ts'
import { measureScale, SCALE_LIMIT, type ScaleResult } from './scale-run.ts'

/** Checks per node and second. */
const CHECKS_PER_NODE_PER_S = 10_000
const KEYS = 1_000
/**
 * Shorter than the time in which a token refills. A check sent just before that and decided just
 * after it does not count as an error.
 */
const LOAD_MS = 900

/** The accuracy that is commonly expected without a measurement, by number of nodes. */
const EXPECTED_ACCURACY: ReadonlyMap<number, number> = new Map([
  [1, 1],
  [10, 0.99],
  [100, 0.95],
  [1_000, 0.9],
])

/** Sizes around the one above which only some nodes hold each key, and larger ones. */
const REPLICATION_CLUSTER_SIZES = [4, 8, 9, 32, 100]
const KEYS_PER_NODE = 100
const DEFAULT_NODES_MAX = 1_000

/** Measures accuracy and costs of larger and larger clusters. */
export const scaleStudy: Study = {
  name: 'scale',
  summary: 'accuracy and costs of 1 to 1,000 nodes with 10,000 checks per second each',
  nodesMin: 1,
  defaultNodesMax: DEFAULT_NODES_MAX,
  supportedOptions: [],
  run({ seed, nodes: nodesMax = DEFAULT_NODES_MAX }, progress) {
    const smaller = [...EXPECTED_ACCURACY.keys()].filter((nodes) => nodes < nodesMax)
    const sizes = [...smaller, nodesMax]
    const replicationSizes = REPLICATION_CLUSTER_SIZES.filter((nodes) => nodes <= nodesMax)
    const grid = new GridRunner(sizes.length + replicationSizes.length, progress)
    const load = { keys: KEYS, checksPerNodePerS: CHECKS_PER_NODE_PER_S, loadMs: LOAD_MS }
    const results = grid.measure(
      sizes,
      (nodes) => `${nodes} nodes`,
      (nodes) => measureScale({ seed, nodes, ...load }),
    )
    const traffic = grid.measure(
      replicationSizes,
      (nodes) => `${nodes} nodes: replicating their keys`,
      (nodes) => measureReplicationTraffic({ seed, nodes, keysPerNode: KEYS_PER_NODE }),
    )
    const largest = results.at(-1) as ScaleResult
    const { burst, rate } = SCALE_LIMIT
    return {
      title: 'Accuracy of a cluster, by its size',
      lead: `${formatNumber(KEYS)} keys are limited to ${rate.count} tokens a minute with a burst of ${burst} for the whole cluster, and clients send ${formatNumber(CHECKS_PER_NODE_PER_S)} checks per second to every node. Each key has one owner at any size. Up to 8 nodes every node holds every key. In larger clusters three nodes hold each key, and heartbeats grow with the size. So does the time until replicas know of an admission, which the study convergence measures.`,
      facts: [
        {
          label: `accuracy of ${formatNumber(largest.nodes)} nodes without faults`,
          value: formatAccuracy(largest.healthy.share),
        },
        { label: 'with the death of a node', value: formatAccuracy(largest.withNodeFailure.share) },
        {
          label: 'median and 99th percentile of an answer',
          value: `${formatMs(largest.p50Ms)}, ${formatMs(largest.p99Ms)}`,
        },
        { label: 'sent by each node', value: `${formatKibibytes(largest.bytesPerNodePerS)} KiB/s` },
      ],
      figures: [accuracyFigure(results), ...(traffic.length > 0 ? [trafficFigure(traffic)] : [])],
      tables: [sizesTable(results), ...(traffic.length > 0 ? [replicationTable(traffic)] : [])],
    }
  },
}

const NODES_AXIS = { title: 'nodes', scale: 'log' } as const

function accuracyFigure(results: readonly ScaleResult[]): Figure {
  const points = (share: (result: ScaleResult) => number): Point[] =>
    results.map((result) => ({ x: result.nodes, y: share(result) }))
  return {
    id: 'accuracy',
    title: 'Accuracy by the number of nodes',
    caption:
      '1 - |admitted - ideal| / ideal, over all keys. The lowest line is the common expectation of a cluster that only gossips.',
    spec: lineChart({
      x: NODES_AXIS,
      y: { title: 'accuracy', format: 'percent', range: [0.85, 1.01] },
      series: [
        { name: 'without faults', points: points(({ healthy }) => healthy.share) },
        {
          name: 'with the death of a node',
          points: points(({ withNodeFailure }) => withNodeFailure.share),
        },
        {
          name: 'expected of gossip alone',
          formula: [...EXPECTED_ACCURACY].map(([x, y]) => ({ x, y })),
        },
      ],
    }),
  }
}

function trafficFigure(traffic: readonly ReplicationTraffic[]): Figure {
  const points = (bytes: (one: ReplicationTraffic) => number): Point[] =>
    traffic.map((one) => ({ x: one.nodes, y: bytes(one) / 1_024 }))
  return {
    id: 'telling',
    title: 'Traffic of each node for its own keys',
    caption: `Every node owns ${KEYS_PER_NODE} active keys, and no checks are forwarded. Above 8 nodes three nodes hold each key, so the traffic for counts does not grow with the cluster. Instead, each replica waits longer for its turn.`,
    spec: lineChart({
      x: NODES_AXIS,
      y: { title: 'KiB sent per node and second', scale: 'log' },
      series: [
        { name: 'counts', points: points(({ countBytesPerS }) => countBytesPerS) },
        { name: 'heartbeats', points: points(({ idleBytesPerS }) => idleBytesPerS) },
      ],
    }),
  }
}

function sizesTable(results: readonly ScaleResult[]): Table {
  const title = 'Sizes'
  const caption = `${formatNumber(LOAD_MS / 1_000)} s of load; a node is killed halfway. Ideal is one exact bucket per key with the same checks.`
  return tableOf({ title, caption }, results, {
    nodes: ({ nodes }) => nodes,
    'checks/s offered': ({ offeredPerS }) => offeredPerS,
    expected: ({ nodes }) => {
      const expected = EXPECTED_ACCURACY.get(nodes)
      return expected === undefined ? '' : formatAccuracy(expected)
    },
    accuracy: ({ healthy }) => formatAccuracy(healthy.share),
    'with the death of a node': ({ withNodeFailure }) => formatAccuracy(withNodeFailure.share),
    admitted: ({ withNodeFailure }) => withNodeFailure.admitted,
    ideal: ({ withNodeFailure }) => withNodeFailure.ideal,
    'highest overshoot, tokens': ({ withNodeFailure }) => withNodeFailure.overshoot.toFixed(1),
    'p50 ms': ({ p50Ms }) => p50Ms,
    'p99 ms': ({ p99Ms }) => p99Ms,
    'KiB/s sent per node': ({ bytesPerNodePerS }) => formatKibibytes(bytesPerNodePerS),
    'messages/s per node': ({ messagesPerNodePerS }) => Math.round(messagesPerNodePerS),
    'ready after ms': ({ bootMs }) => bootMs,
    events: ({ events }) => events,
  })
}

function replicationTable(traffic: readonly ReplicationTraffic[]): Table {
  const title = 'Replication'
  const caption = `KiB/s that one node sends for ${KEYS_PER_NODE} keys that it owns, relays included, and without load.`
  return tableOf({ title, caption }, traffic, {
    nodes: ({ nodes }) => nodes,
    'nodes that hold a key': ({ replicas }) => replicas,
    'KiB/s for counts': ({ countBytesPerS }) => formatKibibytes(countBytesPerS),
    'KiB/s for heartbeats': ({ idleBytesPerS }) => formatKibibytes(idleBytesPerS),
  })
}

function formatAccuracy(share: number): string {
  return `${(share * 100).toFixed(2)}%`
}

function formatKibibytes(bytes: number): string {
  return formatNumber(bytes / 1_024)
}
