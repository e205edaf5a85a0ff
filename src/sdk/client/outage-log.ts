import type { FallbackAnswer } from './answer.ts'
import { ForeignResponse, type LimiterFailure, ruleNamedIn } from './failure.ts'
import { warn } from './warn.ts'

/** The beginning of an outage is logged at most this often. */
const PAUSE_MS = 10_000

/** The failures in answers of Weir's clients. An app's own client may log nothing. */
export const loggedFailures = new WeakSet<object>()

/** Names the rule about which the application and the nodes disagree. */
export function ruleFailureText({ allowed, rule, failure }: FallbackAnswer): string {
  const [policy, effect] = allowed
    ? ['open', 'it limits nothing']
    : ['closed', 'its checks are refused']
  const name = ruleNamedIn(failure.detail) ?? rule
  return `Weir fails ${policy} for the rule "${name}", so ${effect} (${failure.code}): ${failure.detail}`
}

/** Says once that checks get the answer of `onFailure`, and once that this has ended. */
export class OutageLog {
  readonly #text: string
  /** The checks without a node that no line has counted yet. */
  #checks = 0
  #firstMs = 0
  #lastMs = 0
  #isAnnounced = false
  /** Whether a line about this outage has said that the address is not that of a node. */
  #isAddressBlamed = false
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  /** The last failure that says more than that the node was not asked. */
  #cause: LimiterFailure | undefined

  constructor(onFailure: 'open' | 'closed') {
    const effect = onFailure === 'open' ? 'nothing is limited' : 'all checks are refused'
    this.#text = `Weir fails ${onFailure}, so ${effect}`
  }

  onFallback(failure: LimiterFailure, checks: number): void {
    const nowMs = performance.now()
    if (this.#checks === 0) this.#firstMs = nowMs
    this.#checks += checks
    this.#lastMs = nowMs
    if (failure.code !== 'circuit_open' || this.#cause === undefined) this.#cause = failure
    // The first checks of an application that asks itself may only miss their deadline.
    const isNews = this.#cause instanceof ForeignResponse && !this.#isAddressBlamed
    if (this.#isAnnounced ? isNews : nowMs >= this.#pausedUntilMs) this.#announce(nowMs)
  }

  /** While the circuit is open, only probes learn that the address is not that of a node. */
  onProbeFailure(failure: unknown): void {
    if (this.#checks > 0 && failure instanceof ForeignResponse) this.#cause = failure
  }

  /** A short outage during the pause is reported after it. */
  onAnswer(): void {
    if (this.#checks === 0) return
    if (!this.#isAnnounced) {
      const nowMs = performance.now()
      if (nowMs < this.#pausedUntilMs) return
      this.#announce(nowMs)
    }
    const seconds = ((this.#lastMs - this.#firstMs) / 1_000).toFixed(1)
    const checks = this.#checks === 1 ? '1 check' : `${this.#checks} checks`
    warn(`Weir decides again, after ${checks} in ${seconds} s without a node.`)
    this.#checks = 0
    this.#isAnnounced = false
  }

  #announce(nowMs: number): void {
    this.#isAnnounced = true
    this.#isAddressBlamed = this.#cause instanceof ForeignResponse
    this.#pausedUntilMs = nowMs + PAUSE_MS
    warn(`${this.#text} (${this.#cause?.code}): ${this.#cause?.message}`)
  }
}
