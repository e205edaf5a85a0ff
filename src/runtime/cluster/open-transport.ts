import type { Logger } from 'pino'
import { REGION_DIAL_TIMEOUT_MS } from '../../../cluster/libp2p/resource-limits.ts'
import type { Libp2pTransport } from '../../../cluster/libp2p/transport.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import type { ClusterOptions } from '../../base/options/cluster-options.ts'
import { CLUSTER_NAME } from './cluster-secret.ts'
import type { JoinProblems } from './join-problems.ts'
import { createFaultLog } from './transport-fault-log.ts'

export async function openTransport(
  cluster: ClusterOptions,
  secret: Uint8Array | undefined,
  { log, joinProblems }: { readonly log: Logger; readonly joinProblems: JoinProblems },
): Promise<Libp2pTransport> {
  // Loaded on demand: a single node, and all commands except `serve`, do not need libp2p.
  const { createLibp2pTransport } = await import('../../../cluster/libp2p/transport.ts')
  const { parsePeerId } = await import('../../../cluster/libp2p/discovery/peer-address.ts')
  const { allowPeers = [] } = cluster
  const logFault = createFaultLog(log)
  return createLibp2pTransport({
    ...(cluster.identityFile !== undefined && { identityFile: cluster.identityFile }),
    ...(secret !== undefined && { preSharedKey: secret }),
    listen: cluster.listen ?? ['127.0.0.1:0'],
    announce: cluster.advertise ?? [],
    topic: `/${cluster.name ?? CLUSTER_NAME}/rl/1/delta`,
    fanout: cluster.fanout ?? FANOUT,
    gossipIntervalMs: cluster.gossipIntervalMs ?? GOSSIP_INTERVAL_MS,
    seeds: cluster.seeds ?? [],
    ...(cluster.region !== undefined && { dialTimeoutMs: REGION_DIAL_TIMEOUT_MS }),
    ...(allowPeers.length > 0 && { allow: allowPeers.map(parsePeerId) }),
    onFault(fault) {
      logFault(fault)
      joinProblems.onFault(fault)
    },
  })
}
