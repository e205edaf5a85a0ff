import { sortedIndexOf } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Confirmations } from './confirmations.ts'
import { heardPeers } from './peers-of-leaver.ts'

/** Time between the turns of nodes that leave together, and between the first and the last. */
const HAND_OVER_TURN_MS = 250
export const HAND_OVER_TURNS_MS_MAX = 7_000
/** If more nodes leave together, they take turns even without fast limits. */
const HAND_OVERS_AT_ONCE_MAX = 24
/** If many leave, each sends a peer about so many keys, and then waits for its confirmation. */
const HAND_OVER_PART_KEYS = 2_048

/** Slows the hand-over down if many nodes leave together, so that their peers have time for checks. */
export class Turns {
  readonly #membership: Membership
  readonly #confirmations: Confirmations
  readonly #leftMs: number
  /** When the turn of this node begins. It does not come sooner when earlier leavers end. */
  #turnMs = 0
  #needsTurn = false
  /** The keys that this node has sent since it has last asked for the confirmation of a part. */
  keysInPart = 0

  constructor(membership: Membership, confirmations: Confirmations, leftMs: number) {
    this.#membership = membership
    this.#confirmations = confirmations
    this.#leftMs = leftMs
  }

  /** Nodes that leave together take their turns in the order of their ids. */
  tick(): void {
    const leaving = this.#membership.leavingPeers()
    const eachMs = Math.min(HAND_OVER_TURN_MS, HAND_OVER_TURNS_MS_MAX / leaving.length)
    // The first one waits, too: all are still busy with the transfers of ownership.
    const turn = Math.floor(leaving.length / 4) + sortedIndexOf(leaving, this.#membership.self.id)
    this.#turnMs = Math.max(this.#turnMs, this.#leftMs + turn * eachMs)
  }

  /** Without fast limits, all counts are safe now. A kill during a wait would still raise an alert. */
  onOwnersServed(hasFastLimits: boolean): void {
    const isCrowded = this.#membership.leavingPeers().length >= HAND_OVERS_AT_ONCE_MAX
    this.#needsTurn = hasFastLimits || isCrowded
  }

  /** How much longer the pass to the replicas waits. */
  waitMs(nowMs: number): number {
    return this.#needsTurn ? Math.max(0, this.#turnMs - nowMs) : 0
  }

  /**
   * If many nodes leave and few stay, the leavers could send faster than these merge. Each then sends a
   * part, and waits until the peers have confirmed it.
   */
  endPartIfFull(nowMs: number): void {
    const heard = heardPeers(this.#membership, nowMs)
    const isCrowded = this.#membership.leavingPeers().length >= 2 * heard.length
    const isFull = this.keysInPart >= HAND_OVER_PART_KEYS * heard.length
    if (!isCrowded || !isFull) return
    this.keysInPart = 0
    for (const peer of heard) this.#confirmations.request(peer, 'part', nowMs)
  }

  awaitsConfirmation(nowMs: number): boolean {
    return heardPeers(this.#membership, nowMs).some((peer) => this.#confirmations.isAwaited(peer))
  }
}
