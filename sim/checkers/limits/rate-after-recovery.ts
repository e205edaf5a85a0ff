import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { type Experiment, hasQuotas, waitMsMaxOf } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { OBSERVER_INTERVAL_MS } from '../../engine/observer.ts'
import { mayChargeExtra } from '../../engine/workload/corrections.ts'
import { countRetentionMs } from '../model/count-retention.ts'
import { isDraining } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'
import { areSharesMoving } from './region-allotments.ts'

/** Minimum duration of a measurement. */
const MEASURED_MS = 2_000
/**
 * Minimum windows per measurement. It cuts off parts of the first and the last one, together one
 * window.
 */
const MEASURED_WINDOWS = 3
/** With fewer tokens the difference of a single one would matter. */
const EXPECTED_TOKENS_MIN = 10
/** By then links are open again and nodes consider each other alive. */
const RECOVERED_MS = 2_000
/**
 * The minimum share of the rate that clients get while they request more. The rest is lost while
 * refusals are cached, because each origin retries a little later than it could.
 */
const RATE_SHARE_MIN = 0.8
/** Minimum demand as a multiple of the rate, so that the bucket never fills. */
const DEMAND_PER_RATE_MIN = 1.5

/** A bucket of one or two tokens fills up between two checks with jitter, and tokens are lost. */
const BURST_MIN = 5

interface KeyTally {
  sinceMs: number
  /** Since the last interval. */
  requested: number
  /** Since the tally began. */
  admitted: number
  /** Intervals with enough demand. */
  busyIntervals: number
  /** The debt of an `overshoot` when the tally began. The key pays it back first. */
  readonly owed: number
}

/**
 * Invariant 16: after all faults have ended, a key with constant demand above its rate is admitted
 * at its rate again, within the retention time of the counts, n·w.
 *
 * The rate is measured over periods of 2 s in which all nodes are alive, all paths are open, and
 * the last fault ended n·w + 2 s ago. Window limits are measured over at least three windows,
 * without the one that the period cuts off. A change of the key's limits counts like a fault. While
 * a limit is lowered, its lowered rate is expected. Checks with a low priority have half of its burst. Only
 * keys with one limit, unit costs and no penalties are measured, and not while tables are full or clocks or rules differ.
 * While allotments follow a new demand, invariant 35 applies instead. Under quotas, invariant 46
 * does: the ledger lacks what Envoys admit, and their shares follow a demand more slowly than the probe ends.
 */
export const rateAfterRecovery: Oracle = {
  invariant: 16,
  name: 'full rate after healing',
  watch({ world, experiment, gossipIntervalMs, timeline, model, judges, report }) {
    const measurableRules = new Set(
      experiment.rules.filter((rule) => isMeasurable(rule, experiment)).map(({ name }) => name),
    )
    const tallies = new Map<ReferenceKey, KeyTally>()
    const tallyOf = (key: ReferenceKey) =>
      getOrCreate(tallies, key, () => {
        return {
          sinceMs: world.nowMs,
          requested: 0,
          admitted: 0,
          busyIntervals: 0,
          owed: debtOf(key, world.nowMs),
        }
      })
    const checkRate = (
      key: ReferenceKey,
      policy: LimitPolicy,
      { sinceMs, busyIntervals, admitted, owed }: KeyTally,
    ) => {
      const durationMs = measuredMs(policy)
      const share = Math.min(...timeline.percentsOf(key.rule)) / 100
      const expected = share * expectedTokens(policy, durationMs)
      const recoveredMs =
        Math.max(timeline.lastFaultMs, key.limitsChangedMs, timeline.percentChangedMs(key.rule)) +
        waitMsMaxOf(experiment, key.rule) +
        RECOVERED_MS +
        countRetentionMs(policy, gossipIntervalMs)
      const isExcused =
        key.policies.length > 1 ||
        share * policy.burst < BURST_MIN * (share < 1 ? 2 : 1) ||
        sinceMs < recoveredMs ||
        areSharesMoving(experiment, key, sinceMs, world.nowMs) ||
        busyIntervals < Math.floor(durationMs / OBSERVER_INTERVAL_MS) ||
        expected < EXPECTED_TOKENS_MIN
      if (!judges(!isExcused)) return
      if (admitted >= (expected - owed) * RATE_SHARE_MIN - 1) return
      report(`${admitted} of ${key.name} were admitted in ${durationMs} ms instead of ${expected}`)
    }
    return {
      onRequest({ request, action = 'check' }) {
        if (action !== 'check' || !measurableRules.has(request.rule)) return
        const key = model.findByText(request.rule, request.key)
        if (key !== undefined) tallyOf(key).requested += request.cost
      },
      onAdmission(entry) {
        if (measurableRules.has(entry.rule)) tallyOf(model.keyOf(entry)).admitted += entry.cost
      },
      onInterval() {
        const isUndisturbed =
          timeline.isFaultFree && !timeline.clocksDiffer && !timeline.rulesDiffer
        for (const [key, tally] of tallies) {
          const [policy] = key.policies as [LimitPolicy]
          const { rate } = policy
          if (
            tally.requested >=
            (DEMAND_PER_RATE_MIN * OBSERVER_INTERVAL_MS * rate.count) / rate.periodMs
          )
            tally.busyIntervals += 1
          tally.requested = 0
          if (world.nowMs - tally.sinceMs < measuredMs(policy)) continue
          if (isUndisturbed) checkRate(key, policy, tally)
          else judges(false)
          tallies.delete(key)
        }
      },
    }
  },
}

function debtOf({ meters, policies, overshoot }: ReferenceKey, nowMs: number): number {
  const excess = (meters[0]?.levelAt(Math.floor(nowMs)) ?? 0) - (policies[0]?.burst ?? 0)
  return Math.max(0, Math.min(overshoot, excess))
}

function isMeasurable({ name }: Rule, experiment: Experiment): boolean {
  if (hasQuotas(experiment, name)) return false
  const { workload } = experiment
  const flows = workload.filter(({ rule }) => rule === name)
  return flows.every(({ cost }) => (cost?.max ?? 1) === 1) && !mayChargeExtra(workload, name)
}

function measuredMs(policy: LimitPolicy): number {
  return isDraining(policy)
    ? MEASURED_MS
    : Math.max(MEASURED_MS, MEASURED_WINDOWS * policy.rate.periodMs)
}

/** The minimum number of tokens that are admitted in a period. */
function expectedTokens(policy: LimitPolicy, durationMs: number): number {
  const { count, periodMs } = policy.rate
  return isDraining(policy) ? (durationMs * count) / periodMs : (durationMs / periodMs - 1) * count
}
