import { AsyncLocalStorage } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Step } from '../../client/client.ts'
import type { Adjust } from '../../guard/limiter-result.ts'
import { RecentMap } from '../../guard/recent-map.ts'
import type { Warnings } from '../warnings.ts'

const KEYS_MAX = 10_000
/** Timers and connections that a handler opens keep its context. After this time, it means nothing. */
const LATE_REFUND_MS = 60_000
const WHILE_HELD = Number.POSITIVE_INFINITY

/** The steps of the request whose code runs. Node tracks nothing until a request takes a permit. */
const running = new AsyncLocalStorage<Step[]>()
const stepsByResponse = new WeakMap<object, Step[]>()

/** Runs the handler of a request with permits, and the listeners of its events, in its context. */
export function runAsHolder(steps: readonly Step[], response: ServerResponse, next: () => void) {
  const all = stepsByResponse.get(response) ?? []
  stepsByResponse.set(response, all)
  all.push(...steps)
  for (const emitter of [response, response.req].filter(Boolean) as EventEmitter[]) {
    const { emit } = emitter
    emitter.emit = (...args) => running.run(all, () => Reflect.apply(emit, emitter, args))
  }
  running.run(all, next)
}

/**
 * Up to release 0.3.0, a request refunds its own permit. Since 0.4.0, the middleware does. The first of
 * the two returns it. All other refunds are sent as they are.
 */
export class PermitLedger {
  /** For each permit that its request has not refunded: until when it can do that. */
  readonly #refundableUntilMs = new WeakMap<Step, number>()
  /** Permits that requests have taken and returned, and those that the app holds by its own checks. */
  readonly #keys = new RecentMap<{ taken: number; returned: number; own: number }>(KEYS_MAX)
  /** The rules under which requests have taken permits. */
  readonly #rules = new Set<string>()
  readonly #warnings: Warnings

  constructor(warnings: Warnings) {
    this.#warnings = warnings
  }

  hold(step: Step): void {
    this.#rules.add(step.rule)
    this.#refundableUntilMs.set(step, WHILE_HELD)
    this.#countsOf(step).taken += 1
  }

  /** False if the request has returned the permit. */
  end(step: Step): boolean {
    if (!this.#refundableUntilMs.has(step)) return false
    this.#refundableUntilMs.set(step, performance.now() + LATE_REFUND_MS)
    this.#countsOf(step).returned += 1
    return true
  }

  /** Warns if the limiter has fewer permits in use than the requests of this process hold. */
  verify(step: Step, refund: ReturnType<Adjust>): void {
    const counts = this.#countsOf(step)
    const { taken } = counts
    const compare = ({ limit, remaining, consistency }: Awaited<typeof refund>) => {
      const isHealthy = consistency === 'exact' || consistency === 'bounded'
      if (!isHealthy || limit - remaining >= taken - counts.returned) return
      this.#warnings.once(
        `More requests run under the rule "${step.rule}" than have a permit. If the app refunds their permits with another client or outside their handlers, remove that: the middleware returns them. Otherwise raise "expires".`,
      )
    }
    refund.then(compare, () => undefined)
  }

  /** The app has taken tokens without the middleware. */
  noteTaken(step: Step, isPermit: boolean): void {
    if (isPermit || this.#rules.has(step.rule)) this.#countsOf(step).own += 1
  }

  /** Call it for a refund of the app. False if it is for a permit that has returned already. */
  takeRefund({ rule, key, cost = 1 }: Step): boolean {
    const counts = this.#keys.get(`${rule} ${key}`)
    if (counts !== undefined && counts.own > 0) {
      counts.own -= 1
      return true
    }
    for (const step of running.getStore() ?? []) {
      const untilMs = this.#refundableUntilMs.get(step) ?? 0
      const isSame = step.rule === rule && step.key === key && (step.cost ?? 1) === cost
      if (!isSame || untilMs < performance.now()) continue
      this.#refundableUntilMs.delete(step)
      if (untilMs === WHILE_HELD) this.#countsOf(step).returned += 1
      this.#warnings.once(
        `A request refunds its own permit of the rule "${rule}", which returns only once: remove the refund, because the middleware sends it. If it is for a permit of another process, send it with a second client.`,
      )
      return untilMs === WHILE_HELD
    }
    return true
  }

  #countsOf({ rule, key }: Step) {
    const counts = this.#keys.get(`${rule} ${key}`) ?? { taken: 0, returned: 0, own: 0 }
    this.#keys.set(`${rule} ${key}`, counts)
    return counts
  }
}
