import type { NodeId } from '../../crdt/node-id.ts'
import type { ForwardedCheck } from '../message.ts'

interface AbandonedCheck {
  readonly check: ForwardedCheck
  readonly target: NodeId
  readonly sentMs: number
}

/**
 * A peer decides a check soon or never; see `FORWARD_STALE_MS`. But its reply can take seconds if the event loop
 * of either node is blocked. Shorter: such checks count twice.
 */
const KEPT_MS = 10_000
const CHECKS_MAX = 4_096

/**
 * Checks whose peer did not answer in time, so that another node has decided them. If the peer
 * decides them after all, their tokens are taken twice, and can be given back.
 */
export class AbandonedChecks {
  /** By id. The order is that of the timeouts. */
  readonly #checks = new Map<number, AbandonedCheck>()

  add(id: number, abandoned: AbandonedCheck, nowMs: number): void {
    const { action, cost } = abandoned.check
    if (action !== 'check' || cost === 0) return
    for (const [oldest, { sentMs }] of this.#checks) {
      if (nowMs - sentMs < KEPT_MS && this.#checks.size < CHECKS_MAX) break
      this.#checks.delete(oldest)
    }
    this.#checks.set(id, abandoned)
  }

  /** The check with this id that `peer` did not answer in time. */
  take(id: number, peer: NodeId): AbandonedCheck | undefined {
    const abandoned = this.#checks.get(id)
    if (abandoned?.target !== peer) return undefined
    this.#checks.delete(id)
    return abandoned
  }
}
