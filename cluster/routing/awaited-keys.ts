import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { HandOverDependencies } from '../anti-entropy/hand-over.ts'
import { AWAITED_KEY_MS, FORWARDS_PENDING_MAX } from '../resource-limits.ts'
import type { Placement } from '../ring/placement.ts'
import { type InFlightCheck, isAwaited } from './in-flight-check.ts'

interface Waiting {
  readonly checks: InFlightCheck[]
  readonly untilMs: number
}

/**
 * If all replicas of a key leave together, its new owner has no counts until their hand-over. So the
 * first check of such a key waits while the owner fetches them from the former one.
 */
export class AwaitedKeys {
  readonly #dependencies: HandOverDependencies
  /** By the position of their key. */
  readonly #waiting = new Map<number, Waiting>()
  readonly #fetched = new Set<number>()
  /** The ring with the peers that are still leaving. Undefined if they are too few to have all copies. */
  #former: Placement | undefined
  #present: Placement | undefined
  #peers: readonly NodeId[] = []

  constructor(dependencies: HandOverDependencies) {
    this.#dependencies = dependencies
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** The peer from which this node has to fetch a key before it decides it as its owner. */
  formerOwner(hashHi: number): NodeId | undefined {
    const former = this.#formerRing()
    if (former === undefined || this.#fetched.has(hashHi)) return undefined
    if (this.#waiting.size >= FORWARDS_PENDING_MAX) return undefined
    const { membership, replicaSets, antiEntropy } = this.#dependencies
    if (membership.placement.owner(hashHi) !== membership.self.id) return undefined
    const replicas = former.preferenceList(hashHi, replicaSets.replicationFactor)
    const isHere = replicas.some((id) => id === membership.self.id || antiEntropy.hasHandedOver(id))
    return isHere ? undefined : replicas[0]
  }

  hold(check: InFlightCheck, formerOwner: NodeId, nowMs: number): void {
    const waiting = this.#waiting.get(check.hashHi)
    if (waiting !== undefined) {
      waiting.checks.push(check)
      return
    }
    this.#waiting.set(check.hashHi, { checks: [check], untilMs: nowMs + AWAITED_KEY_MS })
    this.#dependencies.antiEntropy.requestKey(formerOwner, check)
  }

  /** Returns the checks that have waited for the counts of this key. */
  onFetched({ hashHi }: Pick<KeyRef, 'hashHi'>): readonly InFlightCheck[] {
    const waiting = this.#waiting.get(hashHi)
    if (waiting === undefined) return []
    this.#waiting.delete(hashHi)
    this.#fetched.add(hashHi)
    return waiting.checks.filter(isAwaited)
  }

  /** Returns the checks that have waited for as long as they may. */
  takeOverdue(nowMs: number): readonly InFlightCheck[] {
    const overdue = [...this.#waiting].filter(([, { untilMs }]) => nowMs >= untilMs)
    return overdue.flatMap(([hashHi]) => this.onFetched({ hashHi }))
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
