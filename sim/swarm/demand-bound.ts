import { SETTLEMENT_RULE } from '../../src/core/limiter/adjustments/settlement.ts'
import { type Experiment, isHashOf } from '../engine/experiment.ts'
import { SETTLE_ATTEMPTS_MAX } from '../engine/workload/corrections.ts'
import { type Flow, keyNames } from '../engine/workload/workload.ts'

/** A node leaves this part of a timeout for the way back to the client. */
const RETURN_SHARE = 0.4
const RETURN_MS_MAX = 20

/** An upper bound of the tokens that clients of an experiment can request for one key. */
export class DemandBound {
  readonly #flows: readonly Flow[]
  /** Clients do not know this key. It marks one reservation as settled. */
  readonly #isSettlementKey: boolean
  /** A targeted crash requests unlimited tokens at the worst moment. */
  readonly #hasTargetedCrash: boolean

  /** `key` is the key's hash in hex. */
  constructor(experiment: Experiment, rule: string, key: string) {
    const isThisKey = (name: string) => isHashOf(experiment, rule, name, key)
    this.#isSettlementKey = rule === SETTLEMENT_RULE.name
    this.#flows = experiment.workload.filter(
      (flow) => flow.rule === rule && keyNames(flow.keys).some(isThisKey),
    )
    this.#hasTargetedCrash = experiment.faults.some(
      (fault) => fault.type === 'targeted-crash' && fault.rule === rule && isThisKey(fault.key),
    )
  }

  /**
   * The shortest time after which a second node is asked, because the client does not wait much
   * longer. Infinite if no client of this key has a timeout.
   */
  get hedgeMsMin(): number {
    const deadlinesMs = this.#flows.map(({ timeoutMs = Number.POSITIVE_INFINITY }) => {
      return timeoutMs - Math.min(RETURN_MS_MAX, timeoutMs * RETURN_SHARE)
    })
    return Math.min(...deadlinesMs) / 2
  }

  /** Whether clients refund tokens of this key. */
  get hasRefunds(): boolean {
    return this.#flows.some(({ corrections = [] }) => {
      return corrections.some(({ type }) => type === 'refund' || type === 'settle')
    })
  }

  /**
   * The maximum tokens requested in a period. A flow with many keys may request this one every
   * time.
   */
  tokensWithin(fromMs: number, untilMs: number): number {
    if (this.#hasTargetedCrash) return Number.POSITIVE_INFINITY
    if (this.#isSettlementKey) return SETTLE_ATTEMPTS_MAX
    return this.#flows.reduce((sum, flow) => {
      const spanMs = Math.min(untilMs, flow.untilMs) - Math.max(fromMs, flow.fromMs)
      return spanMs < 0 ? sum : sum + checksMaxIn(flow, spanMs) * (flow.cost?.max ?? 1)
    }, 0)
  }
}

function checksMaxIn({ arrivals }: Flow, spanMs: number): number {
  switch (arrivals.type) {
    case 'steady':
      // Jitter shortens intervals by up to a half.
      return 1 + Math.floor((2 * spanMs) / arrivals.everyMs)
    case 'bursts':
      return arrivals.checks * (1 + Math.floor(spanMs / arrivals.everyMs))
    case 'clients':
    case 'polite':
      return arrivals.clients * (1 + Math.floor(spanMs / Math.max(1, arrivals.thinkMs)))
  }
}
