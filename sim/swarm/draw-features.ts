import type { Random } from '../../cluster/random.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import type { AdaptiveService } from '../engine/workload/adaptive-service.ts'
import type { Correction } from '../engine/workload/corrections.ts'
import { type Flow, keyNames } from '../engine/workload/workload.ts'
import { drawOtherLimits } from './draw-limit-changes.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

// Each function adds one feature to some rules or flows of an experiment, from its own random stream.
// None draws a pair that a rules file refuses.

const WAITS_MS: readonly number[] = [0, 50, 500, 3_000]
const PERCENTS: readonly number[] = [1, 10, 30, 50, 70, 95, 100, 100]
/** Time until the last node has a change. */
const SPREADS_MS: readonly number[] = [0, 20, 1_000, 8_000]
const CHANGES_MAX = 6
/** Maximum keys of a flow that are reset. */
const KEYS_MAX = 3

/** In a third of all flows checks may wait. Half of them have other clients that do not. */
export function withWaiting(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw waiting')
  const workload = experiment.workload.flatMap((flow) => {
    if (!chanceOneIn(3, random)) return [flow]
    const maxWaitMs = pick(WAITS_MS, random)
    return chanceOneIn(2, random) ? [{ ...flow, maxWaitMs }] : halves(flow, { maxWaitMs })
  })
  return { ...experiment, workload }
}

/** A third of all rules are lowered at times. Some of their clients have a low priority. */
export function withPercentChanges(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw percents')
  const rules = publicRules(experiment).filter((rule) => mayAdapt(rule) && chanceOneIn(3, random))
  if (rules.length === 0) return experiment
  const percentChanges = rules.flatMap(({ name }) =>
    drawChanges(experiment, random, () => ({ rule: name, percent: pick(PERCENTS, random) })),
  )
  const workload = experiment.workload.flatMap((flow) => {
    const isLowered = rules.includes(ruleOf(experiment, flow))
    return isLowered && chanceOneIn(3, random) ? halves(flow, { priority: 'low' }) : [flow]
  })
  return { ...experiment, workload, percentChanges: inOrder(percentChanges) }
}

/** The controller lowers an eighth of the other rules, because their service is too slow at times. */
export function withServices(experiment: Experiment): Experiment {
  const { seed, safetyMs, percentChanges = [] } = experiment
  const random = mixedStream(seed, 'draw services')
  const rules = publicRules(experiment).filter((one) => {
    return (
      mayAdapt(one) &&
      !percentChanges.some(({ rule }) => rule === one.name) &&
      chanceOneIn(8, random)
    )
  })
  if (rules.length === 0) return experiment
  const services = rules.map(({ name }): AdaptiveService => {
    const capacityAt = (atMs: number) => ({ atMs, perS: pick([2, 20, 1_000], random) })
    const order = {
      atMs: random.nextInt(safetyMs),
      node: pick(nodesOf(experiment), random),
      type: pick(['frozen', 'ended'] as const, random),
    }
    const falseReport = {
      everyMs: pick([500, 5_000], random),
      latencyMs: 1,
      count: 100,
      errors: 50,
    }
    return {
      rule: name,
      downToPercent: pick([1, 30, 80], random),
      latencyP95Ms: 500,
      errorsPercent: 5,
      capacities: [capacityAt(0), capacityAt(random.nextInt(safetyMs))],
      reportLateMs: pick([0, 250, 2_000], random),
      ...(chanceOneIn(2, random) && { falseReport }),
      ...(chanceOneIn(3, random) && {
        orders: [{ ...order, forMs: random.nextInt(safetyMs - order.atMs) }],
      }),
    }
  })
  return { ...experiment, services }
}

/** A quarter of all rules get other limits at different times on each node. */
export function withRuleChanges(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw rule changes')
  const rules = publicRules(experiment).filter(() => chanceOneIn(4, random))
  if (rules.length === 0) return experiment
  const ruleChanges = rules.flatMap((rule) =>
    drawChanges(experiment, random, () => {
      const limits = chanceOneIn(4, random) ? rule.limits : drawLimitsOf(experiment, rule, random)
      return { rule: { ...rule, limits } }
    }),
  )
  return { ...experiment, ruleChanges: inOrder(ruleChanges) }
}

/** Operators reset the keys of a quarter of all flows. */
export function withResets(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw resets')
  const flows = experiment.workload.filter(() => chanceOneIn(4, random))
  if (flows.length === 0) return experiment
  const resets = flows.flatMap(({ rule, keys }) =>
    Array.from({ length: randomInt(1, CHANGES_MAX, random) }, () => ({
      atMs: random.nextInt(experiment.safetyMs),
      node: pick(nodesOf(experiment), random),
      rule,
      key: pick(keyNames(keys, KEYS_MAX), random),
    })),
  )
  return { ...experiment, resets: inOrder(resets) }
}

/** Some refusals drain their key, and some get a penalty of several bursts, which is a debt. */
export function withDrainsAndDebts(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw drains and debts')
  const workload = experiment.workload.map((flow) => {
    const { limits, leases, regions, overshoot } = ruleOf(experiment, flow)
    const { burst } = limits[0] as LimitPolicy
    const added: Correction[] = []
    if (!overshoot && leases === false && regions !== 'lease' && chanceOneIn(3, random)) {
      added.push({ type: 'drain', oneIn: pick([1, 20, 500], random) })
    }
    if (chanceOneIn(6, random)) {
      const cost = { min: burst, max: burst * pick([2, 10], random) }
      added.push({ type: 'penalty', oneIn: pick([200, 2_000], random), cost })
    }
    return added.length === 0
      ? flow
      : { ...flow, corrections: [...(flow.corrections ?? []), ...added] }
  })
  return { ...experiment, workload }
}

/** A sixth of all rules try other limits on some keys. */
export function withRollouts(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw rollouts')
  const tried = publicRules(experiment).filter(({ limits }) => {
    const hasCalendar = limits.some(({ algorithm }) => algorithm?.type === 'calendar-window')
    return !hasCalendar && chanceOneIn(6, random)
  })
  if (tried.length === 0) return experiment
  const rollouts = tried.map((rule) => ({
    atMs: random.nextInt(Math.ceil(experiment.safetyMs / 2)),
    node: pick(nodesOf(experiment), random),
    rule: rule.name,
    limits: drawLimitsOf(experiment, rule, random),
    share: pick([0.3, 0.7], random),
    observeMs: pick([2_000, 6_000], random),
  }))
  const rules = experiment.rules.map((rule) => {
    return tried.includes(rule) ? { ...rule, acceptsLimits: true } : rule
  })
  return { ...experiment, rules, rollouts: inOrder(rollouts) }
}

function drawLimitsOf(
  { workload }: Experiment,
  rule: Rule,
  random: Random,
): readonly LimitPolicy[] {
  const costs = workload.map((flow) => (flow.rule === rule.name ? (flow.cost?.max ?? 1) : 1))
  return drawOtherLimits(rule, Math.max(1, ...costs), random)
}

/** Changes that reach each node at its own time. No node gets them in another order. */
function drawChanges<Change>(
  experiment: Experiment,
  random: Random,
  drawChange: () => Change,
): (Change & { readonly atMs: number; readonly node?: NodeId })[] {
  const { safetyMs } = experiment
  const count = randomInt(1, CHANGES_MAX, random)
  const timesMs = Array.from({ length: count }, () => random.nextInt(safetyMs))
  timesMs.sort((a, b) => a - b)
  return timesMs.flatMap((atMs, index) => {
    const change = drawChange()
    const spreadMs = Math.min(pick(SPREADS_MS, random), (timesMs[index + 1] ?? safetyMs) - atMs)
    if (spreadMs === 0) return [{ atMs, ...change }]
    return nodesOf(experiment).map((node) => {
      return { atMs: atMs + random.nextInt(spreadMs), node, ...change }
    })
  })
}

/**
 * Divides the clients of a flow, and gives an option to one half. The other half corrects the answers
 * of both, because a flow corrects all answers of its keys.
 */
function halves(flow: Flow, option: Pick<Flow, 'maxWaitMs' | 'priority'>): Flow[] {
  const { corrections: _, arrivals, ...plain } = flow
  const half =
    'everyMs' in arrivals
      ? { ...arrivals, everyMs: 2 * arrivals.everyMs }
      : { ...arrivals, thinkMs: 2 * arrivals.thinkMs }
  return [
    { ...flow, arrivals: half },
    { ...plain, arrivals: half, ...option },
  ]
}

function mayAdapt({ overshoot }: Rule): boolean {
  return !overshoot
}

function publicRules({ rules }: Experiment): Rule[] {
  return rules.filter(({ isInternal }) => !isInternal)
}

function ruleOf({ rules }: Experiment, { rule }: Flow): Rule {
  return rules.find(({ name }) => name === rule) as Rule
}

function inOrder<Change extends { readonly atMs: number }>(changes: readonly Change[]): Change[] {
  return changes.toSorted((a, b) => a.atMs - b.atMs)
}
