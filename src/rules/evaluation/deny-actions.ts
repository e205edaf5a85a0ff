import type { Answer, BackendCheck, CheckRequest } from '../../core/limiter/check.ts'
import { allOf, type CounterResult, type Flow } from './backend.ts'
import type { RuleSteps, Step, StepRunner } from './steps.ts'

// What a rule does to a key after it has refused a check: `drain_on_deny` empties the limits that
// have refused it, and `block` refuses the key for some time.
//
// A block is one token of an internal counter. Its limit is a window of one token that starts with the
// refusal. So blocks are replicated and survive the loss of the owner like all counts. Refusals during
// a block do not extend it.

/** Counts how often each key was reset in the last day. */
export interface ResetCounter {
  /** Call it directly before a reset, so that the owner of the key executes both together. */
  add(key: Pick<CheckRequest, 'rule' | 'key'>): void
  count(key: Pick<CheckRequest, 'rule' | 'key'>): number | Promise<number>
}

/** The request for the counter of the rule's blocks. Undefined if the rule blocks no key. */
export function blockRequest({ consequence, check }: RuleSteps): BackendCheck | undefined {
  const { key, timeoutMs } = check.request
  const rule = consequence?.block
  return rule === undefined ? undefined : { rule, key, cost: 1, timeoutMs }
}

/** Finds out which rules have blocked their keys. A block is repeated like a refusal, but its absence is not. */
export function* findBlocks(rules: readonly RuleSteps[], runner: StepRunner): Flow<void> {
  const states = yield* allOf<CounterResult | undefined>(
    rules.map((rule) => {
      const request = blockRequest(rule)
      if (request === undefined) return undefined
      const known = runner.recall(rule, { ...request, cost: 0 })
      return typeof known === 'object' && isBlocked(known) ? known : runner.ask(request, 0)
    }),
  )
  for (const [at, rule] of rules.entries()) {
    const state = states[at]
    if (state?.type === 'answer' && isBlocked(state)) rule.block = state
  }
}

/**
 * Whether the token of the block is in use. `remaining` alone does not show this: in a split it is
 * always 0, because a side has only a share of the token.
 */
export function isBlocked({ allowed, remaining, resetMs }: Answer): boolean {
  return allowed && remaining === 0 && resetMs > 0
}

export type AwaitsPermits = (step: CheckRequest, refusal: Answer) => boolean

/**
 * Whether the key has asked for more than the rule allows. It has not if it only asks for its state,
 * if its limit is lowered, or if it can wait until there is room.
 */
export function isAtFault(
  rule: RuleSteps,
  maxWaitMs: number | undefined,
  awaitsPermits?: AwaitsPermits,
): boolean {
  if (rule.consequence === undefined || rule.block !== undefined) return false
  const { cost } = rule.check.request
  const isExceeded = ({ request, result, exceedsBurst }: Step) => {
    if (result?.type !== 'answer' || result.reason !== 'over_limit') return false
    if ((result.adapt?.percent ?? 100) < 100) return false
    if (!exceedsBurst && awaitsPermits?.(request, result)) return false
    // With room left, only the delay of a leaky bucket was too long.
    return maxWaitMs === undefined || (result.retryAfterMs > maxWaitMs && result.remaining < cost)
  }
  return cost > 0 && rule.steps.some(isExceeded)
}

/**
 * Drains and blocks the key, and adds both to the waiting time of the rule's answer.
 *
 * Only the refusal of a key's owner starts a block, and only by what the owner knows after the last
 * reset: an operator who resets a key must not see it blocked again by a refusal from before. Returns
 * false if the refusal was that old. Then the key is not blocked, and has room.
 */
export function* punish(
  rule: RuleSteps,
  runner: StepRunner,
  resets: ResetCounter | undefined,
): Flow<boolean> {
  const refused = rule.steps.filter((step) => step.isRefused)
  const decidedBy = refused.map(({ result }) => (result as Answer).decidedBy)
  // A refusal from the cache follows one that has drained the key.
  const drains = rule.consequence?.drains === true && !decidedBy.includes('cache')
  // A cost that counts has emptied the limits that refused it. Others may lack room only since then.
  for (const { request } of drains ? refused.filter(({ isSpent }) => !isSpent) : []) {
    const { rule: counter, key, cost, limits } = request
    void runner.backend.adjust('drain', { rule: counter, key, cost, limits })
  }
  // A fallback may not know yet that the key was reset.
  const block = decidedBy.includes('replica') ? undefined : blockRequest(rule)
  // Sent with the drain, before any later check. Only the waiting time depends on the results.
  const starting = block && runner.ask(block, 1)
  if (drains) yield* askAgain(refused, runner)
  const [started] = yield* allOf<CounterResult | undefined>([starting])
  if (block === undefined || started?.type !== 'answer') return true
  if (started.allowed || started.reason === 'over_limit') rule.block = started
  if (!started.allowed) return true

  const [resetCount] = yield* allOf([resets?.count(rule.check.request) ?? 0])
  if (resetCount === 0 || (yield* askAgain(refused, runner))) return true
  rule.block = undefined
  yield* allOf<CounterResult>([runner.backend.adjust('undo', { ...block, ageMs: 0 })])
  return false
}

/**
 * Asks the counters of refused steps again, without taking tokens. Returns whether one of them still
 * refuses. A step that has room now keeps its refusal.
 */
export function* askAgain(refused: readonly Step[], runner: StepRunner): Flow<boolean> {
  const former = refused.map(({ result }) => result)
  yield* runner.run([], refused)
  const isStillRefused = refused.some((step) => step.isRefused)
  for (const [at, step] of refused.entries()) if (!step.isRefused) step.result = former[at]
  return isStillRefused
}
