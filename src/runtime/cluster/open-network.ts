import { randomBytes } from 'node:crypto'
import type { Logger } from 'pino'
import { REGION_DIAL_TIMEOUT_MS } from '../../../cluster/libp2p/resource-limits.ts'
import type { Libp2pTransport, Libp2pTransportOptions } from '../../../cluster/libp2p/transport.ts'
import type { NodeStart } from '../../../cluster/node-start.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { hasCode } from '../../base/data-file.ts'
import type { ClusterSettings } from '../../base/options/cluster-settings.ts'
import { ReservationIds } from '../checks/reservation-ids.ts'
import type { ClusterQueries } from './cluster-queries.ts'
import { deriveHashSecrets, type HashSecrets, isSameHashes } from './hash-secrets.ts'
import { JoinProblems } from './join-problems.ts'
import { type Keyring, primaryFirst } from './keyring/keyring.ts'
import { KeyringReloader } from './keyring/keyring-reloader.ts'
import { type HashesTest, withHashes } from './keyring/line-ends.ts'
import {
  randomKeyring,
  readSecretFile,
  readSecretText,
  type SecretFile,
} from './keyring/secret-file.ts'
import { createFaultLog } from './transport-fault-log.ts'

const CLUSTER_NAME = 'weir'

/** How a node reaches the other nodes. */
export interface Network {
  /** Undefined for a single node without a cluster. */
  readonly transport: Libp2pTransport | undefined
  /** Equal on all nodes, for the whole life of the cluster. */
  readonly hashSecrets: HashSecrets
  /**
   * Only without a secret file, when everybody can compute `hashSecrets`: what the log hashes keys with.
   * It lasts as long as the identity of the node.
   */
  readonly logSecret: Uint8Array | undefined
  readonly reservationIds: ReservationIds
  readonly joinProblems: JoinProblems
  /** Whether the secret file could not be read. The node has a random key then, which no other node shares. */
  readonly lacksKey: boolean
  /** Whether the node has stored files, and all are of another cluster key. */
  readonly hasForeignFiles: boolean
  /** It lasts as long as the identity of the node. */
  readonly start: NodeStart
  /** What `openAgain` uses, if the secret file gives it. At first, the same as `hashSecrets`. */
  nextHashes: HashSecrets
  /** Applies the keyring and its changes until the result is closed. Undefined without a cluster key. */
  followKeyring(
    queries: ClusterQueries,
    mayChangeCluster: () => boolean,
  ): KeyringReloader | undefined
  close(): Promise<void> | undefined
  /** After `close`: opens the same port with the same identity. */
  readonly openAgain: () => Promise<Network>
}

/** What peers know of a node. */
type Endpoint = Required<Pick<Libp2pTransportOptions, 'privateKey' | 'listen' | 'announce'>>

/** What a network takes over from the one that it replaces. */
interface FormerNetwork {
  readonly endpoint: Endpoint | undefined
  readonly start: NodeStart
  readonly hashes: HashSecrets
}

/**
 * Reads the secret, and opens the port for peers. No peer is dialled before the driver starts.
 * `stored` recognises the hashes of each stored file, and begins with the most important one.
 */
export async function openNetwork(
  options: ClusterSettings | false | undefined,
  log: Logger,
  mayLackKey = false,
  stored: readonly HashesTest[] = [],
  former?: FormerNetwork,
): Promise<Network> {
  const cluster = options || {}
  const { secret, secretFile } = cluster
  let lacksKey = false
  // The `KeyringReloader` reports the error.
  const startWithoutKey = (error: unknown): SecretFile => {
    if (!mayLackKey) throw error
    lacksKey = true
    return { format: 'keyring', keyring: randomKeyring() }
  }
  const ofText = secret === undefined ? undefined : await readSecretText(secret)
  const file =
    secretFile === undefined ? ofText : await readSecretFile(secretFile).catch(startWithoutKey)
  const isFormer: HashesTest[] = former ? [(hashes) => isSameHashes(hashes, former.hashes)] : []
  const known = file && findKeyring(file, [...isFormer, ...stored])
  const keyring = known ?? file?.keyring
  const start = former?.start ?? { isOver: false, hasStartedPeer: false }
  const joinProblems = new JoinProblems(log, cluster.seeds ?? [], keyring !== undefined)
  const { transport, endpoint } = options
    ? await openTransport(cluster, keyring, { log, joinProblems, start }, former?.endpoint)
    : {}
  // A cluster without a secret uses its name instead.
  const name = Buffer.from(cluster.name ?? CLUSTER_NAME)
  const reservationIds = new ReservationIds(keyring?.primary.bytes ?? name)
  const hashSecrets = keyring?.hashSecrets ?? deriveHashSecrets(name)
  const network: Network = {
    transport,
    hashSecrets,
    logSecret: keyring ? undefined : (endpoint?.privateKey.raw ?? randomBytes(32)),
    reservationIds,
    joinProblems,
    lacksKey,
    hasForeignFiles: stored.length > 0 && known === undefined,
    start,
    nextHashes: hashSecrets,
    followKeyring(queries, mayChangeCluster) {
      if (!file || !keyring || !transport) return
      const dependencies = { transport, reservationIds, queries, log, lacksKey, mayChangeCluster }
      return new KeyringReloader(dependencies, secretFile, file, keyring)
    },
    close: () => transport?.stop(),
    openAgain: () =>
      openNetwork(options, log, mayLackKey, stored, {
        endpoint,
        start,
        hashes: network.nextHashes,
      }),
  }
  return network
}

function findKeyring(file: SecretFile, tests: readonly HashesTest[]): Keyring | undefined {
  for (const test of tests) {
    const keyring = withHashes(file, test)
    if (keyring !== undefined) return keyring
  }
  return undefined
}

async function openTransport(
  cluster: ClusterSettings,
  keyring: Keyring | undefined,
  { log, joinProblems, start }: Pick<Network, 'joinProblems' | 'start'> & { readonly log: Logger },
  former: Endpoint | undefined,
): Promise<{ transport: Libp2pTransport; endpoint: Endpoint }> {
  // Loaded on demand: a single node, and all commands except `serve`, do not need libp2p.
  const { createLibp2pTransport } = await import('../../../cluster/libp2p/transport.ts')
  const { createIdentity } = await import('../../../cluster/libp2p/security/identity.ts')
  const { offsetPeerAddress, parsePeerAddress, parsePeerId } = await import(
    '../../../cluster/libp2p/discovery/peer-address.ts'
  )
  const { loadOrCreateIdentity } = await import('./identity-file.ts')
  const { allowPeers = [], identityFile } = cluster
  const [preSharedKey, ...acceptedKeys] =
    keyring === undefined ? [] : primaryFirst(keyring).map(({ bytes }) => bytes)
  const logFault = createFaultLog(log)
  const privateKey =
    former?.privateKey ??
    (await (identityFile === undefined ? createIdentity() : loadOrCreateIdentity(identityFile)))
  const open = async ({ listen, announce }: Omit<Endpoint, 'privateKey'>) => {
    const transport = await createLibp2pTransport({
      privateKey,
      ...(preSharedKey !== undefined && { preSharedKey, acceptedKeys, start }),
      listen,
      announce,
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
    // It shows which port the system has chosen, if there is only one.
    const [own] = listen.length > 1 ? [] : transport.localAddresses
    const withPort = (text: string) =>
      own === undefined ? text : text.replace(/(?<=[:/])0+$/, `${parsePeerAddress(own).port}`)
    return { transport, endpoint: { privateKey, listen: listen.map(withPort), announce } }
  }
  const { listen = ['127.0.0.1:0'], advertise = [], portOffsets = [0] } = cluster
  const choices = portOffsets.map((offset) => {
    const shift = (address: string) => offsetPeerAddress(address, offset)
    return { listen: listen.map(shift), announce: advertise.map(shift) }
  })
  let taken: unknown
  // A sibling may have taken the former port meanwhile.
  for (const addresses of former ? [former, ...choices] : choices) {
    try {
      return await open(addresses)
    } catch (error) {
      if (!hasCode(error, ['EADDRINUSE'])) throw error
      taken ??= error
    }
  }
  throw taken
}
