import { SLOTS_RULE } from '../../../src/core/limiter/modifiers/slot-record.ts'
import type {
  Algorithm,
  Calendar,
  CalendarUnit,
  LimitPolicy,
  Rule,
} from '../../../src/core/limiter/policy.ts'
import { type Experiment, TIGHTEST_POLICY } from '../experiment.ts'
import { getOrCreate } from '../maps.ts'
import type { LimitChange } from './individual-limits.ts'
import type { RuleChange } from './operator-changes.ts'

/**
 * A calendar whose units repeat these lengths from 1970 on. They are unequal, like months, and
 * short enough for a run to contain many. In a file it is only its name and lengths;
 * `restoreRules` restores its methods.
 */
export class RepeatingCalendar implements Calendar {
  readonly name: string
  readonly unitsMs: readonly number[]

  constructor(unitsMs: readonly number[]) {
    this.name = `units of ${unitsMs.join(', ')} ms`
    this.unitsMs = unitsMs
  }

  at(atMs: number): CalendarUnit {
    const roundMs = this.unitsMs.reduce((sum, unitMs) => sum + unitMs, 0)
    const round = Math.floor(atMs / roundMs)
    let index = round * this.unitsMs.length
    let startMs = round * roundMs
    for (const unitMs of this.unitsMs) {
      if (atMs < startMs + unitMs) return { index, startMs, endMs: startMs + unitMs }
      index += 1
      startMs += unitMs
    }
    throw new RangeError(`no unit of ${this.name} holds ${atMs}`)
  }
}

/** Returns the same experiment, ready for a run: see `restoreRules`. Slots get their table. */
export function restoreExperiment(experiment: Experiment): Experiment {
  const { hasAutomaticLeases, workload } = experiment
  const mayWait = workload.some(({ maxWaitMs }) => maxWaitMs !== undefined)
  const internal = mayWait ? [SLOTS_RULE] : []
  return {
    ...experiment,
    rules: [...restoreRules(experiment.rules, hasAutomaticLeases), ...internal],
    limitChanges: restoreLimitChanges(experiment.limitChanges),
    ruleChanges: restoreRuleChanges(experiment),
    faults: experiment.faults.map((fault) => {
      return fault.type === 'start' && fault.rules !== undefined
        ? { ...fault, rules: [...restoreRules(fault.rules, hasAutomaticLeases), ...internal] }
        : fault
    }),
  }
}

/**
 * Returns the same rules, ready for a run: calendars work, although those from a file are plain
 * data, and all rules and limits have the same properties in the same order. V8 compiles the
 * functions that read them again for each other set.
 */
export function restoreRules(rules: readonly Rule[], hasAutomaticLeases = false): Rule[] {
  return rules.map((rule) => {
    const restored = {
      name: rule.name,
      limits: rule.limits.map(restoreLimit),
      onPartition: rule.onPartition ?? TIGHTEST_POLICY,
      leases: hasAutomaticLeases ? rule.leases : (rule.leases ?? false),
      regions: rule.regions,
      acceptsLimits: rule.acceptsLimits ?? false,
      individualLimits: (rule.individualLimits ?? []).map((limits) => limits.map(restoreLimit)),
      overshoot: rule.overshoot,
      tierLimits: rule.tierLimits?.map((limits) => limits.map(restoreLimit)),
      hasNoHeaders: rule.hasNoHeaders,
      hasPlans: rule.hasPlans,
      isIdle: rule.isIdle,
      isMissing: rule.isMissing,
      hasUnknownLimits: rule.hasUnknownLimits,
      // Simulated clients settle their reservations themselves, so they use the internal rule for that.
      isInternal: undefined,
    } satisfies { readonly [Name in keyof Required<Rule>]: Rule[Name] }
    return restored as unknown as Rule
  })
}

/** The same for changed rules. Equal rules are the same object. */
function restoreRuleChanges({ ruleChanges = [], hasAutomaticLeases }: Experiment): RuleChange[] {
  const known = new Map<string, Rule>()
  return ruleChanges.map((change) => {
    const [rule] = restoreRules([change.rule], hasAutomaticLeases) as [Rule]
    return { ...change, rule: getOrCreate(known, JSON.stringify(rule), () => rule) }
  })
}

/** The same for limits that keys get during a run. */
function restoreLimitChanges(changes: readonly LimitChange[] = []): LimitChange[] {
  return changes.map((change) => {
    const { limits } = change
    return typeof limits === 'string' ? change : { ...change, limits: limits.map(restoreLimit) }
  })
}

function restoreLimit({ rate, burst, algorithm = TOKEN_BUCKET }: LimitPolicy): LimitPolicy {
  const { count, periodMs } = rate
  return { rate: { count, periodMs }, burst, algorithm: restoreAlgorithm(algorithm) }
}

const TOKEN_BUCKET = { type: 'token-bucket' } as const

function restoreAlgorithm(algorithm: Algorithm): Algorithm {
  if (algorithm.type !== 'calendar-window' || !('unitsMs' in algorithm.calendar)) return algorithm
  const { unitsMs } = algorithm.calendar as RepeatingCalendar
  return { type: algorithm.type, calendar: new RepeatingCalendar(unitsMs) }
}
