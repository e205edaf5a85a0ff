import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/**
 * Invariant 1: the overshoot of a key stays within its bound. `boundOf` returns the bound in tokens
 * for a rule, the key's hash in hex and the index of a limit.
 *
 * The oracle reports the moment when the ideal meter of all admissions exceeds B + bound, once per
 * limit of a key. Refunds lower the meter, and penalties do not count as admissions. Nodes have
 * clocks of whole milliseconds, so R·1 ms is tolerated. A check with a slot must fit at that time.
 */
export function boundedOvershoot(boundOf: BoundOf): Oracle {
  return {
    invariant: 1,
    name: 'bounded overshoot',
    watch({ world, model, judges, report }) {
      /** Tokens above the burst. 0 within the bound. */
      const excessOf = (key: ReferenceKey, index: number, admission: Admission): number => {
        const atMs = admission.atMs + key.slotMs(admission)
        const { rate, burst } = key.policies[index] as LimitPolicy
        const excess = (key.meters[index]?.admittedAt(Math.floor(atMs)) ?? 0) - burst
        const tolerated = rate.count / rate.periodMs
        if (excess <= tolerated) return 0
        return excess > tolerated + boundOf(key.rule, key.hashHex, index) ? excess : 0
      }
      const reportExcess = (key: ReferenceKey, index: number, admission: Admission): void => {
        const { rule, hashHex, policies } = key
        const name = `${key.name} (limit ${index})`
        const excess = excessOf(key, index, admission)
        if (excess === 0) return
        report(
          `${admission.node} raised ${name} ${excess.toFixed(2)} tokens above the burst of ${policies[index]?.burst}; the bound is ${boundOf(rule, hashHex, index)}, with ${world.liveNodes.length} live nodes`,
          name,
        )
      }
      return {
        onAdmission(admission) {
          const key = model.keyOf(admission)
          judges(key.policies.every(({ burst }, at) => boundOf(key.rule, key.hashHex, at) < burst))
          key.policies.forEach((_, index) => {
            if (excessOf(key, index, admission) === 0) return
            // A refund of the same turn may have come first, and be reported last.
            world.scheduleAt(admission.atMs, () => reportExcess(key, index, admission))
          })
        },
      }
    },
  }
}
