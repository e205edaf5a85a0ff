import type { NodeDescription } from '../../../cluster/message.ts'
import { startOfIncarnation } from '../../../crdt/node-id.ts'
import type { Node } from '../../core/node/node.ts'
import type { HashSecrets } from '../../runtime/cluster/hash-secrets.ts'
import type { KeyringReloader } from '../../runtime/cluster/keyring/keyring-reloader.ts'
import { keyPlacementFingerprint } from '../../runtime/cluster/node-description.ts'

/**
 * A new cluster may change its hashes for this long, and its nodes remember the texts of keys meanwhile.
 * Shorter: a restore after a loss comes too late. Longer: more nodes end, and take their texts along.
 */
export const NEW_CLUSTER_MS = 3_600_000

const EXAMINE_INTERVAL_MS = 250

/** Hashes, and since when they are in use. */
export interface DatedHashes {
  readonly hashes: HashSecrets
  readonly sinceMs: number
}

/** A node that cannot change counts as older than all that can. */
const FIXED = -1
/** Restored counts come without texts, so nothing new may replace their hashes. */
const RESTORED = 0

/**
 * Chooses between the hashes that copies of one key give: see `line-ends.ts`. Those that are in use for the
 * longest time win, so a node follows its cluster, and a new cluster follows stored counts. The node starts
 * again with them.
 */
export class HashChoice {
  /** The hashes with which the node should start again. */
  next: DatedHashes | undefined
  readonly #core: Node
  readonly #keyring: Pick<KeyringReloader, 'findHashes'>
  /** The last search, which can take a tenth of a second. */
  #found: { keyPlacement: string | undefined; hashes: HashSecrets | undefined } | undefined
  #sinceMs: number
  #isFixed = false
  #nextExaminationMs = 0

  constructor(core: Node, keyring: Pick<KeyringReloader, 'findHashes'>, sinceMs: number) {
    this.#core = core
    this.#keyring = keyring
    this.#sinceMs = sinceMs
    const { peerMetadata } = core.replica
    peerMetadata.setHashesSince(sinceMs)
    peerMetadata.willAgreeWith = (peer) =>
      peer.keyPlacement !== peerMetadata.own?.keyPlacement &&
      (!this.#isFixed || peer.hashesSinceMs !== undefined) &&
      this.#hashesOf(peer) !== undefined
  }

  get sinceMs(): number {
    return this.#sinceMs
  }

  isNew(nowMs: number): boolean {
    return nowMs - this.#sinceMs < NEW_CLUSTER_MS
  }

  /** `isProven`: see `UnprovenKey`. Until then, even old stored counts yield to a running cluster. */
  tick(isProven: boolean, nowMs: number): void {
    if (this.#isFixed || nowMs < this.#nextExaminationMs) return
    this.#nextExaminationMs = nowMs + EXAMINE_INTERVAL_MS
    const { peerMetadata } = this.#core.replica
    this.#sinceMs = Math.min(this.#sinceMs, this.#oldestKnownMs())
    this.#isFixed = isProven && !this.isNew(nowMs)
    peerMetadata.setHashesSince(this.#isFixed ? undefined : this.#sinceMs)
    if (this.#isFixed || peerMetadata.incompatiblePeers().length === 0) return
    const own = peerMetadata.own as NodeDescription
    const oldest = [...peerMetadata.descriptions()].reduce(older, own)
    const isOnOwnSide = (one: NodeDescription) => one.keyPlacement === own.keyPlacement
    // Two sides that cannot change stay apart, and a joiner stays with the one that it has.
    if (isOnOwnSide(oldest) || this.#hasFixedPeer(isOnOwnSide)) return
    const hashes = this.#hashesOf(oldest)
    if (hashes !== undefined) this.next ??= { hashes, sinceMs: oldest.hashesSinceMs ?? RESTORED }
  }

  /** For a backup whose `cluster` has other hashes. The other members follow this node. */
  followBackup(cluster: string, nowMs: number): 'changing' | 'too late' | 'other key' {
    const hashes = this.#keyring.findHashes(
      ({ clusterFingerprint }) => Buffer.from(clusterFingerprint).toString('hex') === cluster,
    )
    if (hashes === undefined) return 'other key'
    if (!this.isNew(nowMs) || this.#hasFixedPeer(() => true)) return 'too late'
    this.next ??= { hashes, sinceMs: RESTORED }
    return 'changing'
  }

  /** Undefined if no copy of the key gives the placement of this peer. */
  #hashesOf({ keyPlacement }: NodeDescription): HashSecrets | undefined {
    if (this.#found?.keyPlacement !== keyPlacement) {
      const fits = ({ hashKey }: HashSecrets) => keyPlacementFingerprint(hashKey) === keyPlacement
      this.#found = { keyPlacement, hashes: this.#keyring.findHashes(fits) }
    }
    return this.#found?.hashes
  }

  #hasFixedPeer(isMeant: (description: NodeDescription) => boolean): boolean {
    const descriptions = this.#core.replica.peerMetadata.descriptions()
    return descriptions.some((one) => one.hashesSinceMs === undefined && isMeant(one))
  }

  /** The first start of a member, or of a process whose counts this node has. */
  #oldestKnownMs(): number {
    const { limiter, replica } = this.#core
    const members = replica.membership.records.map((one) => startOfIncarnation(one.incarnation))
    const writers = limiter.actors.scopes()
    if (writers.some(({ isRestored }) => isRestored)) return RESTORED
    const starts = writers.map(({ fromMs }) => fromMs).filter((fromMs) => fromMs > 0)
    return Math.min(...members, ...starts)
  }
}

function older(a: NodeDescription, b: NodeDescription): NodeDescription {
  const laterMs = (a.hashesSinceMs ?? FIXED) - (b.hashesSinceMs ?? FIXED)
  if (laterMs !== 0) return laterMs < 0 ? a : b
  return (a.keyPlacement ?? '') <= (b.keyPlacement ?? '') ? a : b
}
