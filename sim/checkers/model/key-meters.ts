import { GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { neededMs } from '../../../src/core/limiter/changes/source-limit.ts'
import type { Limit } from '../../../src/core/limiter/limit.ts'
import { limitsOfRule } from '../../../src/core/limiter/local-mode.ts'
import { readableBy } from '../../../src/core/limiter/permits.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { limitsOfKey } from '../../../src/core/limiter/tables/key-limits.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import { sharedTableName } from '../../../src/core/limiter/tables/shared-table.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import {
  appliesTo,
  type Change,
  hasBothKinds,
  hasSlots,
  isDraining,
  isPermits,
  type Meter,
  meterOf,
  opensOnFirstHit,
} from './meter.ts'

type DecidedLimits = Pick<Admission, 'limits' | 'ruleLimits'>

/** Tokens that a key has taken. */
interface Use {
  readonly type: 'admitted' | 'penalty'
  readonly atMs: number
  /** Without those that were refunded. */
  cost: number
  /** The same for limits of permits. It differs if the key has had both kinds of limits. */
  permits: number
  /** The limits that applied then. Nodes know of the use until their slices expire. */
  readonly limits: readonly Limit[]
}

/**
 * Ideal meters of a key, one for each of its present limits. Each meter knows everything that the key
 * has used, also while it had other limits. Use above the burst of a limit that did not apply then is
 * no debt: its bucket was full.
 */
export class KeyMeters {
  readonly #rule: Pick<Rule, 'name' | 'limits'>
  #ruleLimits: readonly Limit[]
  readonly #uses: Use[] = []
  /** The key's own limits. Undefined if it has those of the rule. */
  limits: readonly LimitPolicy[] | undefined
  /** The limits of the rule at the key's decider. Undefined if the rule has not changed there. */
  ruleLimits: readonly LimitPolicy[] | undefined
  /** The name of the table with the counts of keys that have these limits. */
  table: string
  policies: readonly LimitPolicy[]
  meters: readonly Meter[]
  /**
   * The last time at which the limits changed. Deciders then know the times of former use only by
   * its slices.
   */
  inexactSinceMs = Number.NEGATIVE_INFINITY
  #counted: readonly Limit[]
  /**
   * By meter of a limit whose windows open on the first use, if it began while the key was in use. Its
   * window may have opened at any earlier use. So nothing is counted until the key was idle for the
   * length of a window. `test/model` knows which windows are possible.
   */
  readonly #lastUseMs = new WeakMap<Meter, number>()
  /** The last use of the key, even if it was refunded. */
  #usedMs = Number.NEGATIVE_INFINITY

  constructor(rule: Pick<Rule, 'name' | 'limits'>) {
    this.#rule = rule
    this.#ruleLimits = limitsOfRule(rule, GOSSIP_INTERVAL_MS, 0)
    this.table = rule.name
    this.policies = rule.limits
    this.meters = rule.limits.map((policy) => meterOf(policy))
    this.#counted = this.#ruleLimits
  }

  /** Whether a decision used the present limits. */
  hasLimitsOf({ limits, ruleLimits }: DecidedLimits): boolean {
    return limits === this.limits && ruleLimits === this.ruleLimits
  }

  change({ limits, ruleLimits: changed }: DecidedLimits, atMs: number): void {
    const { name } = this.#rule
    const ruleLimits = changed ?? this.#rule.limits
    if (changed !== this.ruleLimits) {
      this.#ruleLimits = limitsOfRule({ name, limits: ruleLimits }, GOSSIP_INTERVAL_MS, 0)
    }
    this.ruleLimits = changed
    const { policies: former, meters } = this
    this.limits = limits
    this.policies = limits ?? ruleLimits
    const isOfRule = limitsName(name, this.policies) === limitsName(name, ruleLimits)
    const counted = isOfRule
      ? this.#ruleLimits
      : limitsOfKey(this.policies, this.#ruleLimits, GOSSIP_INTERVAL_MS)
    this.table = isOfRule ? name : sharedTableName(name, counted)
    this.#counted = counted
    this.inexactSinceMs = atMs
    this.meters = this.policies.map((policy, index) => {
      // Other tables may remember no more than this limit needs.
      const limit = counted[index] as Limit
      const isKnown = (use: Use) => atMs - use.atMs < neededMs(limit) && isKept(use, limit, atMs)
      if (!opensOnFirstHit(policy)) return meterWith(policy, this.#uses.filter(isKnown))
      const open = former.findIndex((other) => continuesWindow(other, policy))
      if (open >= 0) return meters[open] as Meter
      const meter = meterOf(policy)
      if (this.#uses.length > 0) this.#lastUseMs.set(meter, this.#usedMs)
      return meter
    })
  }

  /** The key is like a new one. */
  reset(): void {
    this.#uses.length = 0
    this.meters = this.policies.map((policy) => meterOf(policy))
  }

  /** The time from a decision until its work starts. Only a single token bucket has slots. */
  slotMs({ delayMs = 0 }: Pick<Admission, 'delayMs'>): number {
    return delayMs > 0 && hasSlots(this.policies) ? delayMs : 0
  }

  use(type: Change, atMs: number, cost: number): void {
    const hasBoth = hasBothKinds(this.policies)
    if (type === 'refund' || type === 'undo') {
      this.#refund('permits', cost)
      if (type === 'undo' || !hasBoth) this.#refund('cost', cost)
    } else {
      const permits = type === 'penalty' && hasBoth ? 0 : cost
      this.#uses.push({ type, atMs, cost, permits, limits: this.#counted })
      this.#usedMs = atMs
    }
    for (const [index, meter] of this.meters.entries()) {
      // Limits with equal windows can have continued the same meter.
      if (this.meters.indexOf(meter) < index) continue
      if (this.#isWindowUnknown(meter, this.policies[index] as LimitPolicy, atMs)) continue
      if (!appliesTo(type, this.policies[index] as LimitPolicy, this.policies)) continue
      // Nodes open and close windows on whole milliseconds.
      const ms = isDraining(this.policies[index] as LimitPolicy) ? atMs : Math.floor(atMs)
      if (type === 'refund' || type === 'undo') meter.refund(ms, cost)
      else if (type === 'penalty') meter.penalise(ms, cost)
      else meter.admit(ms, cost)
    }
  }

  /**
   * Which tokens a refund returns matters only for limits that the key gets later. The model
   * returns the newest ones, so the remaining ones are the first to become free.
   */
  #refund(kind: 'cost' | 'permits', cost: number): void {
    let left = cost
    for (let at = this.#uses.length - 1; at >= 0 && left > 0; at--) {
      const use = this.#uses[at] as Use
      const back = Math.min(left, use[kind])
      use[kind] -= back
      left -= back
      if (use.cost + use.permits === 0) this.#uses.splice(at, 1)
    }
  }

  /** Whether the level of this limit is unknown. Its meter then has no tokens. */
  isLevelUnknown(index: number): boolean {
    return this.#lastUseMs.has(this.meters[index] as Meter)
  }

  #isWindowUnknown(meter: Meter, { rate }: LimitPolicy, atMs: number): boolean {
    const lastMs = this.#lastUseMs.get(meter)
    if (lastMs === undefined) return false
    const isUnknown = atMs - lastMs < rate.periodMs
    if (isUnknown) this.#lastUseMs.set(meter, atMs)
    else this.#lastUseMs.delete(meter)
    return isUnknown
  }
}

/**
 * Under a larger burst, a node may also count use from before the window. Then refunds do not empty the
 * window, and it ends later than here.
 */
function continuesWindow(former: LimitPolicy, policy: LimitPolicy): boolean {
  const haveEqualPeriods = former.rate.periodMs === policy.rate.periodMs
  return opensOnFirstHit(former) && haveEqualPeriods && former.burst >= policy.burst
}

/**
 * The oldest slice may expire at any time. The counts of permits lack those that were returned, so they
 * cannot say what a rate has admitted.
 */
function isKept({ limits, atMs }: Use, reader: Limit, nowMs: number): boolean {
  return readableBy(reader, limits).some(
    (limit) => sliceAt(limit, nowMs) - sliceAt(limit, atMs) < limit.slices - 1,
  )
}

/** A meter with the use of a time when other limits may have applied. */
function meterWith(policy: LimitPolicy, uses: readonly Use[]): Meter {
  const meter = meterOf(policy)
  for (const use of uses) {
    const { type, atMs } = use
    const cost = isPermits(policy) ? use.permits : use.cost
    if (cost === 0) continue
    const room = Math.max(0, policy.burst - meter.levelAt(atMs))
    const fitting = Math.min(cost, room)
    if (type === 'penalty') meter.penalise(atMs, fitting)
    else if (fitting > 0) meter.admit(atMs, fitting)
    // In a window, all tokens are in use until it ends.
    if (!isDraining(policy) && cost > fitting) meter.penalise(atMs, cost - fitting)
  }
  meter.startAnew?.()
  return meter
}
