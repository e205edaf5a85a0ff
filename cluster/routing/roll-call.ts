import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Outbox } from '../outbox.ts'

/**
 * How many candidates each round of a roll call covers. The first answer ends it, so a node asks all
 * of them only if it hears nearly nobody. Fewer rounds: overloaded nodes ask more peers.
 */
export const ROLL_CALL_ROUNDS = [4, 16, Number.POSITIVE_INFINITY] as const
/** A peer is asked at most this often, however many checks wait. Shorter: overload causes more frames. */
export const ROLL_CALL_INTERVAL_MS = 1_000
/** A peer is no longer absent this long after it was asked, in case the question was lost. */
const ABSENT_MS = 2 * ROLL_CALL_INTERVAL_MS

/** No rule has this name. So a peer answers a request for this key at once, and without counts. */
const NO_KEY: KeyRef = { rule: '?', hashHi: 0, hashLo: 0 }

interface Question {
  readonly askedMs: number
  /** From when the peer is absent. Undefined once it has answered. */
  absentMs: number | undefined
}

/**
 * Finds the first node of a key's preference list that this node reaches. When a split begins, many
 * nodes fall silent, and a check has no time to try one after the other. So while it waits for one of
 * them, this node asks the next ones at once. The next attempt skips those that are absent. All nodes
 * of a side get the same answers, so they choose the same decider.
 */
export class RollCall {
  readonly #outbox: Outbox
  /** The last question to each peer. */
  readonly #questions = new Map<NodeId, Question>()

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  /**
   * Asks `count` candidates that are not absent, but none behind one that has answered. They have
   * until `untilMs`. Returns whether one has answered.
   */
  call(candidates: readonly NodeId[], count: number, untilMs: number, nowMs: number): boolean {
    let left = count
    for (const peer of candidates) {
      this.ask(peer, untilMs, nowMs)
      if (this.hasAnswered(peer)) return true
      if (!this.isAbsent(peer, nowMs) && --left === 0) break
    }
    return false
  }

  ask(peer: NodeId, untilMs: number, nowMs: number): void {
    const last = this.#questions.get(peer)
    const isOpen = last?.absentMs !== undefined && nowMs - last.askedMs < ABSENT_MS
    const absentMs = Math.min(untilMs, (isOpen ? last.absentMs : undefined) ?? untilMs)
    if (last === undefined || nowMs - last.askedMs >= ROLL_CALL_INTERVAL_MS) {
      this.#questions.set(peer, { askedMs: nowMs, absentMs })
      this.#outbox.send(peer, { type: 'key-request', key: NO_KEY })
    } else if (isOpen) last.absentMs = absentMs
  }

  /** Returns false if the message answers another request. */
  onKeySent(peer: NodeId, { rule }: KeyRef): boolean {
    if (rule !== NO_KEY.rule) return false
    const question = this.#questions.get(peer)
    if (question !== undefined) question.absentMs = undefined
    return true
  }

  /** Whether the peer has answered the last question. */
  hasAnswered(peer: NodeId): boolean {
    const question = this.#questions.get(peer)
    return question !== undefined && question.absentMs === undefined
  }

  isAbsent(peer: NodeId, nowMs: number): boolean {
    const question = this.#questions.get(peer)
    if (question?.absentMs === undefined) return false
    return nowMs >= question.absentMs && nowMs - question.askedMs < ABSENT_MS
  }

  forget(peer: NodeId): void {
    this.#questions.delete(peer)
  }
}
