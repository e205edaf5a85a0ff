import type { Adjustment, Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import { DRAIN_AGE_MS } from '../../core/limiter/drain.ts'
import type { Consequence } from '../definition.ts'
import { type BackendResult, type LimiterBackend, mapResult } from './multi-rule-check.ts'

/** Counts how often each key was reset in the last day. */
export interface ResetCounter {
  /** Call it directly before a reset, so that the owner of the key executes both together. */
  add(key: Pick<CheckRequest, 'rule' | 'key'>): void
  count(key: Pick<CheckRequest, 'rule' | 'key'>): number | Promise<number>
}

/**
 * Passes checks to `backend`, and applies the deny actions of a rule when it refuses one: `drains`
 * takes the remaining tokens of the key, `block` refuses the key for some time. The waiting time of a
 * refusal includes both.
 *
 * A block is one token of an internal rule. Its limit is a window of one token that starts with the
 * refusal. So blocks are replicated and survive the loss of the owner like all counts. Refusals
 * during a block do not extend it.
 *
 * Only the owner of a key starts its block, and only by what it knows after the last reset: an
 * operator who resets a key must not see it blocked again by a refusal from before.
 */
export class DenyActions implements LimiterBackend {
  readonly #backend: LimiterBackend
  readonly #actions: ReadonlyMap<string, Consequence>
  readonly #resets: ResetCounter | undefined

  /** `resets`: not needed if all answers are immediate. */
  constructor(
    backend: LimiterBackend,
    actions: ReadonlyMap<string, Consequence>,
    resets?: ResetCounter,
  ) {
    this.#backend = backend
    this.#actions = actions
    this.#resets = resets
  }

  /** The answer is that of a check with cost 0, also while the key is blocked. */
  adjust(action: Adjustment, request: CheckRequest): BackendResult {
    const block = this.#actions.get(request.rule)?.block
    if (action === 'reset') return this.#reset(request, block)
    const adjusted = this.#backend.adjust(action, request)
    // The answer to an `undo` is ignored.
    if (block === undefined || action === 'undo') return adjusted
    return mapResult(adjusted, (state) => {
      if (state.type === 'rejected') return state
      return mapResult(this.#blockState(block, request), (blockState) => {
        return isBlocked(blockState) ? blockedAnswer(state, blockState) : state
      })
    })
  }

  /** Also ends the block of the key, but last: until then no refusal can start another one. */
  #reset(request: CheckRequest, block: string | undefined): BackendResult {
    this.#resets?.add(request)
    const reset = this.#backend.adjust('reset', request)
    if (block === undefined) return reset
    return mapResult(reset, (state) => {
      if (state.type === 'rejected') return state
      const { key, cost } = request
      return mapResult(this.#backend.adjust('reset', { rule: block, key, cost }), () => state)
    })
  }

  check(request: CheckRequest): BackendResult {
    const actions = this.#actions.get(request.rule)
    if (actions === undefined) return this.#backend.check(request)
    const { block } = actions
    if (block === undefined) {
      return mapResult(this.#backend.check(request), (result) => {
        return isAtFault(request, result) && actions.drains ? this.#drain(request, result) : result
      })
    }
    return mapResult(this.#blockState(block, request), (state) => {
      if (isBlocked(state)) return this.#refuseBlocked(request, state)
      return mapResult(this.#askOwner(request), (result) => {
        return isAtFault(request, result) ? this.#apply(actions, block, request, result) : result
      })
    })
  }

  #blockState(block: string, { key }: CheckRequest): BackendResult {
    return this.#backend.check({ rule: block, key, cost: 0 })
  }

  #askOwner(request: CheckRequest): BackendResult {
    const { rule, key, cost, limits, timeoutMs, maxWaitMs, priority } = request
    const check = { rule, key, cost, limits, timeoutMs, maxWaitMs, priority, needsOwner: true }
    return this.#backend.check(check)
  }

  /**
   * Sends all checks at once, before any later check. Only the waiting time depends on their
   * results.
   */
  #apply(
    { drains }: Consequence,
    block: string,
    request: CheckRequest,
    refusal: Answer,
  ): BackendResult {
    const lastRefusal = drains ? this.#drain(request, refusal) : refusal
    // A fallback may not know yet that the key was reset.
    if (refusal.decidedBy === 'replica') return lastRefusal
    const started = this.#backend.check({ rule: block, key: request.key, cost: 1 })
    return mapResult(lastRefusal, (last) => {
      return mapResult(started, (state) => {
        const isStarted = state.type === 'answer' && (state.allowed || isOverLimit(state))
        if (!isStarted || last.type === 'rejected') return last
        const answer = blockedAnswer(last, state)
        return state.allowed ? this.#confirmBlock(block, request, answer) : answer
      })
    })
  }

  /** Takes what is left in each limit. A repeated refusal has done this before. */
  #drain(request: CheckRequest, refusal: Answer): BackendResult {
    if (refusal.decidedBy === 'cache') return refusal
    void this.#backend.adjust('undo', { ...request, cost: 0, ageMs: DRAIN_AGE_MS + request.cost })
    return this.#refuseAgain(request, refusal)
  }

  /**
   * Asks again after a block has started if the key was reset lately: the refusal may be older than
   * the reset. Then the check is allowed now, and the block ends.
   */
  #confirmBlock(block: string, request: CheckRequest, refusal: Answer): BackendResult {
    const confirm = (resets: number): BackendResult => {
      if (resets === 0) return refusal
      return mapResult(this.#askOwner(request), (result) => {
        if (result.type === 'rejected' || !result.allowed) return refusal
        const started = { rule: block, key: request.key, cost: 1, ageMs: 0 }
        return mapResult(this.#backend.adjust('undo', started), () => result)
      })
    }
    const resets = this.#resets?.count(request) ?? 0
    return resets instanceof Promise
      ? resets.then((count) => confirm(count) as Answer | Promise<Answer>)
      : confirm(resets)
  }

  /** A blocked check takes no tokens, but after the block it also needs room in the limits. */
  #refuseBlocked(request: CheckRequest, block: Answer): BackendResult {
    return mapResult(this.#backend.check({ ...request, cost: 0 }), (state) => {
      if (state.type === 'rejected') return state
      const hasRoom = state.allowed && state.remaining >= request.cost
      const refusal = hasRoom ? state : this.#refuseAgain(request, state)
      return mapResult(refusal, (last) => {
        return last.type === 'answer' ? blockedAnswer(last, block) : last
      })
    })
  }

  /**
   * Repeats a check for which there is no room, because only its refusal has the exact waiting time.
   * If tokens have returned in the meantime, gives them back and returns `former`.
   */
  #refuseAgain(request: CheckRequest, former: Answer): BackendResult {
    // No `undo` frees a slot.
    const again = request.maxWaitMs === undefined ? request : { ...request, maxWaitMs: undefined }
    return mapResult(this.#backend.check(again), (result) => {
      if (result.type === 'rejected' || !result.allowed) return result
      void this.#backend.adjust('undo', { ...request, ageMs: 0 })
      return former
    })
  }
}

type CheckResult = Answer | Rejection

function isOverLimit(result: CheckResult): result is Answer {
  return result.type === 'answer' && !result.allowed && result.reason === 'over_limit'
}

/** A key is not punished while its limit is lowered, or because it could not wait for its turn. */
function isAtFault({ cost, maxWaitMs }: CheckRequest, result: CheckResult): result is Answer {
  if (!isOverLimit(result) || (result.adapt?.percent ?? 100) < 100) return false
  return maxWaitMs === undefined || result.remaining < Math.max(1, cost)
}

/**
 * Whether the token of the block is in use. `remaining` alone does not show this: in a split it is
 * always 0, because a side has only a share of the token.
 */
function isBlocked(block: CheckResult): block is Answer {
  return block.type === 'answer' && block.allowed && block.remaining === 0 && block.resetMs > 0
}

/** The refusal of a key that is blocked and whose limits have the state `answer`. */
function blockedAnswer(answer: Answer, block: Answer): Answer {
  return Object.assign({}, answer, {
    allowed: false,
    reason: 'over_limit',
    remaining: 0,
    retryAfterMs: Math.max(answer.retryAfterMs, block.resetMs),
    resetMs: Math.max(answer.resetMs, block.resetMs),
    delayMs: undefined,
  } as const)
}
