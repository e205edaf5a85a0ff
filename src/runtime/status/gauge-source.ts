import type { NodeId } from '../../../crdt/node-id.ts'
import type { GaugeSource } from '../../telemetry/metrics/gauges.ts'
import type { Driver } from '../driver.ts'
import { clusterStatus, countPeersByState } from './cluster-status.ts'
import { clockOffsetsMs, partitionWeight } from './node-status.ts'
import { usedRatios } from './used-ratios.ts'

/** The gauges of a node. */
export function createGaugeSource(driver: Driver): GaugeSource {
  const { replica, limiter, allotments } = driver.core
  const nowMs = () => driver.timeMs()
  const { membership } = replica
  return {
    keyCount: () => [...limiter.rules].reduce((keys, { store }) => keys + store.table.keyCount, 0),
    usedRatios: () => usedRatios(limiter, nowMs()),
    peersByState: () => countPeersByState(membership),
    partitionWeight: () => partitionWeight(replica, nowMs()),
    hasLostCopies: () => replica.lostCopies.members.length > 0,
    isRefused: () => replica.refusals.isReported,
    clockOffsetsMs: () => clockOffsetsMs(replica),
    clockErrorMs: () => driver.clockErrorMs,
    members: () =>
      clusterStatus(replica, nowMs()).members.filter(({ id }) =>
        membership.placement.has(id as NodeId),
      ),
    allotments: () => ({ held: allotments.heldCount, keys: allotments.ledger.keyCount }),
  }
}
