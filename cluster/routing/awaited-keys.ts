import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { KeyFetch } from '../hand-over/key-fetch.ts'
import type { Membership } from '../membership/membership.ts'
import { AWAITED_KEY_MS, FORWARDS_PENDING_MAX } from '../resource-limits.ts'
import type { Placement } from '../ring/placement.ts'
import type { ReplicaSets } from '../ring/replica-sets.ts'
import type { InFlightCheck } from './in-flight-check.ts'

interface AwaitedKeysDependencies {
  readonly membership: Membership
  readonly replicaSets: ReplicaSets
  readonly keyFetch: KeyFetch
}

interface Waiting {
  readonly checks: InFlightCheck[]
  /** The former owner comes first. */
  readonly sources: readonly NodeId[]
  readonly untilMs: number
}

/**
 * If all replicas of a key leave together, its new owner has no counts until their hand-over. So the
 * first check of such a key waits while the owner fetches them from the former one.
 */
export class AwaitedKeys {
  readonly #dependencies: AwaitedKeysDependencies
  /** By the position of their key. */
  readonly #waiting = new Map<number, Waiting>()
  readonly #fetched = new Set<number>()
  /** The ring with the peers that are still leaving. Undefined if they are too few to have all copies. */
  #former: Placement | undefined
  #present: Placement | undefined
  #peers: readonly NodeId[] = []

  constructor(dependencies: AwaitedKeysDependencies) {
    this.#dependencies = dependencies
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** Whether this node owns the key, and has to fetch it first. */
  lacksOwn(hashHi: number): boolean {
    const { placement, self } = this.#dependencies.membership
    return this.#sourcesOf(hashHi) !== undefined && placement.owner(hashHi) === self.id
  }

  /** Returns false if the check need not wait. All former replicas are asked, in case the owner is late. */
  hold(check: InFlightCheck, nowMs: number): boolean {
    const sources = check.inRegion === undefined ? this.#sourcesOf(check.hashHi) : undefined
    if (sources === undefined) return false
    const waiting = this.#waiting.get(check.hashHi)
    if (waiting !== undefined) waiting.checks.push(check)
    else {
      this.#waiting.set(check.hashHi, { checks: [check], sources, untilMs: nowMs + AWAITED_KEY_MS })
      for (const peer of sources) this.#dependencies.keyFetch.request(peer, check)
    }
    return true
  }

  /** A peer has sent the counts of a key. Returns the checks that need not wait any longer. */
  onFetched(from: NodeId, { hashHi }: KeyRef): readonly InFlightCheck[] {
    return this.#waiting.get(hashHi)?.sources[0] === from ? this.#release(hashHi) : []
  }

  /** Returns the checks that have waited for as long as they may. */
  takeOverdue(nowMs: number): readonly InFlightCheck[] {
    const overdue = [...this.#waiting].filter(([, { untilMs }]) => nowMs >= untilMs)
    return overdue.flatMap(([hashHi]) => this.#release(hashHi))
  }

  #release(hashHi: number): readonly InFlightCheck[] {
    const checks = this.#waiting.get(hashHi)?.checks ?? []
    this.#waiting.delete(hashHi)
    this.#fetched.add(hashHi)
    return checks
  }

  /** The former replicas of a key, if all of them are leaving and it is not fetched yet. */
  #sourcesOf(hashHi: number): readonly NodeId[] | undefined {
    const former = this.#formerRing()
    if (former === undefined || this.#fetched.has(hashHi)) return undefined
    if (this.#waiting.size >= FORWARDS_PENDING_MAX) return undefined
    const { membership, replicaSets } = this.#dependencies
    const replicas = former.preferenceList(hashHi, replicaSets.replicationFactor)
    return replicas.some((id) => membership.placement.has(id)) ? undefined : replicas
  }

  #formerRing(): Placement | undefined {
    const { membership, replicaSets } = this.#dependencies
    const { placement } = membership
    const peers = membership.linkedPeers()
    if (placement === this.#present && peers === this.#peers) return this.#former
    this.#present = placement
    this.#peers = peers
    const leaving = peers.filter((id) => membership.record(id)?.state === 'left')
    const mayLack =
      replicaSets.wasPartialSince(0) && leaving.length >= replicaSets.replicationFactor
    this.#former = mayLack ? placement.withMembers([...placement.members, ...leaving]) : undefined
    if (!mayLack) this.#fetched.clear()
    return this.#former
  }
}
