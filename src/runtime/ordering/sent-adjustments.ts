import type { CheckRequest } from '../../core/limiter/check.ts'
import type { BackendResult } from '../../rules/evaluation/backend.ts'
import { Turn, type TurnHost } from './turn.ts'

/**
 * The refunds, penalties and resets that are on their way to an owner. A later check takes the same link,
 * which keeps the order, so it need not wait for their replies.
 *
 * That ends when the ring changes: the refund makes a detour over the former owner, while the check would
 * go straight to the new one. So they then take a place in the queue of their key again, until they are answered.
 */
export class SentAdjustments {
  readonly #host: TurnHost
  readonly #keysByAnswer = new Map<Promise<unknown>, Pick<CheckRequest, 'rule' | 'key'>>()
  /** The ring by which all of them were routed. Undefined while none is on its way. */
  #view: number | undefined

  constructor(host: TurnHost) {
    this.#host = host
  }

  add({ rule, key }: CheckRequest, result: BackendResult): void {
    if (!(result instanceof Promise)) return
    this.followRing()
    this.#view = this.#presentView
    this.#keysByAnswer.set(result, { rule, key })
    void result.then(() => {
      this.#keysByAnswer.delete(result)
      if (this.#keysByAnswer.size === 0) this.#view = undefined
    })
  }

  /** Call it before a request looks at the queue of its key. */
  followRing(): void {
    if (this.#view !== undefined) this.#lineUpIfMoved()
  }

  #lineUpIfMoved(): void {
    if (this.#view === this.#presentView) return
    for (const [answer, key] of this.#keysByAnswer) {
      const turn = new Turn(this.#host, key)
      void answer.then(() => turn.end())
    }
    this.#keysByAnswer.clear()
  }

  get #presentView(): number {
    return this.#host.core.replica.membership.placement.view
  }
}
