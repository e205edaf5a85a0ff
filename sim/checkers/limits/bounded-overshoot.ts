import type { Admission } from '../../engine/admission-ledger.ts'
import { Allowances } from '../model/allowances.ts'
import { ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/**
 * Invariant 1: the overshoot of a key stays within its bound. `boundOf` returns the bound in tokens
 * for a rule, the key's hash in hex and the index of a limit.
 *
 * The oracle reports the moment when the ideal meter of all admissions exceeds B + bound, once per
 * limit of a key. Refunds lower the meter, and penalties do not count as admissions. Nodes have
 * clocks of whole milliseconds, so R·1 ms is tolerated. A check with a slot must fit at that time.
 *
 * A key has two meters: one of the whole run, with the allowances of all faults so far, and one since the
 * end of the last allowance.
 */
export function boundedOvershoot(boundOf: BoundOf): Oracle {
  return {
    invariant: 1,
    name: 'bounded overshoot',
    watch({ world, model, judges, report }) {
      const allowances = new Allowances(world, boundOf)
      /** Undefined within the bound. */
      const excessOf = (key: ReferenceKey, index: number, admission: Admission) => {
        const atMs = Math.floor(admission.atMs + key.slotMs(admission))
        const policy = key.policies[index]
        if (policy === undefined) return undefined
        for (const { fromMs, use } of [
          { fromMs: Number.NEGATIVE_INFINITY, use: key },
          key.recent,
        ]) {
          const excess = (use.meters[index]?.admittedAt(atMs) ?? 0) - policy.burst
          if (excess <= ratePerMs(policy)) continue
          const bound = allowances.since(fromMs, key, index)
          if (excess <= ratePerMs(policy) + bound) continue
          return `${excess.toFixed(2)} tokens above the burst of ${policy.burst}; the bound is ${bound}`
        }
        return undefined
      }
      const reportExcess = (key: ReferenceKey, index: number, admission: Admission): void => {
        const name = `${key.name} (limit ${index})`
        const excess = excessOf(key, index, admission)
        if (excess === undefined) return
        report(
          `${admission.node} raised ${name} ${excess}, with ${world.liveNodes.length} live nodes`,
          name,
        )
      }
      return {
        onAdmission(admission) {
          const key = model.keyOf(admission)
          const { fromMs } = allowances.recentOf(key)
          judges(key.policies.every(({ burst }, at) => allowances.since(fromMs, key, at) < burst))
          key.policies.forEach((_, index) => {
            if (excessOf(key, index, admission) === undefined) return
            // A refund of the same turn may have come first, and be reported last.
            world.scheduleAt(admission.atMs, () => reportExcess(key, index, admission))
          })
        },
      }
    },
  }
}
