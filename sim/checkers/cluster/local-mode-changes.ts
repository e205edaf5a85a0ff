import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { individualPolicies } from '../../engine/workload/individual-limits.ts'
import { Allowances } from '../model/allowances.ts'
import { isDraining, type Meter, meterOf, ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/**
 * Invariant 1 for local mode while limits change. The meter of `bounded-overshoot.ts` is at most full
 * after each change, so it would not notice an overshoot that repeats with every change. This meter
 * outlasts changes. It has the highest rate of the key's limits, and room for each of their different bursts,
 * because a smaller bucket is only full when a larger one has been used.
 */
export function localModeChanges(boundOf: BoundOf): Oracle {
  return {
    invariant: 1,
    name: 'changes of limits add nothing',
    watch({ world, experiment, model, judges, report }) {
      const envelopes = new Map<string, LimitPolicy>()
      for (const { name, local, limits } of experiment.rules) {
        const others = individualPolicies(experiment, name)
        const all = [...limits, ...others]
        if (local && others.length > 0 && all.every(isDraining))
          envelopes.set(name, envelopeOf(all))
      }
      if (envelopes.size === 0) return {}
      const allowances = new Allowances(world, boundOf)
      const meters = new Map<ReferenceKey, { readonly meter: Meter; readonly fromMs: number }>()
      return {
        onAdjustment(entry) {
          const key = model.keyOf(entry)
          if (entry.action === 'reset') meters.delete(key)
          if (entry.action === 'refund') meters.get(key)?.meter.refund(entry.atMs, entry.cost)
        },
        onAdmission(entry: Admission) {
          const envelope = envelopes.get(entry.rule)
          if (envelope === undefined) return
          const key = model.keyOf(entry)
          if (allowances.hasEndedSince(meters.get(key)?.fromMs ?? entry.atMs, key))
            meters.delete(key)
          const { meter, fromMs } = getOrCreate(meters, key, () => {
            return { meter: meterOf(envelope), fromMs: entry.atMs }
          })
          const excess = meter.admit(entry.atMs, entry.cost) - envelope.burst - ratePerMs(envelope)
          const bound = Math.max(...key.policies.map((_, at) => allowances.since(fromMs, key, at)))
          judges(bound < envelope.burst)
          if (excess <= bound) return
          report(
            `${entry.node} raised ${key.name} ${excess.toFixed(2)} tokens above all its limits; the bound is ${bound}`,
            key.name,
          )
        },
      }
    },
  }
}

function envelopeOf(policies: readonly LimitPolicy[]): LimitPolicy {
  const { rate } = policies.reduce((a, b) => (ratePerMs(b) > ratePerMs(a) ? b : a))
  const bursts = [...new Set(policies.map(({ burst }) => burst))]
  return { rate, burst: bursts.reduce((sum, burst) => sum + burst, 0) }
}
