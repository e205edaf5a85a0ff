import type { Logger } from 'pino'
import { REGION_DIAL_TIMEOUT_MS } from '../../../cluster/libp2p/resource-limits.ts'
import type { Libp2pTransport } from '../../../cluster/libp2p/transport.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import type { ClusterOptions } from '../../base/options/cluster-options.ts'
import { ReservationIds } from '../checks/reservation-ids.ts'
import type { ClusterQueries } from './cluster-queries.ts'
import { deriveHashSecrets, type HashSecrets } from './hash-secrets.ts'
import { JoinProblems } from './join-problems.ts'
import { type Keyring, primaryFirst } from './keyring/keyring.ts'
import { KeyringReloader } from './keyring/keyring-reloader.ts'
import { readFirstKeyring } from './keyring/secret-file.ts'
import { createFaultLog } from './transport-fault-log.ts'

const CLUSTER_NAME = 'weir'

/** How a node reaches the other nodes. */
export interface Network {
  /** Undefined for a single node without a cluster. */
  readonly transport: Libp2pTransport | undefined
  /** Equal on all nodes, for the whole life of the cluster. */
  readonly hashSecrets: HashSecrets
  readonly reservationIds: ReservationIds
  readonly joinProblems: JoinProblems
  /** Applies the keyring and its changes until the result is closed. Undefined without a secret file. */
  followKeyring(queries: ClusterQueries): KeyringReloader | undefined
  close(): Promise<void> | undefined
}

/** Reads the secret, and opens the port for peers. No peer is dialled before the driver starts. */
export async function openNetwork(
  options: ClusterOptions | false | undefined,
  log: Logger,
): Promise<Network> {
  const cluster = options || {}
  const { secretFile } = cluster
  const keyring = secretFile === undefined ? undefined : await readFirstKeyring(secretFile, log)
  const joinProblems = new JoinProblems(log, cluster.seeds ?? [], keyring !== undefined)
  const transport = options
    ? await openTransport(cluster, keyring, { log, joinProblems })
    : undefined
  // A cluster without a secret uses its name instead.
  const name = Buffer.from(cluster.name ?? CLUSTER_NAME)
  const reservationIds = new ReservationIds(keyring?.primary.bytes ?? name)
  return {
    transport,
    hashSecrets: keyring?.hashSecrets ?? deriveHashSecrets(name),
    reservationIds,
    joinProblems,
    followKeyring(queries) {
      if (secretFile === undefined || keyring === undefined || transport === undefined) return
      return new KeyringReloader({ transport, reservationIds, queries, log }, secretFile, keyring)
    },
    close: () => transport?.stop(),
  }
}

async function openTransport(
  cluster: ClusterOptions,
  keyring: Keyring | undefined,
  { log, joinProblems }: { readonly log: Logger; readonly joinProblems: JoinProblems },
): Promise<Libp2pTransport> {
  // Loaded on demand: a single node, and all commands except `serve`, do not need libp2p.
  const { createLibp2pTransport } = await import('../../../cluster/libp2p/transport.ts')
  const { parsePeerId } = await import('../../../cluster/libp2p/discovery/peer-address.ts')
  const { loadOrCreateIdentity } = await import('./identity-file.ts')
  const { allowPeers = [], identityFile } = cluster
  const [preSharedKey, ...acceptedKeys] =
    keyring === undefined ? [] : primaryFirst(keyring).map(({ bytes }) => bytes)
  const logFault = createFaultLog(log)
  return createLibp2pTransport({
    ...(identityFile !== undefined && { privateKey: await loadOrCreateIdentity(identityFile) }),
    ...(preSharedKey !== undefined && { preSharedKey, acceptedKeys }),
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
