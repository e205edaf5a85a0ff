import { InFlightTable } from '../../cluster/routing/in-flight-table.ts'
import type { Answer } from '../core/limiter/check.ts'

/** How long after a defect the core may still answer. It is longer than all attempts of a forward. */
const LOST_AFTER_MS = 1_000

interface Waiting {
  readonly rule: string
  readonly resolve: (answer: Answer) => void
}

/** The promises of the checks that the core answers later. None of them rejects. */
export class PendingAnswers {
  readonly #checks = new InFlightTable<Waiting>()
  readonly #node: string
  /** A defect has happened while the checks up to this id were waiting. */
  #endangeredId = 0

  /** `node`: the name of this node. */
  constructor(node: string) {
    this.#node = node
  }

  get size(): number {
    return this.#checks.size
  }

  add(id: number, rule: string): Promise<Answer> {
    return new Promise((resolve) => this.#checks.add(id, { rule, resolve }))
  }

  resolve(id: number, answer: Answer): void {
    this.#checks.take(id)?.resolve(answer)
  }

  /** The core may have lost the checks that wait now. Those that it does not answer soon are refused. */
  onDefect(): void {
    const ids: number[] = []
    this.#checks.forEach((_, id) => {
      if (id > this.#endangeredId) ids.push(id)
    })
    if (ids.length === 0) return
    this.#endangeredId = ids.at(-1) as number
    setTimeout(() => {
      for (const id of ids) {
        const lost = this.#checks.take(id)
        lost?.resolve(this.#refusal(lost.rule))
      }
    }, LOST_AFTER_MS)
  }

  /** As for a full table: the node cannot decide, and the caller should try again. */
  #refusal(rule: string): Answer {
    return {
      type: 'answer',
      allowed: false,
      rule,
      limit: 0,
      remaining: 0,
      retryAfterMs: LOST_AFTER_MS,
      resetMs: LOST_AFTER_MS,
      reason: 'overloaded',
      decidedBy: 'replica',
      consistency: 'degraded',
      overshootBound: 0,
      weight: 1,
      owner: this.#node,
      node: this.#node,
      limitIndex: 0,
    }
  }
}
