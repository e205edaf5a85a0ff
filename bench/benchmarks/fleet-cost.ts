import { REPLICATION_FACTOR, REPLICATION_SIZES } from '../../cluster/membership/cluster-mode.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { numberText } from '../results/row.ts'

/** What a node does in a second. */
export interface ResourceUsage {
  readonly bytesPerS: number
  /** Of one core; not known of a simulated node. */
  readonly cpuShare?: number
}

/**
 * Of one node, in the mean of all: with nothing to tell, and with so many keys in use that it owns.
 */
export interface FleetMeasurement {
  readonly nodes: number
  readonly quiet: ResourceUsage
  readonly busy: ResourceUsage
}

/** Bytes that the counts of one key may take in a frame. */
const ENTRY_BYTES = 32
/** A broadcast reaches each node so often: once from every neighbour in the mesh. */
const RELAYS = 3

/**
 * What a node may hear, and so in the mean send, of other nodes' counts in a second:
 *
 *     publishers · copies · keys · 32 B / g
 *
 * In a cluster of up to 8 nodes, each node receives the counts of all others through relays. In a
 * larger one, each node holds the keys of two others, and receives their counts directly.
 */
export function formulaBytesPerS(nodes: number, keys: number): number {
  const isScoped = nodes > REPLICATION_SIZES.partialAbove
  const publishers = isScoped ? REPLICATION_FACTOR - 1 : nodes - 1
  const copies = isScoped ? 1 : Math.min(RELAYS, nodes - 1)
  return (publishers * copies * keys * ENTRY_BYTES * 1_000) / GOSSIP_INTERVAL_MS
}

/** What having something to tell adds. */
export function countBytes({ quiet, busy }: FleetMeasurement): number {
  return busy.bytesPerS - quiet.bytesPerS
}

export function againstFormula(measured: FleetMeasurement, keys: number): number {
  return countBytes(measured) / formulaBytesPerS(measured.nodes, keys)
}

const HEAD = [
  'nodes',
  'kB/s idle',
  'kB/s more for counts',
  'formula, kB/s',
  'counts ÷ formula',
  '% of a core idle',
  '% of a core busy',
]

/** As Markdown. */
export function fleetTable(all: readonly FleetMeasurement[], keys: number): string[] {
  const rows = all.map((one) => [
    one.quiet.cpuShare === undefined ? `${one.nodes} (simulated)` : String(one.nodes),
    numberText(one.quiet.bytesPerS / 1_000),
    numberText(countBytes(one) / 1_000),
    numberText(formulaBytesPerS(one.nodes, keys) / 1_000),
    againstFormula(one, keys).toFixed(2),
    percentText(one.quiet),
    percentText(one.busy),
  ])
  return markdownTable(HEAD, rows, 0)
}

function percentText({ cpuShare }: ResourceUsage): string {
  return cpuShare === undefined ? '' : numberText(100 * cpuShare)
}
