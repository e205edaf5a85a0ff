import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type {
  Answer,
  CheckRequest,
  Receipt,
  Recollection,
  Rejection,
} from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { Matched } from '../book/find-limits.ts'
import type { Consequence } from '../definition.ts'
import {
  allOf,
  type BackendResult,
  type CounterResult,
  type Flow,
  type LimiterBackend,
  type Recall,
  type WithFormerKey,
} from './backend.ts'
import { strictest } from './combined-answer.ts'

/** A rule that counts the key of a check. */
export interface CountedCheck {
  readonly type: 'counted'
  readonly matched: Matched
  readonly request: WithFormerKey
}

/** What one counter is asked for one key, and what it has answered. */
export class Step {
  readonly request: WithFormerKey
  /** Undefined until the counter has answered. */
  result: CounterResult | undefined
  /** Whether the step has taken tokens and not given them back. */
  holdsTokens = false
  /** Names the last check that has asked for these tokens. */
  receipt: Receipt | undefined
  /** Whether the cost is above the burst, so that the counter can never admit it. */
  exceedsBurst = false
  /** Whether the cost counts even if it is refused. */
  isSpent = false
  /** Whether the wait of an earlier refusal has just ended. */
  wasRefused = false
  /** When the step takes its tokens; see `StepOrder`. */
  round = 0

  constructor(request: WithFormerKey) {
    this.request = request
  }

  get isRefused(): boolean {
    const { result } = this
    return result !== undefined && (result.type === 'rejected' || !result.allowed)
  }
}

/** The steps of one rule: its own counter, and then that of its limits per region if it has both. */
export class RuleSteps {
  readonly check: CountedCheck
  readonly steps: readonly Step[]
  readonly consequence: Consequence | undefined
  /** The state of the block, while the key is blocked. */
  block: Answer | undefined

  constructor(check: CountedCheck, steps: readonly Step[], consequence: Consequence | undefined) {
    this.check = check
    this.steps = steps
    this.consequence = consequence
  }

  /** False for a rule in shadow mode. */
  get isEnforced(): boolean {
    return this.check.matched.rule.mode !== 'shadow'
  }

  /** Whether the rule is known to refuse the check. */
  get isRefused(): boolean {
    return this.block !== undefined || this.steps.some((step) => step.isRefused)
  }

  get rejection(): Rejection | undefined {
    for (const { result } of this.steps) if (result?.type === 'rejected') return result
    return undefined
  }

  /** What the rule answers, when all steps have their results. A block adds to the waiting time. */
  get result(): CounterResult {
    const { rejection, block } = this
    if (rejection !== undefined) return rejection
    const answers = this.steps.map(({ result }) => result as Answer)
    // The answer names the owner of the key, for which a check waits longer than for its region.
    const answer = strictest(answers, answers[0])
    if (answers.length > 1 && answer.limitStates !== undefined)
      Object.assign(answer, { limitStates: answers.flatMap((one) => one.limitStates ?? []) })
    if (block === undefined) return answer
    return refusalOf(answer, Math.max(answer.retryAfterMs, block.resetMs), {
      decidedBy: block.decidedBy === 'cache' ? 'cache' : answer.decidedBy,
      remaining: 0,
      resetMs: Math.max(answer.resetMs, block.resetMs),
    })
  }
}

/** Asks the counters for the steps of one check, within the time that its caller waits. */
export class StepRunner {
  readonly backend: LimiterBackend
  readonly #nowMs: () => number
  readonly #startMs: number
  readonly #recall: Recall | undefined

  /** Without `recall`, each question goes to its counter. */
  constructor(backend: LimiterBackend, nowMs: () => number, recall?: Recall) {
    this.backend = backend
    this.#nowMs = nowMs
    this.#startMs = nowMs()
    this.#recall = recall
  }

  /** What this node knows about a question of the rule. Some checks need the state at this moment. */
  recall({ check, steps }: RuleSteps, request: WithFormerKey): Recollection {
    const { needsOwner, maxWaitMs, account } = check.request
    const asksForUsage = account !== undefined && account.usage !== 'no'
    if (needsOwner || maxWaitMs !== undefined || asksForUsage || steps[0]?.isSpent) return undefined
    return this.#recall?.(request)
  }

  /** Asks one counter. An earlier question of the same check has used some of its `timeoutMs`. */
  ask(request: WithFormerKey, cost: number, maxWaitMs?: number, receipt?: Receipt): BackendResult {
    const { rule, key, formerKey, limits, priority, needsOwner, account } = request
    const timeoutMs = request.timeoutMs && Math.max(1, request.timeoutMs - this.#ageMs)
    return this.backend.check({
      rule,
      key,
      formerKey,
      cost,
      limits,
      timeoutMs,
      maxWaitMs,
      priority,
      needsOwner,
      receipt,
      account,
    })
  }

  #take(step: Step, maxWaitMs?: number): BackendResult {
    step.receipt = { fallback: undefined }
    return this.ask(step.request, step.request.cost, maxWaitMs, step.receipt)
  }

  /**
   * Asks all counters at the same time, because their keys may have different owners. The steps in
   * `taking` take their tokens if they can. Those in `probing` only find out whether they could.
   */
  *run(taking: readonly Step[], probing: readonly Step[]): Flow<void> {
    const asked = taking.map((step) => this.#take(step, step.request.maxWaitMs))
    for (const { request } of probing) asked.push(this.ask(request, 0))
    const results = yield* allOf<CounterResult>(asked)
    let at = 0
    for (const step of taking) {
      step.result = results[at++]
      step.holdsTokens = !step.isRefused && step.request.cost > 0
    }
    for (const step of probing) step.result = results[at++]
    const full = probing.filter(lacksRoom)
    if (full.length > 0) yield* this.findWaitingTimes(full)
  }

  /** Only the refusal of the real cost has the exact waiting time. */
  *findWaitingTimes(full: readonly Step[]): Flow<void> {
    const results = yield* allOf<CounterResult>(
      full.map((step) => {
        return step.exceedsBurst ? excessRefusal(step) : this.#take(step)
      }),
    )
    for (const [at, step] of full.entries()) {
      step.result = results[at]
      // Tokens have returned in the meantime.
      step.holdsTokens = !step.isRefused
      this.undo(step, 0)
    }
  }

  /**
   * Gives back what the step has taken. It does not wait for the result: the adjustment is sent before
   * any later check.
   */
  undo(step: Step, ageMs = this.#ageMs): void {
    if (!step.holdsTokens) return
    step.holdsTokens = false
    const { rule, key, formerKey, cost, limits } = step.request
    void this.backend.adjust('undo', {
      rule,
      key,
      formerKey,
      cost,
      limits,
      ageMs,
      receipt: step.receipt,
    })
    const answer = step.result as Answer
    const remaining = Math.min(answer.limit, answer.remaining + cost)
    step.result = Object.assign(
      {},
      withoutPermit(answer),
      { remaining },
      usageWithout(answer, cost),
    )
  }

  /**
   * Takes the tokens of the steps although their counters have no room. A refusal has the waiting
   * time of the debt already, unless it is cached, the cost is above the burst, or it waits for the
   * last use: a sliding window forgets that time with the next one. Only then is the result awaited.
   */
  *charge(
    steps: readonly Step[],
    limitsOf: (request: CheckRequest) => readonly LimitPolicy[],
  ): Flow<void> {
    const states = yield* allOf<CounterResult | undefined>(
      steps.map(({ request, exceedsBurst, result }) => {
        const { rule, key, formerKey, cost, limits, account } = request
        const penalty = { rule, key, formerKey, cost: Math.min(cost, COUNT_MAX), limits, account }
        const state = this.backend.adjust('penalise', penalty)
        const { decidedBy, retryAfterMs, resetMs, limitIndex } = result as Answer
        const waitsForLastUse =
          retryAfterMs === resetMs &&
          limitsOf(request)[limitIndex]?.algorithm?.type === 'sliding-window'
        return exceedsBurst || decidedBy === 'cache' || waitsForLastUse ? state : undefined
      }),
    )
    for (const [at, step] of steps.entries()) {
      const state = states[at]
      if (state?.type === 'answer' && !state.allowed) step.result = state
    }
  }

  get #ageMs(): number {
    return Math.max(0, this.#nowMs() - this.#startMs)
  }
}

/** Whether the answer to cost 0 shows that the real cost would be refused. */
function lacksRoom({ result, request: { cost } }: Step): boolean {
  return cost > 0 && result?.type === 'answer' && (!result.allowed || result.remaining < cost)
}

/** A cost above the burst leaves nothing if it counts. Otherwise the key keeps its tokens. */
function excessRefusal({ result, isSpent }: Step): Answer {
  const state = result as Answer
  const remaining = isSpent ? 0 : state.remaining
  return refusalOf(state, Math.max(state.retryAfterMs, state.resetMs), { remaining })
}

/** Turns the state of a key into a refusal. */
export function refusalOf(state: Answer, retryAfterMs: number, more?: Partial<Answer>): Answer {
  const refusal = {
    allowed: false,
    reason: 'over_limit',
    retryAfterMs,
    delayMs: undefined,
  } as const
  return Object.assign({}, withoutPermit(state), refusal, more)
}

/** The usage in an answer after its tokens were given back. */
function usageWithout({ used, limitStates }: Answer, cost: number): Partial<Answer> | undefined {
  if (used === undefined) return undefined
  const lower = (tokens: number) => Math.max(0, tokens - cost)
  return {
    used: lower(used),
    limitStates: limitStates?.map((state) => ({ ...state, used: lower(state.used) })),
  }
}

function withoutPermit(answer: Answer): Answer {
  return answer.permit ? Object.assign({}, answer, { permit: undefined }) : answer
}
