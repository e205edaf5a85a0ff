import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { waitMsMaxOf } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { mayChargeExtra } from '../../engine/workload/corrections.ts'
import { individualPolicies } from '../../engine/workload/individual-limits.ts'
import { every } from '../model/check-times.ts'
import { countRetentionMs } from '../model/count-retention.ts'
import { hasFullTable } from '../model/full-tables.ts'
import { isDraining } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/** A key has no demand if it was not requested for this long. */
const DEMAND_GAP_MS = 500
/** By then a side of a split has detected which members are missing. */
const SPLIT_DETECTED_MS = 5_000

/** The demand for one key at one node. */
interface Demand {
  sinceMs: number
  lastRequestMs: number
  lastAdmissionMs: number
}

/**
 * Invariant 15: a side of a split, or a whole cluster, admits some checks of every key that is
 * requested there, except under `closed`. Debts end after the retention time of the counts, n·w.
 * After that a side with a share of 1/N admits a check as soon as its bucket is empty, and the
 * bucket drains B + N·cost at rate R:
 *
 *     patience = n·w + (B + N·cost)/R + 5 s for detection
 *     for a window: two periods instead of the quotient
 *
 * Reserved slots add the time that a check may wait. Invariant 16 measures lowered limits.
 * The time counts from the last fault, adaptation or change of the key's limits. Any limits that keys of the
 * rule have determine its patience. Clients with debts, from penalties or settlements, may be
 * refused for as long as they add to them, so their rules are not checked. Full tables and
 * byzantine nodes refuse for other reasons.
 */
export const noStarvation: Oracle = {
  invariant: 15,
  name: 'every side admits',
  watch(context) {
    const { world, timeline, model, judges, report } = context
    const startMs = world.nowMs
    const limitsMs = starvationLimitsMs(context)
    const demands = new Map<ReferenceKey, Map<NodeId, Demand>>()
    const noDemand = (): Demand => ({ sinceMs: 0, lastRequestMs: 0, lastAdmissionMs: 0 })
    return {
      onRequest({ node, request, requestedMs, action = 'check' }) {
        const key = action === 'check' ? model.findByText(request.rule, request.key) : undefined
        if (key === undefined || !limitsMs.has(key.rule)) return
        const byNode = getOrCreate(demands, key, () => new Map<NodeId, Demand>())
        const demand = getOrCreate(byNode, node, noDemand)
        if (requestedMs - demand.lastRequestMs > DEMAND_GAP_MS) demand.sinceMs = requestedMs
        demand.lastRequestMs = requestedMs
      },
      onAdmission(entry) {
        const byNode = demands.get(model.keyOf(entry))
        if (byNode) getOrCreate(byNode, entry.node, noDemand).lastAdmissionMs = entry.atMs
      },
      ...every(500, () => {
        if (timeline.rulesDiffer || hasFullTable(world, world.liveNodes)) return
        for (const side of timeline.sides()) {
          if (side.some((id) => timeline.wasByzantine(id) || world.host(id).isPaused)) continue
          for (const [key, byNode] of demands) {
            const ofSide = side.flatMap((id) => byNode.get(id) ?? [])
            const stableMs = Math.max(
              timeline.lastFaultMs,
              key.limitsChangedMs,
              timeline.loweredUntilMs(key.rule),
            )
            const forMs = unservedMs(ofSide, stableMs, world.nowMs)
            judges(world.nowMs - Math.max(stableMs, startMs) > (limitsMs.get(key.rule) as number))
            if (forMs <= (limitsMs.get(key.rule) as number)) continue
            demands.delete(key)
            report(
              `${side.join('+')} admitted nothing of ${key.name} for ${Math.round(forMs)} ms of demand`,
            )
          }
        }
      }),
    }
  },
}

/** How long a side has had demand without an admission, undisturbed by faults. */
function unservedMs(demands: readonly Demand[], stableMs: number, nowMs: number): number {
  const active = demands.filter(({ lastRequestMs }) => nowMs - lastRequestMs <= DEMAND_GAP_MS)
  const sinceMs = Math.min(...active.map((demand) => demand.sinceMs))
  return nowMs - Math.max(sinceMs, stableMs, ...demands.map((demand) => demand.lastAdmissionMs))
}

/**
 * The maximum time without an admission, by rule. Rules under which a side may starve are left out.
 */
function starvationLimitsMs({ experiment, gossipIntervalMs }: OracleContext): Map<string, number> {
  const { rules, nodes, workload } = experiment
  const limitMsOf = (rule: Rule) => {
    const costs = workload
      .filter((flow) => flow.rule === rule.name)
      .map(({ cost }) => cost?.max ?? 1)
    const largestChecks = nodes * Math.max(1, ...costs)
    const policies = [...rule.limits, ...individualPolicies(experiment, rule.name)]
    return policies.reduce((most, policy) => {
      const { rate, burst } = policy
      const emptyMs = isDraining(policy)
        ? ((burst + largestChecks) * rate.periodMs) / rate.count
        : 2 * rate.periodMs
      return Math.max(most, countRetentionMs(policy, gossipIntervalMs) + emptyMs)
    }, 0)
  }
  return new Map(
    rules
      .filter(
        ({ name, onPartition }) => onPartition !== 'closed' && !mayChargeExtra(workload, name),
      )
      .map((rule) => [
        rule.name,
        limitMsOf(rule) + waitMsMaxOf(experiment, rule.name) + SPLIT_DETECTED_MS,
      ]),
  )
}
