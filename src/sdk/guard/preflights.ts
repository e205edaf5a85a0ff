import { problem } from '../../protocols/server/problem.ts'
import { isPreflight } from '../../rules/matching/request-facts.ts'
import type { Step } from '../client/client.ts'
import { WeirRequestError } from '../client/request-error.ts'
import type { Denial } from './denial.ts'
import type { LimitAnswer } from './limiter-result.ts'
import { reportRejection } from './reports.ts'
import type { WarningLog } from './warnings.ts'

const MINUTE_MS = 60_000
/** Browsers also send preflights for requests that are then refused. */
const SPARE_PREFLIGHTS = 10
/** For each minute, if it is not known how many requests the limits allow. */
const ALLOWANCE_DEFAULT = 1_000
/** Further keys share one count. */
const KEYS_MAX = 10_000
/** The rule, quota and window of an item of `RateLimit-Policy`, such as `"login/2";q=30;w=3600`. */
const POLICY = /"([^"]*?)(?:\/\w+)?";q=(\d+);w=(\d+)/g

/** A browser sends no body with a preflight, so a request that has one counts like any other. */
export function isBrowserPreflight(request: Parameters<typeof isPreflight>[0]): boolean {
  const { header } = request
  return isPreflight(request) && !Number(header('content-length')) && !header('transfer-encoding')
}

const keylessSteps = new WeakSet<Step>()

/** For a preflight that lacks its key, or what selects its limits: browsers add no API key to it. */
export function keylessStep(rule: string, key = 'preflight'): Step {
  const step = { rule, key, cost: 0 }
  keylessSteps.add(step)
  return step
}

/** Undefined if a function of the app fails: it may rely on credentials, which no preflight has. */
export function unlessItFails<Value>(
  call: () => Value | Promise<Value>,
): Value | undefined | Promise<Value | undefined> {
  try {
    const value = call()
    const isPromise = typeof (value as Promise<Value> | undefined)?.then === 'function'
    return isPromise ? Promise.resolve(value).catch(() => undefined) : value
  } catch {
    return undefined
  }
}

/** Only a block or a failure refuses a preflight. Without credentials, it may be in the wrong tier. */
export function preflightAnswer<Answer extends LimitAnswer>(answer: Answer): Answer {
  if (answer.allowed || answer.failure !== undefined) return answer
  if ([answer, ...(answer.steps ?? [])].some(({ reason }) => reason === 'blocked')) return answer
  const passed = { ...answer, allowed: true, retryAfterMs: 0 }
  if (!('headers' in answer)) return passed
  const { 'retry-after': _, ...headers } = answer.headers as Record<string, string>
  return { ...passed, headers }
}

/**
 * A CORS preflight is checked with cost 0, and each process admits for a key 10 more preflights per
 * minute than its limits allow requests.
 */
export class Preflights {
  /** `RateLimit-Policy` shows permits like a rate, but they allow any number of requests. */
  readonly rulesWithPermits = new Set<string>()
  readonly #counts = new Map<string, number>()
  readonly #warnings: WarningLog
  #minuteEndMs = 0

  constructor(warnings: WarningLog) {
    this.#warnings = warnings
  }

  /**
   * A preflight lacks the fields from which apps get descriptors and limits. If the limiter rejects
   * these, it is asked without them. Undefined if it rejects that too, as for an unknown rule.
   */
  ask<Result>(
    steps: readonly Step[],
    check: (steps: readonly Step[]) => Result | Promise<Result>,
    isLastTry = false,
  ): Result | undefined | Promise<Result | undefined> {
    const onError = (error: unknown) => {
      if (!(error instanceof WeirRequestError)) throw error
      if (isLastTry) return void reportRejection(error, this.#warnings)
      const plain = new Map(
        steps.map(({ rule, key }) => [`${rule} ${key}`, { rule, key, cost: 0 }]),
      )
      return this.ask([...plain.values()], check, true)
    }
    try {
      const result = check(steps)
      return result instanceof Promise ? result.catch(onError) : result
    } catch (error) {
      return onError(error)
    }
  }

  /** Counts a preflight that the limiter has not refused, or returns its denial. */
  admit(steps: readonly Step[], policies = ''): Denial | undefined {
    const nowMs = performance.now()
    if (nowMs >= this.#minuteEndMs) {
      this.#counts.clear()
      this.#minuteEndMs = nowMs + MINUTE_MS
    }
    const raised: [string, number][] = []
    for (const step of steps) {
      const own = `${step.rule} ${step.key}`
      const id = this.#counts.size < KEYS_MAX || this.#counts.has(own) ? own : ''
      const count = this.#counts.get(id) ?? 0
      const allowance = id === own ? this.#allowanceOf(step, policies) : ALLOWANCE_DEFAULT
      if (count >= allowance) return this.#deny(step, Math.ceil(this.#minuteEndMs - nowMs))
      raised.push([id, count + 1])
    }
    for (const [id, count] of raised) this.#counts.set(id, count)
    return undefined
  }

  #allowanceOf(step: Step, policies: string): number {
    if (keylessSteps.has(step) || this.rulesWithPermits.has(step.rule)) return ALLOWANCE_DEFAULT
    const requests = [...policies.matchAll(POLICY)]
      .filter(([, rule]) => rule === step.rule || rule === encodeURIComponent(step.rule))
      .map(([, , quota, seconds]) => Number(quota) * (1 + Math.floor(60 / Number(seconds))))
    return requests.length === 0 ? ALLOWANCE_DEFAULT : SPARE_PREFLIGHTS + Math.min(...requests)
  }

  #deny({ rule }: Step, retryAfterMs: number): Denial {
    this.#warnings.once(
      `A key of the rule "${rule}" sends too many preflights, and gets 429. If they come from browsers, put the CORS handler first, before the limit.`,
    )
    const seconds = `${Math.ceil(retryAfterMs / 1_000)}`
    const body = problem('quota_exceeded', `Too many preflights: retry in ${seconds} s.`, {
      'violated-policies': [rule],
      retryAfterMs,
    })
    return {
      allowed: false,
      status: body.status,
      headers: { 'retry-after': seconds },
      problem: body,
    }
  }
}
