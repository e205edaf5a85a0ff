import type { NodeId } from '../../crdt/node-id.ts'
import { n1 } from '../support/core/nodes.ts'
import {
  settledCluster,
  type VirtualCluster,
  type VirtualClusterOptions,
} from '../support/core/virtual-cluster.ts'

/** A cluster whose nodes are all in one ring, and a key that `n1` owns. */
export function clusterWithKey(options: VirtualClusterOptions = {}) {
  const cluster = settledCluster(options)
  return { cluster, key: cluster.keyOwnedBy(n1) }
}

/** The owner of a key of the rule `demo` and its successors, by the ring of the node `at`. */
export function preferenceListOf(cluster: VirtualCluster, key: string, at = n1): NodeId[] {
  const { limiter, replica } = cluster.node(at)
  const hashHi = limiter.rule('demo')?.hash(key).hi ?? 0
  return replica.membership.placement.preferenceList(hashHi, cluster.ids.length)
}
