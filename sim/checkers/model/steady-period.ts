import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { hasQuotas, leasedRulesOf, waitingRulesOf, waitMsMaxOf } from '../../engine/experiment.ts'
import { isDivided } from '../../engine/regions.ts'
import type { OracleContext } from '../oracle.ts'
import { countRetentionMs, sliceMsOf } from './count-retention.ts'
import { STEADY_AFTER_MS } from './fault-timeline.ts'
import { hasFullTable } from './full-tables.ts'
import {
  isDraining,
  isSliding,
  type Meter,
  meterOf,
  opensOnFirstHit,
  ratePerMs,
  slidingMeterOf,
} from './meter.ts'
import type { ReferenceKey } from './reference-model.ts'

interface Uncertainty {
  /** By limit: the decider's level is exact when this meter is empty. */
  readonly meters: readonly Meter[]
  /** The time from which the uncertainty counts. */
  readonly sinceMs: number
}

/**
 * Knows for which keys the decider has the exact level. It has the exact level from the start, and
 * loses it after any disturbance: a new decider starts with a fold, which is up to B too high, or
 * with a debt that it kept. The level becomes exact again
 *
 * - draining: when a meter that starts that much higher is empty. The true meter and the decider's are
 *   then empty, too, and remain equal.
 * - aligned or calendar window: in the next window
 * - sliding window: when the period and the slice of the disturbance are over, if nothing is refunded
 * - otherwise: when nothing was admitted for a period and a slice, so that no window is open
 *
 * if there is no new disturbance. A penalty is also a disturbance if the debt exceeds the maximum,
 * or if the rule has a sliding window and another limit: then no count can contain the debt, and
 * only its decider knows when it ends. So is a debt of a rule with leases, because tokens that were
 * leased before can still be spent.
 *
 * A change of a key's limits is a disturbance, too: the decider then knows the times of earlier use
 * only by slices. So is a drain, whose tokens the ledger does not know. A lowered limit is none: it
 * leaves the level as it is. But slots at a lowered pace start after the meter has drained their tokens,
 * and the decider must count them again when the limit rises (invariant 38).
 *
 * Experiments are not applicable if clocks or rules differ, counts are inflated, or a table is
 * full. An honest decider may then be exact by its own data, which the oracle does not have.
 */
export class SteadyPeriod {
  readonly #context: OracleContext
  readonly #uncertainties = new Map<ReferenceKey, Uncertainty>()
  readonly #exactSinceMs = new Map<ReferenceKey, number>()
  readonly #overdrawnMs = new Map<ReferenceKey, number>()
  readonly #quotaRules: ReadonlySet<string>
  readonly #leaseRules: ReadonlySet<string>
  readonly #waitingRules: ReadonlySet<string>

  readonly #keys: 'whole' | 'divided'

  /** `keys`: whether it is for the keys that one node decides, or for those that regions divide. */
  constructor(context: OracleContext, keys: 'whole' | 'divided' = 'whole') {
    this.#keys = keys
    this.#context = context
    const { rules } = context.experiment
    const names = rules.map(({ name }) => name)
    this.#quotaRules = new Set(names.filter((name) => hasQuotas(context.experiment, name)))
    this.#waitingRules = waitingRulesOf(context.experiment)
    this.#leaseRules = leasedRulesOf(context.experiment)
  }

  /** Whether a decider can be exact in this experiment at all. */
  get isApplicable(): boolean {
    const { clocksDiffer, rulesDiffer, hasInflatedCounts } = this.#context.timeline
    const { world } = this.#context
    if (clocksDiffer || rulesDiffer || hasInflatedCounts) return false
    return !hasFullTable(world, world.nodeIds)
  }

  /**
   * Whether the decider has the exact level of this key now. Must be called for every admission and
   * penalty of the key with its cost in `passing`. At other times `passing` is 0.
   */
  isExact(key: ReferenceKey, passing: number): boolean {
    if (this.#quotaRules.has(key.rule)) return false
    const isForDivided = this.#keys === 'divided'
    if (isDivided(this.#context.experiment, key.rule, key.policies) !== isForDivided) return false
    const { lastDisturbanceMs, isSteady } = this.#context.timeline
    const overdrawnMs = this.#overdrawnMsOf(key)
    if (Math.max(lastDisturbanceMs, overdrawnMs) === Number.NEGATIVE_INFINITY) return true
    if (!isSteady) {
      this.#uncertainties.delete(key)
      return false
    }
    const sinceMs = Math.max(lastDisturbanceMs + STEADY_AFTER_MS, overdrawnMs)
    if ((this.#exactSinceMs.get(key) ?? 0) >= sinceMs) return true
    return this.#endsUncertainty(key, passing, sinceMs)
  }

  /** When the level became exact again. Earlier decisions need not be exact. */
  exactSinceMs(key: ReferenceKey): number {
    return this.#exactSinceMs.get(key) ?? Number.NEGATIVE_INFINITY
  }

  #overdrawnMsOf(key: ReferenceKey): number {
    const overdrawnMs = this.#overdrawnMs.get(key) ?? Number.NEGATIVE_INFINITY
    const loweredMs = this.#waitingRules.has(key.rule)
      ? this.#context.timeline.loweredUntilMs(key.rule)
      : Number.NEGATIVE_INFINITY
    return Math.max(overdrawnMs, loweredMs, key.inexactSinceMs)
  }

  /** Must be called for every claim. If the level was not exact, it is not exact now either. */
  onClaim(key: ReferenceKey): void {
    const sinceMs = Math.max(
      this.#context.timeline.lastDisturbanceMs + STEADY_AFTER_MS,
      this.#overdrawnMsOf(key),
    )
    const wasExact = (this.#exactSinceMs.get(key) ?? 0) >= sinceMs
    if (sinceMs === Number.NEGATIVE_INFINITY || wasExact) return
    this.#uncertainties.delete(key)
    this.#overdrawnMs.set(key, this.#context.world.nowMs)
  }

  /** Must be called for every penalty. */
  onPenalty(key: ReferenceKey, cost: number): void {
    const atMs = Math.floor(this.#context.world.nowMs)
    const isUnknown = key.policies.some((policy, index) => {
      const level = (key.meters[index] as Meter).levelAt(atMs)
      // Up to half of the burst may be leased and not spent yet.
      if (level > policy.burst / 2 && this.#leaseRules.has(key.rule)) return true
      if (isDraining(policy)) return level > policy.burst + this.#drainedTokensMax(policy)
      return level > policy.burst && key.policies.length > 1 && key.policies.some(isSliding)
    })
    if (isUnknown) this.#overdrawnMs.set(key, this.#context.world.nowMs)
    else this.isExact(key, cost)
  }

  /**
   * Reports a violation at the end of the current instant, unless the cluster was disturbed. An
   * observer sees a fallback's answer before the node reports the reason at the end of the turn.
   */
  reportIfUndisturbed(report: () => void): void {
    const { world } = this.#context
    const { lastDisturbanceMs } = this.#context.timeline
    const reportUnlessDisturbed = () => {
      if (this.#context.timeline.lastDisturbanceMs === lastDisturbanceMs) report()
    }
    world.scheduleAt(world.nowMs, () => world.scheduleAt(world.nowMs, reportUnlessDisturbed))
  }

  #endsUncertainty(key: ReferenceKey, passing: number, sinceMs: number): boolean {
    const atMs = Math.floor(this.#context.world.nowMs)
    let uncertainty = this.#uncertainties.get(key)
    if (uncertainty?.sinceMs !== sinceMs) {
      const meters = key.policies.map((policy) =>
        this.#uncertaintyMeter(policy, key.rule, Math.floor(sinceMs)),
      )
      uncertainty = { meters, sinceMs }
      this.#uncertainties.set(key, uncertainty)
    }
    const isOver = key.policies.every((policy, index) => {
      if ((uncertainty.meters[index] as Meter).levelAt(atMs) > 0) return false
      return !needsIdlePeriod(policy, key) || (key.meters[index] as Meter).levelAt(atMs) <= passing
    })
    if (isOver) {
      this.#uncertainties.delete(key)
      this.#exactSinceMs.set(key, this.#context.world.nowMs)
      return true
    }
    if (passing > 0) {
      for (const [index, policy] of key.policies.entries()) {
        if (needsIdlePeriod(policy, key)) uncertainty.meters[index]?.admit(atMs, passing)
      }
    }
    return false
  }

  #uncertaintyMeter(policy: LimitPolicy, rule: string, atMs: number): Meter {
    if (isDraining(policy)) {
      // A burst above the maximum debt: 2·B + R·n·w, and all slots that can be reserved.
      const slotTokens = ratePerMs(policy) * waitMsMaxOf(this.#context.experiment, rule)
      const meter = meterOf(policy)
      meter.admit(atMs, 2 * policy.burst + this.#drainedTokensMax(policy) + slotTokens)
      return meter
    }
    const isAligned = !isSliding(policy) && !opensOnFirstHit(policy)
    const meter = isAligned ? meterOf(policy) : slidingMeterOf(this.#windowMs(policy))
    meter.admit(atMs, policy.burst)
    return meter
  }

  /** R·n·w. */
  #drainedTokensMax(policy: LimitPolicy): number {
    const { count, periodMs } = policy.rate
    return (countRetentionMs(policy, this.#context.gossipIntervalMs) * count) / periodMs
  }

  /** A period and the slice in which it began. */
  #windowMs(policy: LimitPolicy): number {
    return policy.rate.periodMs + sliceMsOf(policy)
  }
}

/**
 * Whether the uncertainty ends only after an idle period and not just with time. In a sliding
 * window refunds cancel the oldest tokens first. If the decider knows of one token too many, that
 * token remains the newest while others come and go.
 */
function needsIdlePeriod(policy: LimitPolicy, key: ReferenceKey): boolean {
  return isDraining(policy) || opensOnFirstHit(policy) || (isSliding(policy) && key.hasRefunds)
}
