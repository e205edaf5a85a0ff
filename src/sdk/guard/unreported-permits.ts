import type { NodeAnswer, ReserveAnswer } from '../client/answer.ts'
import type { Client, Step } from '../client/client.ts'
import { hasOneLimit, RESERVATION_MS_MAX } from './limiter-result.ts'
import type { WarningLog } from './warnings.ts'

const RESERVATION_MS_DEFAULT = 60_000
/** Limits can change. A refund under a limit that has no permits would turn it off. */
const PERMITS_KNOWN_MS = 10_000
const RETRY_MS = 1_000
/** Number of different limits that are examined. */
const POLICIES_MAX = 1_000

interface Finding {
  hasPermits: boolean | Promise<boolean>
  untilMs: number
}

/**
 * A node of release 0.3.0 does not say that a check has taken a permit. But a reservation under a limit of
 * permits lasts until they expire, so reservations without a cost show it.
 */
export class UnreportedPermits {
  readonly #client: Partial<Pick<Client, 'reserve'>>
  readonly #warnings: WarningLog
  /** By the field `RateLimit-Policy`, which names the rule and its limits. */
  readonly #findings = new Map<string, Finding>()

  constructor(client: Partial<Pick<Client, 'reserve'>>, warnings: WarningLog) {
    this.#client = client
    this.#warnings = warnings
  }

  /** Returns the answer, with `permit` if it has taken one. */
  mark<Answer extends ReserveAnswer>(step: Step, answer: Answer): Answer | Promise<Answer> {
    const policies = answer.failure === undefined ? suspectedPolicies(step, answer) : undefined
    const hasPermits = policies !== undefined && this.#hasPermits(policies, step)
    if (hasPermits === false) return answer
    return Promise.resolve(hasPermits).then((isPermit) => {
      if (!isPermit) return answer
      if (hasOneLimit(policies, step.rule)) return { ...answer, permit: true }
      this.#warnings.once(
        `The middleware does not return the permits of the rule "${step.rule}", because a node of release 0.3.0 would also return the tokens of its other limits: upgrade the nodes, or put the limits into two rules.`,
      )
      return answer
    })
  }

  #hasPermits(policies: string, step: Step): boolean | Promise<boolean> {
    const known = this.#findings.get(policies)
    if (known !== undefined && performance.now() < known.untilMs) return known.hasPermits
    if (known === undefined && this.#findings.size >= POLICIES_MAX) return false
    const note = (hasPermits: boolean, forMs: number) => {
      this.#findings.set(policies, { hasPermits, untilMs: performance.now() + forMs })
      return hasPermits
    }
    const hasPermits = this.#ask(step).then(
      (found) => note(found, found ? PERMITS_KNOWN_MS : Number.POSITIVE_INFINITY),
      () => note(known?.hasPermits === true, RETRY_MS),
    )
    this.#findings.set(policies, { hasPermits, untilMs: Number.POSITIVE_INFINITY })
    return hasPermits
  }

  async #ask({ rule, key, descriptors, limits }: Step): Promise<boolean> {
    const lifetimeMs = async (forMs?: number) => {
      const check = { rule, key, descriptors, limits, cost: 0, forMs }
      const answer = await this.#client.reserve?.(check)
      if (answer?.failure !== undefined || answer?.allowed === false) throw new Error('not known')
      return answer?.expiresInMs
    }
    const usualMs = await lifetimeMs()
    if (usualMs === undefined) return false
    if (usualMs !== RESERVATION_MS_DEFAULT) return true
    return (await lifetimeMs(RESERVATION_MS_MAX)) === RESERVATION_MS_DEFAULT
  }
}

/** The field `RateLimit-Policy` of an answer that may have taken a permit without saying so. */
function suspectedPolicies(step: Step, answer: NodeAnswer): string | undefined {
  if (!answer.allowed || answer.permit || answer.steps !== undefined || step.cost === 0) return
  const policies = answer.headers['ratelimit-policy']
  if (policies === undefined || !hasOneLimit(policies, step.rule)) return policies
  // A permit that was just taken expires after the whole period. A bucket is full again before that.
  const seconds = Number(/;w=(\d+)/.exec(policies)?.[1] ?? 0)
  return answer.resetMs >= seconds * 1_000 ? policies : undefined
}
