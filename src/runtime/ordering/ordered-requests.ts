import type { Action, TraceContext } from '../../../cluster/message.ts'
import { RESET_RULE } from '../../core/limiter/adjustments/settlement.ts'
import type { Adjustment, CheckRequest, HashedCheckRequest } from '../../core/limiter/check.ts'
import {
  type BackendResult,
  type CounterResult,
  type Flow,
  run,
} from '../../rules/evaluation/backend.ts'
import { isInexact } from '../../rules/evaluation/consistency.ts'
import { isPreflightKey } from '../../rules/matching/request-facts.ts'
import type { CarriedUse, Target } from '../carried-use/carried-use.ts'
import { SentAdjustments } from './sent-adjustments.ts'
import { queueKeyOf, Turn, type TurnHost } from './turn.ts'

/** Its methods pass a request to the core at once. */
export interface OrderedRequestsHost extends TurnHost {
  checkNow(request: CheckRequest, span: TraceContext | undefined): BackendResult
  adjustNow(action: Adjustment, request: CheckRequest): BackendResult
  execute(action: Action, request: HashedCheckRequest): BackendResult
}

/**
 * The steps that a client's request takes before it is routed. It keeps its place in the queue of its key
 * until it is sent. From there on, the link to the owner keeps the order: see `SentAdjustments`.
 */
export class OrderedRequests {
  readonly #host: OrderedRequestsHost
  readonly #carriedUse: CarriedUse
  readonly #sent: SentAdjustments

  constructor(host: OrderedRequestsHost, carriedUse: CarriedUse) {
    this.#host = host
    this.#carriedUse = carriedUse
    this.#sent = new SentAdjustments(host)
  }

  /** False for the ordinary check, which needs no place. */
  mustWait(target: Target): boolean {
    this.#sent.followRing()
    const { keyQueues } = this.#host.core.replica
    const isQueued = keyQueues.size > 0 && isText(target) && keyQueues.has(queueKeyOf(target))
    return isQueued || this.#carriedUse.isDue(target)
  }

  check(request: CheckRequest, span: TraceContext | undefined): BackendResult {
    const turn = this.#lineUp(request)
    // A program may change its object while the request waits.
    return answerOf(turn, this.#check({ ...request }, span, turn))
  }

  /** See `LimiterBackend.adjust`. */
  adjust(action: Adjustment, request: CheckRequest, after?: Promise<unknown>): BackendResult {
    if (action === 'penalise' && after === undefined && !this.mustWait(request))
      return this.#send(action, request)
    const turn = this.#lineUp(request)
    return answerOf(turn, this.#adjust(action, request, turn, after))
  }

  /** See `CarriedUse.carry`. */
  carry(target: Target): void | Promise<void> {
    if (!this.#carriedUse.isDue(target)) return
    const turn = this.#lineUp(target)
    return run(ending(turn, this.#carriedUse.carry(target, true, turn)))
  }

  /** See `CarriedUse.copiesOf`. Returns a promise if other nodes have to do it. */
  returnCopies(
    action: 'reset' | 'refund' | 'undo',
    request: CheckRequest,
    hasMoved = false,
  ): Promise<unknown> | undefined {
    const results = this.#carriedUse.copiesOf(request, action === 'reset', hasMoved).map((copy) => {
      // A reservation from before the reset must return nothing: see `KeyResets`.
      if (action === 'reset')
        void this.#host.execute('check', { rule: RESET_RULE.name, key: copy.key, cost: 1 })
      return this.#host.execute(action, copy)
    })
    return results.some((result) => result instanceof Promise) ? Promise.all(results) : undefined
  }

  #lineUp(target: Target): Turn {
    this.#sent.followRing()
    return new Turn(this.#host, target)
  }

  #send(action: Adjustment, request: CheckRequest): BackendResult {
    const result = this.#host.adjustNow(action, request)
    this.#sent.add(request, result)
    return result
  }

  *#check(request: CheckRequest, span: TraceContext | undefined, turn: Turn): Flow<BackendResult> {
    yield* this.#carriedUse.carry(request, request.cost > 0, turn)
    yield* turn.waitUntilFirst()
    const withoutTier = request.cost === 0 && this.#carriedUse.checkWithoutTier(request)
    if (withoutTier)
      return this.#host.execute('check', { ...withoutTier, account: request.account })
    return this.#host.checkNow(Object.assign(request, { timeoutMs: turn.timeoutMs }), span)
  }

  *#adjust(
    action: Adjustment,
    request: CheckRequest,
    turn: Turn,
    after: Promise<unknown> | undefined,
  ): Flow<BackendResult> {
    if (after !== undefined) yield after
    // An earlier request may still carry the use that a reset is about to remove.
    if (action === 'reset') yield* turn.waitUntilFirst()
    else yield* this.#carriedUse.carry(request, action === 'penalise' && request.cost > 0, turn)
    const undo = action === 'refund' ? undoOf(request) : undefined
    const sent = undo === undefined ? action : 'undo'
    // The copies come first, so that they never have more use than the key itself.
    const copies = sent === 'penalise' ? undefined : this.returnCopies(sent, request)
    if (copies !== undefined) yield copies
    yield* turn.waitUntilFirst()
    const result = this.#send(sent, undo ?? request)
    if ('code' in result) return result
    if (action !== 'refund' || this.#carriedUse.checkWithoutTier(request) === undefined)
      return result
    // The use is still in a former counter. A check with cost 0 fetches it, now without the refunded part.
    return yield* this.#check({ ...request, cost: 0 }, undefined, turn)
  }
}

/**
 * The undo that stands for a refund, if it needs one. Between nodes, only an undo has an age. And only an
 * undo returns tokens beside permits, as the key of a preflight needs it.
 */
function undoOf(request: CheckRequest): CheckRequest | undefined {
  if (request.ageMs !== undefined) return { ...request, isSettlement: true }
  return isText(request) && isPreflightKey(request.key) ? { ...request, ageMs: 0 } : undefined
}

/** A program without types can pass any value. The core rejects it. */
function isText({ rule, key }: Target): boolean {
  return typeof rule === 'string' && typeof key === 'string'
}

function* ending<Result>(turn: Turn, steps: Flow<Result>): Flow<Result> {
  try {
    return yield* steps
  } finally {
    turn.end()
  }
}

/** Takes the steps of a request. Its answer says if it could not wait for all that it needs. */
function answerOf(turn: Turn, steps: Flow<BackendResult>): BackendResult {
  const result = run(ending(turn, steps)) as BackendResult
  const label = (answer: CounterResult) => {
    if (!turn.isDegraded || answer.type !== 'answer' || isInexact(answer.consistency)) return answer
    const overshootBound = answer.overshootBound + answer.limit
    return Object.assign(answer, { consistency: 'degraded', overshootBound })
  }
  return result instanceof Promise ? result.then(label) : label(result)
}
