import type { Step } from '../client/client.ts'
import type { WarningLog } from '../client/warning-log.ts'
import {
  type Adjust,
  hasOneLimit,
  type LimiterResult,
  type Settle,
  type UsedTokens,
} from './limiter-result.ts'

/** What returns tokens, and who learns of it. */
export interface TokenReturn {
  readonly adjust: Adjust
  readonly warnings: WarningLog
  /** Gets each correction that is sent for a step. */
  readonly onSent?: (step: Step, correction: Promise<unknown>) => void
}

/** The permits and reserved tokens that an allowed request holds until its handler has ended. */
export class HeldTokens {
  readonly #steps: readonly Step[]
  /** The steps that have taken a permit. */
  readonly #permits: readonly Step[]
  readonly #settle: Settle | undefined
  readonly #policies: string | undefined
  readonly #target: TokenReturn
  readonly #takenMs = performance.now()
  /** The tokens that count for each step. Undefined until they are released. */
  #counted: readonly number[] | undefined

  /** Undefined if the request holds nothing that can return. */
  static of(
    steps: readonly Step[],
    result: Pick<LimiterResult, 'answer' | 'settle'>,
    target: TokenReturn,
  ): HeldTokens | undefined {
    const { answer, settle } = result
    if (answer.failure !== undefined || (!answer.permit && settle === undefined)) return undefined
    const permits = steps.filter((_, at) => (answer.steps?.[at] ?? answer).permit)
    return new HeldTokens(steps, permits, settle, answer.headers['ratelimit-policy'], target)
  }

  private constructor(
    steps: readonly Step[],
    permits: readonly Step[],
    settle: Settle | undefined,
    policies: string | undefined,
    target: TokenReturn,
  ) {
    this.#steps = steps
    this.#permits = permits
    this.#settle = settle
    this.#policies = policies
    this.#target = target
  }

  /**
   * Returns the permits, and corrects a reservation to `used`. Without it, the tokens stay taken. A
   * later call only takes tokens that were used since. Failures are reported as warnings.
   */
  async release(used?: UsedTokens): Promise<void> {
    const before = this.#counted
    const counted = this.#steps.map((step, at) => Math.max(tokensOf(step, used), before?.[at] ?? 0))
    this.#counted = counted
    const more = counted.map((tokens, at) => tokens - (before?.[at] ?? 0))
    await Promise.all(before === undefined ? this.#correct(used) : this.#take(more))
  }

  #correct(used: UsedTokens | undefined): Promise<unknown>[] {
    const settle = this.#settle
    if (settle === undefined) {
      const ageMs = Math.floor(performance.now() - this.#takenMs)
      return this.#permits.map((step) =>
        this.#track([step], this.#target.adjust('refund', step, ageMs)),
      )
    }
    if (this.#permits.length > 0) {
      return [this.#track(this.#steps, this.#settleWithPermits(settle, used ?? {}))]
    }
    return used === undefined ? [] : [this.#track(this.#steps, settle(used))]
  }

  #take(costs: readonly number[]): Promise<unknown>[] {
    return this.#steps.flatMap((step, at) => {
      const cost = costs[at] ?? 0
      if (cost <= 0 || this.#permits.includes(step)) return []
      return this.#track([step], this.#target.adjust('penalty', { ...step, cost }))
    })
  }

  async #settleWithPermits(settle: Settle, used: UsedTokens): Promise<void> {
    try {
      const costs = this.#withoutPermits(used)
      const unused = this.#permits.filter((step) => this.#hasUnusedTokens(step, used))
      if (unused.length === 0 || (typeof costs === 'number' && costs > 0)) await settle(costs)
      else await this.#settleUnused(settle, costs, unused, used)
    } catch (error) {
      // The numbers of the app may be the cause. Only the first settlement counts, so this is safe.
      await settle(this.#withoutPermits({})).catch(() => undefined)
      throw error
    }
  }

  /** Beside permits, a node returns tokens only if the costs name them: `login/tokens`. */
  async #settleUnused(
    settle: Settle,
    costs: UsedTokens,
    unused: readonly Step[],
    used: UsedTokens,
  ): Promise<void> {
    const plain = typeof costs === 'number' ? this.#steps.map(({ rule }) => [rule, 0]) : []
    const named = unused.map((step) => [`${step.rule}/tokens`, tokensOf(step, used)])
    await settle(Object.fromEntries([...plain, ...Object.entries(costs), ...named]))
  }

  #hasUnusedTokens(step: Step, used: UsedTokens): boolean {
    if (this.#hasOnlyPermits(step)) return false
    const isForOthers = typeof used === 'number' && this.#permits.length < this.#steps.length
    if (isForOthers && used > 0) return false
    const tokens = tokensOf(step, used)
    return step.cost === undefined ? tokens !== 1 : tokens < step.cost
  }

  /** False if that is not known. */
  #hasOnlyPermits({ rule }: Step): boolean {
    return hasOneLimit(this.#policies, rule)
  }

  /** A settlement returns the permits of the rules that it does not name. */
  #withoutPermits(used: UsedTokens): UsedTokens {
    if (used === 0) return 0
    const others = this.#steps.filter((step) => !this.#permits.includes(step))
    const meant = others.length > 0 ? others : this.#steps
    // The node says why one number does not fit steps of different costs.
    if (typeof used === 'number' && new Set(meant.map(({ cost }) => cost)).size > 1) return used
    const entries =
      typeof used === 'number'
        ? meant.map(({ rule }) => [rule, used] as const)
        : Object.entries(used)
    // Tokens above the estimate are for the other limits of such a rule.
    const isNotNeeded = (step: Step, tokens: number) =>
      this.#hasOnlyPermits(step) || tokens <= tokensOf(step, undefined)
    const named = entries.filter(
      ([rule, tokens]) =>
        !this.#permits.some((step) => step.rule === rule && isNotNeeded(step, tokens)),
    )
    return named.length === 0 && others.length === 0 ? 0 : Object.fromEntries(named)
  }

  #track(steps: readonly Step[], correction: Promise<unknown>): Promise<unknown> {
    for (const step of steps) this.#target.onSent?.(step, correction)
    return correction.catch((error) => warnAboutKeptTokens(this.#target.warnings, error))
  }
}

export function warnAboutKeptTokens(warnings: WarningLog, error: unknown): undefined {
  warnings.everyMinute(`A request keeps its tokens. ${error}`, 'settle')
}

/** Only the node knows the default cost of a rule. It is usually 1. */
function tokensOf({ rule, cost = 1 }: Step, used: UsedTokens | undefined): number {
  if (typeof used === 'number') return used
  return used !== undefined && Object.hasOwn(used, rule) ? (used[rule] as number) : cost
}
