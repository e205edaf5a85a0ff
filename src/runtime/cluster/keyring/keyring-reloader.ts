import type { Logger } from 'pino'
import type { Libp2pTransport } from '../../../../cluster/libp2p/transport.ts'
import { FileWatcher } from '../../../base/file-watcher.ts'
import { lastingKeyOf, type ReservationIds, signingKeyOf } from '../../checks/reservation-ids.ts'
import type { KeyringStatus } from '../../node-api.ts'
import type { ClusterQueries } from '../cluster-queries.ts'
import { type HashSecrets, isSameHashes } from '../hash-secrets.ts'
import { KeyProofs } from './key-proofs.ts'
import { type ClusterKey, type Keyring, primaryFirst } from './keyring.ts'
import { formatKeyring } from './keyring-format.ts'
import { type HashesTest, idsOfCopies, withHashes } from './line-ends.ts'
import { readSecretFile, type SecretFile } from './secret-file.ts'

export interface KeyringReloaderDependencies {
  /** It has the keys of the first keyring already. */
  readonly transport: Libp2pTransport
  readonly reservationIds: ReservationIds
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly log: Logger
  /** Whether the node has no key of its file, because it could not read the file at its start. */
  readonly lacksKey?: boolean
  /** Whether the node starts again for the secret of another cluster. Default: it refuses such a file. */
  readonly mayChangeCluster?: () => boolean
}

/**
 * Applies the secret file to a running node, when the file changes and when `reload` is called. If the
 * new file cannot be used, the error is logged and the previous keys stay.
 */
export class KeyringReloader {
  /** Whether the file has the secret of another cluster, with which the node should start again. */
  needsRestart = false
  readonly #dependencies: KeyringReloaderDependencies
  readonly #path: string | undefined
  readonly #watcher: FileWatcher | undefined
  readonly #proofs: KeyProofs
  /** The oldest key at the start. Its line ends may differ from those in the file. */
  readonly #firstKey: Uint8Array
  #keyring: Keyring
  /** The last file that was applied. */
  #file: SecretFile
  #refused: string | undefined
  #reloading: Promise<void> = Promise.resolve()
  #isClosed = false

  /** `keyring`: that of `file`, with the hashes that the node uses. Without `path`, it never changes. */
  constructor(
    dependencies: KeyringReloaderDependencies,
    path: string | undefined,
    file: SecretFile,
    keyring: Keyring,
  ) {
    this.#dependencies = dependencies
    this.#path = path
    this.#file = file
    this.#firstKey = (keyring.keys[0] ?? keyring.primary).bytes
    this.#keyring = keyring
    this.#proofs = new KeyProofs({ ...dependencies, keys: () => this.#keyring.keys })
    this.#applyToReservations()
    if (path === undefined) return
    // It also reads the first version: the file may have changed while the node was opening its port.
    this.#watcher = new FileWatcher(path, { onChange: () => void this.reload() })
  }

  get status(): KeyringStatus {
    const keys = primaryFirst(this.#keyring).map(({ id }) => id)
    return this.#refused === undefined ? { keys } : { keys, refused: this.#refused }
  }

  /** The hashes that the cluster key gives with other line ends, if they pass the test. */
  findHashes(isWanted: HashesTest): HashSecrets | undefined {
    return withHashes(this.#file, isWanted)?.hashSecrets
  }

  /** Never rejects. Concurrent calls run one after the other. */
  reload(): Promise<void> {
    const path = this.#path
    if (path === undefined) return this.#reloading
    this.#reloading = this.#reloading.then(async () => {
      try {
        const file = await readSecretFile(path)
        if (!this.#isClosed) this.#apply(file, path)
      } catch (error) {
        if (!this.#isClosed) this.#refuse(error as Error)
      }
    })
    return this.#reloading
  }

  close(): void {
    this.#isClosed = true
    this.#watcher?.close()
    this.#proofs.stop()
  }

  #apply(file: SecretFile, path: string): void {
    const { transport, log } = this.#dependencies
    const keyring = withHashes(file, (hashes) => isSameHashes(hashes, this.#keyring.hashSecrets))
    this.needsRestart = keyring === undefined && this.#dependencies.mayChangeCluster?.() === true
    if (this.needsRestart) return
    if (keyring === undefined) throw new Error(otherClusterMessage(path, file, this.#keyring))
    this.#file = file
    this.#refused = undefined
    if (formatKeyring(keyring) === formatKeyring(this.#keyring)) return
    transport.replaceKeys(primaryFirst(keyring).map(({ bytes }) => bytes))
    this.#keyring = keyring
    this.#applyToReservations()
    const [primary, ...accepted] = this.status.keys
    log.info({ event: 'keyring_changed', primary, accepted })
    void this.#proofs.examinePeers()
  }

  #applyToReservations(): void {
    const { keys, primary, retired } = this.#keyring
    const accepted = keys.filter((key) => key !== primary).map(({ bytes }) => lastingKeyOf(bytes))
    const idsOfFirst = retired.length > 0 ? idsOfCopies(this.#firstKey) : undefined
    const signed = retired.map((key) =>
      idsOfFirst?.has(key.id) ? { ...key, signingKey: signingKeyOf(this.#firstKey) } : key,
    )
    this.#dependencies.reservationIds.replaceKeys(primary.bytes, [...accepted, ...signed])
  }

  #refuse(error: Error): void {
    this.#refused = error.message
    const { log, lacksKey } = this.#dependencies
    const outcome = lacksKey
      ? 'the node has no cluster key, and limits by itself'
      : 'the previous keys stay in use'
    log.error(
      { event: 'keyring_refused', path: this.#path, err: error },
      `${outcome}: ${error.message}`,
    )
  }
}

function otherClusterMessage(
  path: string,
  { format, keyring }: SecretFile,
  former: Keyring,
): string {
  const textOf = ({ bytes }: ClusterKey) => Buffer.from(bytes).toString().replace(/\s/g, '')
  const { primary } = keyring
  if (former.keys.some((key) => key.id !== primary.id && textOf(key) === textOf(primary)))
    return `${path} has the cluster key, but not the hashes of the cluster: run "weir keyring add" on an exact copy of the file with which the cluster has begun, also in its line ends`
  const fix =
    format === 'pem'
      ? 'make a keyring of the previous private key with "weir keyring add OLD --out secret.key", and use that as the secret file'
      : 'restore the previous file, and change its key with "weir keyring add", "use" and "remove"'
  return `${path} has the secret of another cluster. A node that starts with it cannot join, and has none of the counts: ${fix}`
}
