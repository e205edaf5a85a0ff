import type { Step } from '../../client/client.ts'
import type { Adjust } from '../../guard/limiter-result.ts'
import { RecentMap } from '../../guard/recent-map.ts'
import type { Warnings } from '../warnings.ts'

const KEYS_MAX = 10_000
/** How long after the end of a request a refund of the app is still taken for its permit. */
const LATE_REFUND_MS = 60_000

/** The permits of one key in this process, in numbers of checks. */
interface KeyPermits {
  /** Of requests whose handler runs. */
  held: number
  /** Those of `held` that the app has refunded. */
  refunded: number
  /** Returned by the middleware, and not refunded by the app since. */
  returned: number
  returnedMs: number
  /** Taken by the app without the middleware. */
  own: number
  /** All that were sent back. It only grows. */
  sent: number
}

/**
 * Up to release 0.3.0, apps refund the permits of their requests. Since 0.4.0, the middleware does. Here
 * the first of the two returns a permit, and the second does nothing.
 */
export class PermitLedger {
  readonly #keys = new RecentMap<KeyPermits>(KEYS_MAX)
  /** The rules under which requests have taken permits. */
  readonly #rules = new Set<string>()
  readonly #warnings: Warnings

  constructor(warnings: Warnings) {
    this.#warnings = warnings
  }

  hold(step: Step): void {
    this.#rules.add(step.rule)
    this.#open(step).held += 1
  }

  /** False if the app has returned the permit. */
  end(step: Step): boolean {
    const permits = this.#open(step)
    permits.held = Math.max(0, permits.held - 1)
    if (permits.refunded > 0) {
      permits.refunded -= 1
      return false
    }
    permits.returned = recentlyReturned(permits) + 1
    permits.returnedMs = performance.now()
    permits.sent += 1
    return true
  }

  /** Warns if the limiter has fewer permits in use than the requests of this process hold. */
  verify(step: Step, refund: ReturnType<Adjust>): void {
    const permits = this.#open(step)
    const { held, refunded, sent } = permits
    const compare = ({ limit, remaining, consistency }: Awaited<typeof refund>) => {
      const stillHeld = held - refunded - (permits.sent - sent)
      const isHealthy = consistency === 'exact' || consistency === 'bounded'
      if (!isHealthy || limit - remaining >= stillHeld) return
      this.#warnings.once(
        `More requests run under the rule "${step.rule}" than have a permit. If the app refunds permits with another client or in another process, remove that: the middleware returns them. Otherwise raise "expires".`,
      )
    }
    refund.then(compare, () => undefined)
  }

  /** The app has taken tokens without the middleware. */
  noteTaken(step: Step, isPermit: boolean): void {
    if (isPermit || this.#rules.has(step.rule)) this.#open(step).own += 1
  }

  /** Call it for a refund of the app. False if the permit has returned already. */
  takeRefund(step: Step): boolean {
    const permits = this.#keys.get(idOf(step))
    if (permits === undefined) return true
    if (permits.own > 0) permits.own -= 1
    else if (recentlyReturned(permits) > 0) {
      permits.returned -= 1
      this.#warnings.once(
        `The app refunds permits of the rule "${step.rule}" that have returned when their handler ended. These refunds have no effect: remove them. For work that goes on after the response, take the permit with "check" instead of the middleware.`,
      )
      return false
    } else if (permits.refunded < permits.held) permits.refunded += 1
    permits.sent += 1
    return true
  }

  #open(step: Step): KeyPermits {
    const id = idOf(step)
    const none = { held: 0, refunded: 0, returned: 0, returnedMs: 0, own: 0, sent: 0 }
    const permits = this.#keys.get(id) ?? none
    this.#keys.set(id, permits)
    return permits
  }
}

function recentlyReturned({ returned, returnedMs }: KeyPermits): number {
  return performance.now() - returnedMs < LATE_REFUND_MS ? returned : 0
}

function idOf({ rule, key }: Step): string {
  return `${rule} ${key}`
}
