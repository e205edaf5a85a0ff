import type { Membership } from '../../../../cluster/membership/membership.ts'
import { type AdaptTargets, type Factor, nextFactor } from './factor.ts'
import { LATENCIES_MAX, LoadTotals, type RequestGroup } from './load-totals.ts'
import {
  FACTOR_EXPIRY_MS,
  factorOf,
  type Hold,
  holdOf,
  mergeState,
  NO_STATE,
  type SharedState,
} from './shared-state.ts'

export const ROUND_MS = 1_000
/** Half a round. The load that a slower node reports is lost. */
export const REPORT_TIMEOUT_MS = 500

export interface Question {
  /** The name of the rule. A node on which it is not adaptive does not answer. */
  readonly name: string
  readonly state: SharedState
  /** True if the leader collects the load. False if the sender only passes on its state. */
  readonly takesReports: boolean
}

/** Empty unless the question has `takesReports`. */
export interface Report {
  readonly state?: SharedState
  readonly requests?: readonly RequestGroup[]
}

export type Members = Pick<Membership, 'self' | 'placement' | 'unreachable'>

/**
 * What one node knows and decides about one adaptive rule.
 *
 * The leader of a rule is the first reachable node on the ring for its name, so each side of a
 * split has one. Each second, the leader collects the load from all nodes, computes the factor and
 * sends it to them. The nodes report their own factor, too, so a new leader continues where the
 * former one stopped.
 */
export class RuleController<Targets extends AdaptTargets = AdaptTargets> {
  readonly name: string
  adapt: Targets
  /** The place of the name on the ring. */
  readonly #hash: number
  #state = NO_STATE
  /** The reported load that no decision has used yet. */
  #totals = new LoadTotals()
  /** When a leader last collected the load. */
  #askedMs = 0
  #isInRound = false
  #hasAsked = false

  constructor(name: string, hash: number, adapt: Targets) {
    this.name = name
    this.#hash = hash
    this.adapt = adapt
  }

  get state(): SharedState {
    return this.#state
  }

  factorAt(nowMs: number): Factor {
    return factorOf(this.adapt, this.#state, nowMs)
  }

  /** An application reports its load. */
  report(requests: readonly RequestGroup[]): void {
    for (const group of requests) this.#totals.add(group)
  }

  /** An operator's order for `forMs`; 0 lets the rule adapt again. Returns a question for all nodes. */
  hold(type: Hold['type'], forMs: number, nowMs: number): Question {
    const atMs = Math.max(nowMs, this.#state.hold.atMs + 1)
    const hold = { type, atMs, untilMs: forMs === 0 ? 0 : nowMs + forMs }
    this.#state = { ...this.#state, hold }
    return this.#question(false)
  }

  /**
   * Call it every `ROUND_MS`. The leader gets a question for all nodes, itself included, and must
   * pass their reports to `endRound`.
   */
  startRound(members: Members, nowMs: number): Question | undefined {
    if (!this.#isLeader(members, nowMs)) {
      if (nowMs - this.#askedMs > FACTOR_EXPIRY_MS) this.#totals = new LoadTotals()
      return undefined
    }
    if (this.#isInRound) return undefined
    this.#isInRound = true
    return this.#question(true)
  }

  /**
   * A node that starts would apply the full limits until the next round. So it gets one question for
   * all nodes as soon as it knows them, and must pass their reports to `learn`.
   */
  firstQuestion({ placement, self }: Members): Question | undefined {
    if (this.#hasAsked || placement.members.every((id) => id === self.id)) return undefined
    this.#hasAsked = true
    return this.#question(true)
  }

  /** Takes the latest factor. The load stays here until a leader uses it. */
  learn(reports: readonly Report[], nowMs: number): void {
    for (const { state, requests = [] } of reports) {
      if (state !== undefined) this.#state = mergeState(this.#state, state, nowMs)
      this.report(requests.slice(0, LATENCIES_MAX))
    }
  }

  answer({ state, takesReports }: Question, nowMs: number): Report {
    this.#state = mergeState(this.#state, state, nowMs)
    if (!takesReports) return {}
    const requests = this.#totals.groups
    this.#totals = new LoadTotals()
    this.#askedMs = nowMs
    return { state: this.#state, requests }
  }

  /** Computes the next factor. Returns a question for all nodes if the percent has changed. */
  endRound(reports: readonly Report[], nowMs: number): Question | undefined {
    this.#isInRound = false
    this.learn(reports, nowMs)
    const last = this.factorAt(nowMs)
    const isHeld = holdOf(this.#state, nowMs) !== undefined
    const next = isHeld
      ? { ...last, decidedMs: nowMs }
      : nextFactor(this.adapt, last, this.#totals, nowMs)
    if (next !== undefined) this.#totals = new LoadTotals()
    const factor = next ?? last
    // An order hides the percent that the nodes have stored. It must not return after the order.
    const isKnown = [last, this.#state.factor].every(({ percent }) => percent === factor.percent)
    this.#state = { ...this.#state, factor, atMs: Math.max(nowMs, this.#state.atMs + 1) }
    return isKnown ? undefined : this.#question(false)
  }

  #isLeader(members: Members, nowMs: number): boolean {
    const unreachable = members.unreachable(nowMs)
    const candidates = members.placement.preferenceList(this.#hash, unreachable.size + 1)
    return candidates.find((id) => !unreachable.has(id)) === members.self.id
  }

  #question(takesReports: boolean): Question {
    return { name: this.name, state: this.#state, takesReports }
  }
}
