import { problem } from '../../protocols/server/problem.ts'
import { isPreflight } from '../../rules/matching/request-facts.ts'
import type { Step } from '../client/client.ts'
import { addressKey } from '../client/keys.ts'
import { WeirRequestError } from '../client/request-error.ts'
import type { Denial } from './denial.ts'
import type { LimitAnswer } from './limiter-result.ts'
import { reportRejection } from './reports.ts'
import type { WarningLog } from './warnings.ts'

const MINUTE_MS = 60_000
/** A page can send all its preflights before its first request. */
const ALLOWANCE = 1_000
/** Each request address has the preflights of this many clients, whatever its keys are. */
const SHARES = 5
/** With more addresses, the next minute begins early. A shared count would let a flood refuse them all. */
const ADDRESSES_MAX = 10_000

/** A browser sends no body with a preflight, so a request that has one counts like any other. */
export function isBrowserPreflight(request: Parameters<typeof isPreflight>[0]): boolean {
  const { header } = request
  return isPreflight(request) && !Number(header('content-length')) && !header('transfer-encoding')
}

/** For a preflight that lacks its key, or what selects its limits: browsers add no API key to it. */
export function keylessStep(rule: string, key = 'preflight'): Step {
  return { rule, key, cost: 0 }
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

function isBlock(answer: LimitAnswer): boolean {
  return answer.reason === 'blocked' && !answer.blockedByPlan
}

/** Only a block or a failure refuses a preflight. It has no credentials, so its plan says nothing. */
export function preflightAnswer<Answer extends LimitAnswer>(answer: Answer): Answer {
  if (answer.allowed || answer.failure !== undefined) return answer
  if ([answer, ...(answer.steps ?? [])].some(isBlock)) return answer
  const passed = { ...answer, allowed: true, retryAfterMs: 0 }
  if (!('headers' in answer)) return passed
  const { 'retry-after': _, ...headers } = answer.headers as Record<string, string>
  return { ...passed, headers }
}

/** Each address has 1,000 preflights a minute, and one more for each of its requests that passes. */
export class Preflights {
  /** By request address and client. The other counts are by request address. */
  readonly #used = new Map<string, number>()
  readonly #totals = new Map<string, number>()
  readonly #earned = new Map<string, number>()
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

  /** Call it for each request that passes and is no preflight. */
  earn(address: string | null | undefined): void {
    this.#renew()
    const network = addressKey(address) ?? ''
    this.#earned.set(network, (this.#earned.get(network) ?? 0) + 1)
  }

  /** Counts a preflight that the limiter has not refused, or returns its denial. */
  admit(steps: readonly Step[], address: string | null | undefined): Denial | undefined {
    const leftMs = this.#renew()
    const network = addressKey(address) ?? ''
    // Behind a proxy, only the key may have the address of the client.
    const named = steps.map(({ key }) => addressKey(key.split('/')[0])).find(Boolean) ?? network
    const client = `${network} ${named}`
    const share = ALLOWANCE + (this.#earned.get(network) ?? 0)
    const used = this.#used.get(client) ?? 0
    const total = this.#totals.get(network) ?? 0
    if (used >= share || total >= SHARES * share) return this.#deny(steps[0] as Step, leftMs)
    this.#used.set(client, used + 1)
    this.#totals.set(network, total + 1)
    return undefined
  }

  /** Begins the next minute if it is due. Returns the milliseconds until the minute ends. */
  #renew(): number {
    const nowMs = performance.now()
    if (
      nowMs >= this.#minuteEndMs ||
      Math.max(this.#totals.size, this.#earned.size) > ADDRESSES_MAX
    ) {
      this.#used.clear()
      this.#totals.clear()
      this.#earned.clear()
      this.#minuteEndMs = nowMs + MINUTE_MS
    }
    // Clients can choose their keys, so many keys must not renew the totals.
    if (this.#used.size > ADDRESSES_MAX) this.#used.clear()
    return Math.ceil(this.#minuteEndMs - nowMs)
  }

  #deny({ rule }: Step, retryAfterMs: number): Denial {
    this.#warnings.once(
      `A client of the rule "${rule}" sends too many preflights, and gets 429. If they come from browsers, put the CORS handler first, before the limit.`,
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
