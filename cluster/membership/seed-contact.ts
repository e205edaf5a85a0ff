import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from './membership.ts'

export interface SeedContactOptions {
  /** Whether there are other nodes to join. If not, the node is active from the start. */
  readonly joinsCluster: boolean
  /** See `Transport.countUnreachedSeeds`. Default: one. */
  readonly countUnreachedSeeds?: ((isMember: (peer: NodeId) => boolean) => number) | undefined
  /** Whether the member with this name is a worker of the same host. Default: none is. */
  readonly isSibling?: ((name: string) => boolean) | undefined
}

/**
 * Whether a node with seeds has found its cluster. Until then it knows no member that it could miss,
 * but other nodes may admit the same limits. Any member ends this for good, because members tell
 * each other about all others. Workers of one host do not count: they find each other without a network.
 */
export class SeedContact {
  /** Whether `unreached` has been 0. It rises again while a further node starts behind a seed. */
  wasComplete: boolean
  readonly startMs: number
  readonly #membership: Membership
  readonly #options: SeedContactOptions
  #isSearching: boolean
  #unreached: number
  #members = 1

  constructor(membership: Membership, options: SeedContactOptions, nowMs: number) {
    this.#membership = membership
    this.#options = options
    this.startMs = nowMs
    this.#isSearching = options.joinsCluster
    this.#unreached = options.joinsCluster ? 1 : 0
    this.wasComplete = !options.joinsCluster
  }

  /** The number of seeds behind which unknown nodes may run. 0: the membership is complete. */
  get unreached(): number {
    // The first member can arrive between two ticks.
    if (this.#isSearching && this.#membership.records.length !== this.#members) this.tick()
    return this.#unreached
  }

  /** Whether a seed has an address at which no member has answered. */
  get mayHideNodes(): boolean {
    const isMember = (peer: NodeId) => this.#membership.record(peer) !== undefined
    return (this.#options.countUnreachedSeeds?.(isMember) ?? this.unreached) > 0
  }

  tick(): void {
    if (!this.#isSearching) return
    const { countUnreachedSeeds = () => 1, isSibling } = this.#options
    const { self, records } = this.#membership
    this.#members = records.length
    this.#isSearching = records.every(({ id, name }) => id === self.id || isSibling?.(name))
    const isMember = (peer: NodeId) => this.#membership.record(peer) !== undefined
    this.#unreached = this.#isSearching ? countUnreachedSeeds(isMember) : 0
    this.wasComplete ||= this.#unreached === 0
  }
}
