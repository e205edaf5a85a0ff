import { PREFLIGHT_PREFIXES } from '../../rules/matching/request-facts.ts'
import type { Decided } from '../client/answer.ts'
import type { Step } from '../client/client.ts'
import { WeirRequestError } from '../client/request-error.ts'
import type { WarningLog } from '../client/warning-log.ts'
import type { Adjust, LimitAnswer } from './limiter-result.ts'
import { reportRejection } from './reports.ts'

export { isPreflight } from '../../rules/matching/request-facts.ts'

/** Undefined if a function of the app fails: it may rely on credentials, which no preflight has. */
export async function unlessItFails<Value>(
  call: () => Value | PromiseLike<Value>,
): Promise<Value | undefined> {
  try {
    return await call()
  } catch {
    return undefined
  }
}

function isBlock(answer: LimitAnswer | Decided): boolean {
  return answer.reason === 'blocked' && !answer.blockedByPlan
}

/** Of its real key, only a block or a failure refuses a preflight. */
export function preflightAnswer<Answer extends LimitAnswer>(answer: Answer): Answer {
  if (answer.allowed || answer.failure !== undefined) return answer
  if ([answer, ...(answer.steps ?? [])].some(isBlock)) return answer
  const { 'retry-after': _, ...headers } = answer.headers
  return { ...answer, allowed: true, retryAfterMs: 0, headers }
}

/** Whether the count of a preflight refuses it. It has no credentials, so a plan of 0 says nothing. */
export function refusesPreflight(answer: LimitAnswer | undefined): boolean {
  if (answer?.failure !== undefined) return !answer.allowed
  return [answer, ...(answer?.steps ?? [])].some((one) => one?.reason === 'over_limit')
}

/** A preflight under one rule. */
export interface PreflightStep {
  /** Reads the real key or the address, which may be blocked. */
  readonly probe: Step
  /** Gives the step that counts the preflight. Absent if the limit of the request that follows is unknown. */
  readonly count?: () => Step
}

/** The options of a limit for one rule. */
interface RuleOptions {
  readonly rule: string
  readonly key?: unknown
  readonly cost?: unknown
  readonly descriptors?: unknown
  readonly limits?: unknown
}

/** Browsers send no API key with a preflight, so many have no key. */
const { keyed: KEYED, keyless: KEYLESS } = PREFLIGHT_PREFIXES

/**
 * A preflight counts like a request, but under a key of its own for its address. Each request that passes
 * returns that token. So browsers use up nothing, and guesses in the form of preflights have the limit of
 * the rule.
 */
export class Preflights {
  /** The last preflight that this limit has counted, for each rule and prefix. */
  readonly #counted = new Map<string, { readonly prefix: string; readonly step: Step }>()
  readonly #adjust: Adjust
  readonly #fit: (key: string) => string
  readonly #warnings: WarningLog

  /** `fit` hashes a key that is too long. */
  constructor(adjust: Adjust, fit: (key: string) => string, warnings: WarningLog) {
    this.#adjust = adjust
    this.#fit = fit
    this.#warnings = warnings
  }

  /** False if the CORS handler comes first. Then requests have nothing to return. */
  get haveCounted(): boolean {
    return this.#counted.size > 0
  }

  /**
   * `address` is the key of the client's address. Without it, the key takes its place. `build` calls the
   * functions for descriptors and limits.
   */
  async stepOf(
    options: RuleOptions,
    given: string | undefined,
    address: string | undefined,
    build: (key: string) => Step | Promise<Step>,
  ): Promise<PreflightStep> {
    const { rule, cost, descriptors, limits } = options
    // The plan of a key follows from credentials, and the free plan must not refuse those who pay.
    const hasOwnKey = given !== undefined && given !== address
    const lacksPlan =
      !hasOwnKey &&
      options.key !== undefined &&
      (descriptors !== undefined || typeof limits === 'function')
    const key = given ?? (lacksPlan ? undefined : address)
    const probe = key === undefined ? undefined : await unlessItFails(() => build(key))
    if (probe === undefined)
      return { probe: { rule, key: given ?? address ?? 'preflight', cost: 0 } }
    if (lacksPlan) return { probe }
    const prefix = given === undefined ? KEYLESS : KEYED
    const count = () => {
      const step = { ...probe, cost: typeof cost === 'function' ? 1 : (cost as Step['cost']) }
      this.#counted.set(prefix + rule, { prefix, step })
      return { ...step, key: this.#fit(prefix + (address ?? probe.key)) }
    }
    return { probe, count }
  }

  /**
   * Call it for a request with `Origin`. It has no steps if it is skipped. A refused one still returns the
   * token of a preflight without a key, because the browsers of other keys at its address need that.
   */
  async giveBack(
    steps: readonly Step[],
    address: string | undefined,
    passes: boolean,
  ): Promise<void> {
    const refunds = [...this.#counted.values()].map(({ prefix, step }) => {
      const key = steps.find(({ rule }) => rule === step.rule)?.key
      const owner = address ?? key
      const returns = passes || (prefix === KEYLESS && key !== undefined)
      return (
        returns &&
        owner !== undefined &&
        this.#adjust('refund', { ...step, key: this.#fit(prefix + owner) })
      )
    })
    await Promise.allSettled(refunds)
  }

  /**
   * A preflight lacks the fields from which apps get descriptors and limits. If the limiter rejects
   * these, it is asked without them. Undefined if it rejects that too.
   */
  async probe<Result>(
    steps: readonly Step[],
    check: (steps: readonly Step[]) => Result | Promise<Result>,
  ): Promise<Result | undefined> {
    const plain = steps.map(({ rule, key }) => ({ rule, key, cost: 0 }))
    return (
      (await this.unlessRejected(() => check(distinct(steps)))) ??
      this.unlessRejected(() => check(distinct(plain)), true)
    )
  }

  async unlessRejected<Result>(
    check: () => Result | Promise<Result>,
    isMistake = false,
  ): Promise<Result | undefined> {
    try {
      return await check()
    } catch (error) {
      if (!(error instanceof WeirRequestError)) throw error
      if (isMistake) reportRejection(error, this.#warnings)
      return undefined
    }
  }
}

/** Two steps of one rule that lack their keys are the same. */
export function distinct(steps: readonly Step[]): Step[] {
  return [...new Map(steps.map((step) => [`${step.rule} ${step.key}`, step])).values()]
}
