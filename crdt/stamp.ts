import { compareTimestamps, type HybridTimestamp } from './hybrid-logical-clock.ts'
import { compareNodeIds, type NodeId } from './node-id.ts'

/** Identifies one write: a node's clock never repeats a timestamp. */
export interface Stamp {
  readonly timestamp: HybridTimestamp
  readonly node: NodeId
}

/** The later write of a key wins. Writes are ordered by timestamp and then by node, alike on every node. */
export function compareStamps(a: Stamp, b: Stamp): number {
  return compareTimestamps(a.timestamp, b.timestamp) || compareNodeIds(a.node, b.node)
}
