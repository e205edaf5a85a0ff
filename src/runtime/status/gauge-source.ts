import type { NodeId } from '../../../crdt/node-id.ts'
import type { Node } from '../../core/node/node.ts'
import type { GaugeSource } from '../../telemetry/metrics/gauges.ts'
import { clusterStatus, countPeersByState } from './cluster-status.ts'
import { clockOffsetsMs, partitionWeight } from './node-status.ts'
import { usedRatios } from './used-ratios.ts'

/** The gauges of a node. */
export function createGaugeSource(
  { replica, limiter, allotments }: Node,
  nowMs: () => number,
  clockErrorMs: () => number,
): GaugeSource {
  const { membership } = replica
  return {
    keyCount: () => [...limiter.rules].reduce((keys, { store }) => keys + store.table.keyCount, 0),
    usedRatios: () => usedRatios(limiter, nowMs()),
    peersByState: () => countPeersByState(membership),
    partitionWeight: (weights) => partitionWeight(replica, weights, nowMs()),
    clockOffsetsMs: () => clockOffsetsMs(replica),
    clockErrorMs,
    members: () =>
      clusterStatus(replica, nowMs()).members.filter(({ id }) =>
        membership.placement.has(id as NodeId),
      ),
    allotments: () => ({ held: allotments.heldCount, keys: allotments.ledger.keyCount }),
    isRemote: replica.regions.own === undefined ? undefined : remoteNameMatcher(replica),
  }
}

/** Runs for every check, so it reads the members only when the ring or a description has changed. */
function remoteNameMatcher({ membership, peerMetadata, regions }: Node['replica']) {
  let placement: unknown
  let revision = -1
  let names = new Set<string | undefined>()
  return (name: string): boolean => {
    if (placement !== membership.placement || revision !== peerMetadata.revision) {
      placement = membership.placement
      revision = peerMetadata.revision
      const remote = membership.placement.members.filter((id) => regions.isRemote(id))
      names = new Set(remote.map((id) => membership.record(id)?.name))
    }
    return names.has(name)
  }
}
