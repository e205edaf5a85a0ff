import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { countRetentionMs, refillMs, sliceMsOf, sliceStartMs } from './count-retention.ts'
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
  ratePerMs,
} from './meter.ts'

export type DecidedLimits = Pick<Admission, 'limits' | 'ruleLimits'>

/** Tokens that a key has taken. */
interface Use {
  readonly type: 'admitted' | 'penalty'
  readonly atMs: number
  /** Without those that were refunded. */
  cost: number
  /** The same for limits of permits. It differs if the key has had both kinds of limits. */
  permits: number
  /** The limits that applied then, and those that the rule had. */
  readonly policies: readonly LimitPolicy[]
  readonly ofRule: readonly LimitPolicy[]
}

/**
 * Ideal meters of a key, one for each of its present limits. Each meter knows everything that the key
 * has used, also while it had other limits. Use above the burst of a limit that did not apply then is
 * no debt: its bucket was full.
 */
export class KeyMeters {
  readonly #rule: Pick<Rule, 'name' | 'limits'>
  readonly #uses: Use[] = []
  /** The key's own limits. Undefined if it has those of the rule. */
  limits: readonly LimitPolicy[] | undefined
  /** The limits of the rule at the key's decider. Undefined if the rule has not changed there. */
  ruleLimits: readonly LimitPolicy[] | undefined
  policies: readonly LimitPolicy[]
  meters: readonly Meter[]
  /**
   * The last time at which the limits changed. Deciders then know the times of former use only by
   * its slices.
   */
  inexactSinceMs = Number.NEGATIVE_INFINITY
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
    this.policies = rule.limits
    this.meters = rule.limits.map((policy) => meterOf(policy))
  }

  /** The limits of the rule at the key's decider. */
  get policiesOfRule(): readonly LimitPolicy[] {
    return this.ruleLimits ?? this.#rule.limits
  }

  /** Whether a decision used the present limits. */
  hasLimitsOf({ limits, ruleLimits }: DecidedLimits): boolean {
    return limits === this.limits && ruleLimits === this.ruleLimits
  }

  change({ limits, ruleLimits }: DecidedLimits, atMs: number): void {
    const { policies: former, meters } = this
    this.limits = limits
    this.ruleLimits = ruleLimits
    this.policies = limits ?? this.policiesOfRule
    this.inexactSinceMs = atMs
    this.meters = this.policies.map((policy) => {
      // Other tables may remember no more than this limit needs.
      const isKnown = (use: Use) => atMs - use.atMs < refillMs(policy) && isKept(use, policy, atMs)
      if (!opensOnFirstHit(policy)) {
        const replayed = meterWith(policy, this.#uses.filter(isKnown))
        // A bucket that stays does not rise. With 30 tokens used under a higher limit, a bucket of 10
        // is full, and has 7 after a refund of 3. A replay of the other 27 would fill it again.
        const same = meters[former.findIndex((other) => isSameBucket(other, policy))]
        return same !== undefined && same.levelAt(atMs) < replayed.levelAt(atMs) ? same : replayed
      }
      const open = former.findIndex((other) => continuesWindow(other, policy))
      if (open >= 0) return meters[open] as Meter
      const meter = meterOf(policy)
      if (this.#uses.length > 0) this.#lastUseMs.set(meter, this.#usedMs)
      return meter
    })
  }

  /** The tokens of admissions and penalties since this time, without those that were refunded. */
  usedSince(fromMs: number): number {
    const first = this.#uses.findLastIndex(({ atMs }) => atMs < fromMs) + 1
    return this.#uses.slice(first).reduce((tokens, { cost }) => tokens + cost, 0)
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
      this.#uses.push({
        type,
        atMs,
        cost,
        permits,
        policies: this.policies,
        ofRule: this.policiesOfRule,
      })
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

function isSameBucket(former: LimitPolicy, policy: LimitPolicy): boolean {
  const areBuckets = isDraining(former) && isDraining(policy)
  return areBuckets && former.burst === policy.burst && ratePerMs(former) === ratePerMs(policy)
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
 * Whether nodes must still know a use: as long as the limits of its time keep counts, and as long as the
 * longest limit of its rule needs it. The counts of permits lack those that were returned, so among limits
 * of both kinds, `reader` learns only from its own kind.
 */
function isKept({ policies, ofRule, atMs }: Use, reader: LimitPolicy, nowMs: number): boolean {
  const longest = ofRule.reduce((a, b) => (refillMs(b) > refillMs(a) ? b : a))
  const hasBoth = hasBothKinds([...policies, longest])
  const isReadable = (policy: LimitPolicy) => !hasBoth || isPermits(policy) === isPermits(reader)
  if (isReadable(longest) && nowMs - atMs < refillMs(longest) && keeps(longest, atMs, nowMs))
    return true
  return policies.some((policy) => isReadable(policy) && keeps(policy, atMs, nowMs))
}

/** The newest slice may have just begun, and the oldest one may expire at any time. */
function keeps(policy: LimitPolicy, usedMs: number, nowMs: number): boolean {
  if (policy.algorithm?.type === 'calendar-window') {
    return usedMs >= sliceStartMs(policy, sliceStartMs(policy, nowMs) - 1)
  }
  return nowMs - usedMs < countRetentionMs(policy, GOSSIP_INTERVAL_MS) - 2 * sliceMsOf(policy)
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
