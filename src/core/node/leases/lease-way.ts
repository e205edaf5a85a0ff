import type { Answer } from '../../limiter/check.ts'
import { asksForUsage } from '../account.ts'
import type { AnswerBuilder } from '../answer-builder.ts'
import type { CountedCheck } from '../counted-check.ts'
import type { PendingAnswer } from '../pending-checks.ts'
import type { Way } from '../way.ts'
import type { HeldLeases } from './held-leases.ts'

/** A busy key of a fast rule is admitted from the tokens that its owner has given in advance. */
export class LeaseWay implements Way {
  readonly #leases: HeldLeases
  readonly #answerBuilder: AnswerBuilder
  readonly #next: Way

  constructor(leases: HeldLeases, answerBuilder: AnswerBuilder, next: Way) {
    this.#leases = leases
    this.#answerBuilder = answerBuilder
    this.#next = next
  }

  answer(check: CountedCheck): Answer | PendingAnswer {
    const { action, cost, askedMs: nowMs } = check
    const takesTokens = action === 'check' && cost > 0 && !asksForUsage(check)
    const decision = takesTokens ? this.#leases.spend(check, nowMs) : undefined
    if (decision === undefined) return this.#next.answer(check)
    return this.#answerBuilder.build(check, decision, 'lease', nowMs)
  }
}
