import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { waitingRulesOf } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { Allowances } from '../model/allowances.ts'
import { hasSlots, type Meter, meterOf, ROUNDING, ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/** Invariant 37: no slot is later than the `maxWaitMs` of its check. */
export const slotDeadline: Oracle = {
  invariant: 37,
  name: 'slots are in time',
  watch: ({ judges, report }) => ({
    onAnswer({ node, request: { key, maxWaitMs }, action = 'check', answer }) {
      if (maxWaitMs === undefined || action !== 'check' || answer.type !== 'answer') return
      judges(true)
      if (!answer.allowed || (answer.delayMs ?? 0) <= maxWaitMs) return
      report(`${node} gave ${key} a slot in ${answer.delayMs} ms, but it may wait ${maxWaitMs} ms`)
    },
  }),
}

/** The meter of the work that was admitted since `fromMs`. */
interface StartedWork {
  readonly meter: Meter
  readonly fromMs: number
}

/** The decision and the slot are each rounded to whole milliseconds. */
const ROUNDED_MS = 2

/**
 * Invariant 38: work that starts at its slot keeps the limit. The ideal meter of all work, at the times
 * at which it starts, stays within the bound of invariant 1.
 *
 * Refunds, resets and higher limits shorten the queue, so new slots lie between those that were given
 * before. The meter then begins again, with the work that is admitted from then on.
 */
export function slotRate(boundOf: BoundOf): Oracle {
  return {
    invariant: 38,
    name: 'slots keep the rate',
    watch({ world, experiment, model, judges, report }) {
      const rules = waitingRulesOf(experiment)
      if (rules.size === 0) return {}
      const allowances = new Allowances(world, boundOf)
      const meters = new Map<ReferenceKey, StartedWork>()
      const forgetRule = (rule: string) => {
        for (const key of meters.keys()) if (key.rule === rule) meters.delete(key)
      }
      const start = (
        key: ReferenceKey,
        { meter, fromMs }: StartedWork,
        { node, cost }: Admission,
      ) => {
        if (meters.get(key)?.meter !== meter) return
        const policy = key.policies[0] as LimitPolicy
        const excess = meter.admit(world.nowMs, cost) - policy.burst
        const bound = allowances.since(fromMs, key)
        judges(bound < policy.burst)
        if (excess <= bound + ROUNDED_MS * ratePerMs(policy) + ROUNDING) return
        report(
          `work of ${key.name} that ${node} admitted starts ${excess.toFixed(2)} tokens above the burst; the bound is ${bound}`,
          key.name,
        )
      }
      return {
        onRuleChange: (_, { name }) => forgetRule(name),
        onPercentChange: (_, rule) => forgetRule(rule),
        onClaim(entry) {
          const key = model.keyOf(entry)
          if (key.limitsChangedMs === entry.atMs) meters.delete(key)
        },
        onAdjustment(entry) {
          if (entry.action === 'refund' || entry.action === 'reset') {
            meters.delete(model.keyOf(entry))
          }
        },
        onAdmission(entry) {
          const key = rules.has(entry.rule) ? model.keyOf(entry) : undefined
          if (key === undefined || !hasSlots(key.policies)) return
          if (allowances.hasEndedSince(meters.get(key)?.fromMs ?? entry.atMs, key))
            meters.delete(key)
          const work = getOrCreate(meters, key, () => {
            return { meter: meterOf(key.policies[0] as LimitPolicy), fromMs: entry.atMs }
          })
          world.scheduleAt(entry.atMs + key.slotMs(entry), () => start(key, work, entry))
        },
      }
    },
  }
}
