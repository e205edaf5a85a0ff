import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { type Experiment, READY_MS } from '../experiment.ts'
import { type Simulation, START_MS } from '../simulation.ts'
import { withChangedRules } from './operator-changes.ts'
import { type Flow, generateLoad, keyNames } from './workload.ts'

/**
 * The load that tests whether a cluster has recovered: checks of one key at more than its rate,
 * sent to all nodes. Then there is a pause in which the bucket empties. Times count from when the
 * cluster was ready.
 */
export interface RecoveryProbe {
  readonly flow: Flow
  /** The limit of the key at that time. */
  readonly limit: LimitPolicy
  /** The end of the pause. */
  readonly endMs: number
}

/**
 * The time between the end of all faults and the probe. By then debts have drained, and the bucket
 * of every probed rule has been empty.
 */
const PROBE_DELAY_MS = 12_000
const PROBE_LOAD_MS = 5_000
/** Load of the probe as a multiple of the rate. */
const DEMAND_PER_RATE = 2.5
/** Rules that refill more slowly are not probed, because the probe would take minutes. */
const REFILL_MS_MAX = 5_000
/**
 * Rules that need more checks are not probed, because the probe would take longer than the rest of
 * the run.
 */
const CHECKS_MAX = 10_000

/** The probe of an experiment. It uses the first key of the first flow whose rule can be probed. */
export function recoveryProbeOf({
  rules,
  workload,
  safetyMs,
  limitChanges = [],
  ruleChanges,
}: Experiment): RecoveryProbe | undefined {
  for (const { rule: name, keys } of workload) {
    const [key] = keyNames(keys, 1) as [string]
    const change = limitChanges.findLast((one) => one.rule === name && one.key === key)
    if (change?.limits === 'blocked') continue
    const own = typeof change?.limits === 'object' ? change.limits : undefined
    const limits =
      own ?? withChangedRules(rules, ruleChanges).find((one) => one.name === name)?.limits ?? []
    const [limit] = limits
    if (limit === undefined || limits.length !== 1) continue
    const { rate, burst } = limit
    const everyMs = rate.periodMs / rate.count / DEMAND_PER_RATE
    const refillMs = (burst * rate.periodMs) / rate.count
    if (refillMs > REFILL_MS_MAX || PROBE_LOAD_MS / everyMs > CHECKS_MAX) continue
    const fromMs = safetyMs + PROBE_DELAY_MS
    const untilMs = fromMs + PROBE_LOAD_MS
    const flow: Flow = {
      rule: name,
      keys: { name: key, count: 1 },
      fromMs,
      untilMs,
      arrivals: { type: 'steady', everyMs },
      origins: 'anywhere',
    }
    return { flow, limit, endMs: untilMs + Math.ceil(refillMs) + 1_000 }
  }
  return undefined
}

/** Runs the probe to its end. */
export function runRecoveryProbe(world: Simulation, experiment: Experiment): void {
  const probe = recoveryProbeOf(experiment)
  if (probe === undefined) return
  generateLoad(world, probe.flow, START_MS + READY_MS, world.randomStream('probe'))
  world.runUntil(READY_MS + probe.endMs)
}
