import type { CheckRequest } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { type Experiment, leasedRulesOf } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { ClientAnswer } from '../../engine/observer.ts'
import { START_MS } from '../../engine/simulation.ts'
import { sliceMsOf, sliceStartMs } from '../model/count-retention.ts'
import {
  appliesTo,
  hasSlots,
  isDraining,
  isSliding,
  type Meter,
  meterOf,
  ROUNDING,
  ratePerMs,
  slicedMeterOf,
} from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import { SteadyPeriod } from '../model/steady-period.ts'
import type { Oracle } from '../oracle.ts'
import { drainedInLease } from './lease-limits.ts'

/**
 * Invariant 2: in a healthy cluster O = 0, and the ideal meter of all admissions and penalties
 * confirms every refusal. `steady-period.ts` defines when a cluster is healthy.
 *
 * The meter uses whole milliseconds, as nodes do. Therefore admissions have no tolerance: none may
 * raise the meter above B. A refusal is checked when the client receives it, which is later than
 * the decision. It is correct if
 *
 *     highest X since the request + tokens refunded since the request + cost > B
 *
 * For a cached refusal the times are earlier. X counts from the longest answer time so far + 1 ms,
 * because a refusal is cached until `retryAfterMs` after its arrival, not after the decision.
 * Refunds count from one gossip interval before that, because the node may not know of them yet.
 *
 * For a sliding window X is computed by whole slices, so the check is up to one slice's tokens too
 * lenient. For a rule with leases, an admission counts when the client gets it. The X of refusals
 * then includes whole leases from when they are issued, plus R·(maximum duration of a lease). It
 * is too high by the leased tokens that are never spent. Refunds do not lower this X, because the
 * tokens may be leased.
 *
 * With `overshoot`, an admission may raise the meter by that many tokens above B.
 *
 * When a key gets other limits, both kinds of X contain what it has used before, up to the new burst.
 * Refusals that may be older than the change, or than the exact level, are not checked.
 *
 * A check that may wait must fit at its slot, and is refused only if it does not fit within its waiting
 * time. A leaky bucket may also refuse it because its turn is too late. Refusals by a lowered limit
 * belong to invariant 16. From the end of an adaptation on, they are exact again.
 */
export const healthyExactness: Oracle = {
  invariant: 2,
  name: 'exact while healthy',
  watch(context) {
    const { world, experiment, gossipIntervalMs, timeline, model, judges, report } = context
    const steady = new SteadyPeriod(context)
    const sliceMeters = new SliceMeters(leasedRulesOf(experiment))
    let longestMs = 0
    let canBeExact = true
    return {
      onInterval() {
        canBeExact &&= steady.isApplicable
      },
      onLeaseIssued(entry) {
        const key = model.keyOf(entry)
        sliceMeters.admit(key, world.nowMs, entry.cost)
        steady.isExact(key, entry.cost)
      },
      onAdmission(entry) {
        const { cost, node, lease } = entry
        const key = model.keyOf(entry)
        if (lease === undefined) sliceMeters.admit(key, world.nowMs, cost)
        if (!judges(steady.isExact(key, cost) && canBeExact, 'admissions')) return
        const excess = excessTokens(key, world.nowMs + key.slotMs(entry)) - key.overshoot
        if (excess <= ROUNDING || !steady.isApplicable) return
        steady.reportIfUndisturbed(() => {
          // The node reports refunds of the same turn only after the admission.
          const left = excess - key.refundedSince(world.nowMs)
          if (left <= ROUNDING) return
          report(`${node} admitted ${cost} of ${key.name}, ${left.toFixed(3)} above the burst`)
        })
      },
      onClaim(entry) {
        const key = model.keyOf(entry)
        sliceMeters.changeLimits(key, Math.floor(world.nowMs))
        steady.onClaim(key)
      },
      onAdjustment(entry) {
        const key = model.keyOf(entry)
        sliceMeters.adjust(key, entry)
        if (entry.action === 'penalise') steady.onPenalty(key, entry.cost)
      },
      onAnswer(clientAnswer) {
        const durationMs = clientAnswer.answeredMs - clientAnswer.requestedMs
        if (durationMs > longestMs) longestMs = durationMs
        const { answer, request, action = 'check' } = clientAnswer
        if (answer.type !== 'answer' || answer.allowed) return
        const key = model.findByText(request.rule, request.key)
        if (key === undefined) return
        const isExact = canBeExact && steady.isExact(key, 0)
        const isCached = answer.decidedBy === 'cache'
        const lateMs = isCached ? longestMs + 1 : durationMs
        const refundsMs = lateMs + (isCached ? gossipIntervalMs : 0)
        const sinceMs = Math.max(
          key.limitsChangedMs,
          steady.exactSinceMs(key),
          timeline.loweredUntilMs(key.rule),
        )
        if (!judges(isExact && sinceMs < world.nowMs - refundsMs - 1, 'refusals')) return
        const room = sliceMeters.leastRoom(key, world.nowMs, lateMs, refundsMs)
        const needed = action === 'check' ? tokensNeededNow(key, request) : request.cost
        if (room < needed || !steady.isApplicable) return
        steady.reportIfUndisturbed(() => {
          // The node reports admissions of the same turn only after the refusal.
          const left = sliceMeters.leastRoom(key, world.nowMs, lateMs, refundsMs)
          const delayed = delayedTokens(key, world.nowMs - lateMs, experiment)
          if (left - delayed >= needed) report(describeRefusal(clientAnswer, left))
        })
      },
    }
  },
}

/**
 * A report counts for the time at which its check would have reached the owner. So its tokens drain later
 * by the delay of the link, or slip into the first slice of a window.
 */
function delayedTokens(key: ReferenceKey, atMs: number, { network }: Experiment): number {
  if (!key.hasBookings) return 0
  const delayMs = (network?.delay?.maxMs ?? 2) + 1
  const byLimit = key.policies.map((policy) => {
    if (isDraining(policy)) return ratePerMs(policy) * delayMs
    const startMs = sliceStartMs(policy, atMs - (isSliding(policy) ? policy.rate.periodMs : 0))
    return key.bookedFor((ms) => ms >= startMs && ms <= startMs + delayMs)
  })
  return Math.max(...byLimit)
}

/** The room with which a check has to be admitted. */
function tokensNeededNow({ policies }: ReferenceKey, { cost, maxWaitMs }: CheckRequest): number {
  if (maxWaitMs === undefined) return cost
  if (hasSlots(policies)) return cost - ratePerMs(policies[0] as LimitPolicy) * maxWaitMs
  return policies.reduce((most, policy) => {
    if (policy.algorithm?.type !== 'leaky-bucket') return most
    return Math.max(most, policy.burst - ratePerMs(policy) * maxWaitMs)
  }, cost)
}

/** How far the fullest meter is above its burst, in tokens. */
function excessTokens(key: ReferenceKey, startMs: number): number {
  const atMs = Math.floor(startMs)
  return key.policies.reduce((most, { burst }, index) => {
    return Math.max(most, (key.meters[index] as Meter).levelAt(atMs) - burst)
  }, Number.NEGATIVE_INFINITY)
}

/**
 * The highest level that a decider may see. Where a decider knows only counts, the level is
 * computed by whole slices.
 */
class SliceMeters {
  readonly #meters = new Map<ReferenceKey, readonly (Meter | undefined)[]>()
  /** The key's own meters to which these belong. */
  readonly #keyMeters = new Map<ReferenceKey, readonly Meter[]>()
  readonly #leaseRules: ReadonlySet<string>

  constructor(leaseRules: ReadonlySet<string>) {
    this.#leaseRules = leaseRules
  }

  admit(key: ReferenceKey, atMs: number, cost: number): void {
    for (const meter of this.#metersOf(key)) meter?.admit(Math.floor(atMs), cost)
  }

  adjust(key: ReferenceKey, { action, isUndo, atMs, cost }: Admission): void {
    if (action === 'reset') this.#reset(key)
    if (cost === 0) return
    if (action === 'refund' && this.#leaseRules.has(key.rule)) return
    const change = action === 'refund' ? 'refund' : 'penalty'
    for (const [index, meter] of this.#metersOf(key).entries()) {
      if (!isUndo && !appliesTo(change, key.policies[index] as LimitPolicy, key.policies)) continue
      if (action === 'refund') meter?.refund(Math.floor(atMs), cost)
      else meter?.penalise(Math.floor(atMs), cost)
    }
  }

  /** Like a refund, a reset may leave leased tokens in use. */
  #reset(key: ReferenceKey): void {
    if (!this.#leaseRules.has(key.rule)) this.#meters.delete(key)
    this.#keyMeters.set(key, key.meters)
  }

  /** The key may have other limits since the last call. */
  changeLimits(key: ReferenceKey, atMs: number): void {
    const [before, source] = [this.#meters.get(key), this.#keyMeters.get(key)]
    if (before === undefined || source === undefined || source === key.meters) return
    const meters = key.policies.map((policy, index) => {
      const at = Math.min(index, source.length - 1)
      if (key.meters[index] === source[at]) return before[at]
      const meter = this.#createMeter(policy, key.rule) ?? meterOf(policy)
      // A window also contains what a bucket has refilled.
      const level = Math.max(
        ((before[at] ?? source[at]) as Meter).levelAt(atMs),
        (key.meters[index] as Meter).levelAt(atMs),
      )
      if (level > 0) meter.admit(atMs, Math.min(policy.burst, Math.ceil(level)))
      return meter
    })
    this.#meters.set(key, meters)
    this.#keyMeters.set(key, key.meters)
  }

  /**
   * The smallest remaining room under all limits at any time in the last `lateMs`, in tokens.
   * Refunds of the last `refundsMs` are subtracted.
   */
  leastRoom(key: ReferenceKey, nowMs: number, lateMs: number, refundsMs: number): number {
    const atMs = Math.floor(nowMs)
    const meters = this.#metersOf(key)
    const refunded = key.refundedSince(nowMs - refundsMs - 1)
    return key.policies.reduce((least, policy, index) => {
      if (key.isLevelUnknown(index)) return Number.NEGATIVE_INFINITY
      const spanMs = Math.ceil(lateMs + (lateMs > 0 ? 1 : 0))
      // Without refunds a window may have opened earlier, and be over already.
      const highest = Math.max(
        (key.meters[index] as Meter).highestAt(atMs, spanMs),
        meters[index]?.highestAt(atMs, spanMs) ?? 0,
      )
      const drained = this.#leaseRules.has(key.rule) ? drainedInLease(policy) : 0
      return Math.min(least, policy.burst - highest - drained - refunded - ROUNDING)
    }, Number.POSITIVE_INFINITY)
  }

  #metersOf(key: ReferenceKey): readonly (Meter | undefined)[] {
    return getOrCreate(this.#meters, key, () => {
      this.#keyMeters.set(key, key.meters)
      return key.policies.map((policy) => this.#createMeter(policy, key.rule))
    })
  }

  /** Undefined if the level is that of the key's own meter. */
  #createMeter(policy: LimitPolicy, rule: string): Meter | undefined {
    if (isSliding(policy)) {
      return slicedMeterOf(policy, sliceMsOf(policy))
    }
    return this.#leaseRules.has(rule) ? meterOf(policy) : undefined
  }
}

function describeRefusal(
  { node, request, answer, decider, requestedMs }: ClientAnswer,
  room: number,
): string {
  const { rule, key, cost } = request
  const reason =
    answer.type === 'answer' ? `${answer.reason} by ${answer.decidedBy} ${decider}` : ''
  const at = (requestedMs - START_MS).toFixed(1)
  return `${node} refused ${cost} of ${rule}/${key}, requested at ${at} (${reason}), with ${room.toFixed(3)} left`
}
