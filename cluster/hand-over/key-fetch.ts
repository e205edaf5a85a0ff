import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { pushedCounts } from '../anti-entropy/push.ts'
import type { Outbox } from '../outbox.ts'
import type { ReplicatedState } from '../replicated-state.ts'

/**
 * Fetches the counts of one key ahead of the hand-over, because a check needs them now. O is the new
 * owner, and L a former replica that is leaving:
 *
 *     O → L  key-request
 *     L → O  counts ...    all that L has of this key
 *     L → O  key-sent
 *
 * `AwaitedKeys` determines which keys O fetches, and how long their checks wait.
 */
export class KeyFetch {
  readonly #state: ReplicatedState
  readonly #outbox: Outbox

  constructor(state: ReplicatedState, outbox: Outbox) {
    this.#state = state
    this.#outbox = outbox
  }

  request(peer: NodeId, { rule, hashHi, hashLo }: KeyRef): void {
    this.#outbox.send(peer, { type: 'key-request', key: { rule, hashHi, hashLo } })
  }

  onRequest(from: NodeId, key: KeyRef, nowMs: number): void {
    for (const counts of this.#state.allCountsOf(key, nowMs))
      this.#outbox.send(from, pushedCounts(counts))
    this.#outbox.send(from, { type: 'key-sent', key })
  }
}
