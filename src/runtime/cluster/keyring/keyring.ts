import { createHash } from 'node:crypto'
import { RESERVATION_MS_MAX } from '../../../core/limiter/adjustments/settlement.ts'
import { type ReservationKey, signingKeyOf } from '../../checks/reservation-ids.ts'
import { deriveHashSecrets, type HashSecrets } from '../hash-secrets.ts'

/** A node tries each key on a connection that it accepts. */
export const KEYS_MAX = 8
/** A node tries each of them on a reservation id. */
export const RETIRED_KEYS_MAX = 32
const ID_LENGTH = 8

/** A key with which nodes join the cluster and sign reservation ids. */
export interface ClusterKey {
  /** Names the key in logs and commands. It does not reveal the key. */
  readonly id: string
  /** The content of a file of `weir keygen`, with its line ends. */
  readonly bytes: Uint8Array
}

/** What remains of a removed key while reservations that it has signed may be open. */
export interface RetiredKey extends ReservationKey {
  readonly id: string
}

/** What a secret file means. A file with a single key is a keyring with this key. */
export interface Keyring {
  /** They come from the first key of the cluster, and never change. */
  readonly hashSecrets: HashSecrets
  /** The cluster may have one of these instead: see `line-ends.ts`. */
  readonly otherHashes?: readonly HashSecrets[]
  /** A node accepts all of them. The oldest is first. */
  readonly keys: readonly ClusterKey[]
  /** The one of `keys` with which a node dials and signs. */
  readonly primary: ClusterKey
  readonly retired: readonly RetiredKey[]
}

/** The keyring of a cluster that has never changed its key. */
export function keyringOf(secret: Uint8Array): Keyring {
  const primary = clusterKeyOf(secret)
  return { hashSecrets: deriveHashSecrets(secret), keys: [primary], primary, retired: [] }
}

/** The id comes from the signing key, so a retired key keeps it. */
export function clusterKeyOf(bytes: Uint8Array): ClusterKey {
  return { id: idOf(signingKeyOf(bytes)), bytes }
}

/** Names a secret value, and is its checksum in a keyring file. */
export function idOf(value: Uint8Array): string {
  return createHash('sha256').update('weir key id').update(value).digest('hex').slice(0, ID_LENGTH)
}

/** The keys, beginning with the primary one. */
export function primaryFirst({ keys, primary }: Keyring): ClusterKey[] {
  return [primary, ...keys.filter(({ id }) => id !== primary.id)]
}

/** Removes keys other than the primary one. Their reservations can be settled until they expire. */
export function retireKeys(keyring: Keyring, keys: readonly ClusterKey[], nowMs: number): Keyring {
  const untilMs = nowMs + RESERVATION_MS_MAX
  const retired = keys.map(({ id, bytes }) => ({ id, signingKey: signingKeyOf(bytes), untilMs }))
  return {
    ...keyring,
    keys: keyring.keys.filter((key) => !keys.includes(key)),
    retired: [...keyring.retired, ...retired].slice(-RETIRED_KEYS_MAX),
  }
}
