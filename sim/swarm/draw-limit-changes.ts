import type { Random } from '../../cluster/random.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { isDraining } from '../checkers/model/meter.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import type { EntryChange } from '../engine/workload/entry-changes.ts'
import type { LimitChange } from '../engine/workload/individual-limits.ts'
import { keyNames } from '../engine/workload/workload.ts'
import { drawLimit } from './draw-rules.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

const CHANGES_PER_KEY_MAX = 4
/** Maximum keys of a flow that get limits of their own. */
const KEYS_MAX = 5
/** New bursts as a multiple of the rule's. */
const FACTORS: readonly number[] = [0.1, 0.5, 2, 10]

/**
 * Half of all flows have keys with limits of their own, which change during the run: more or fewer
 * tokens, other periods and algorithms, none at all, and those of the rule again.
 */
export function drawLimitChanges(
  { rules, workload, safetyMs }: Experiment,
  random: Random,
): LimitChange[] {
  const changes = workload.flatMap((flow) => {
    if (chanceOneIn(2, random)) return []
    const rule = rules.find(({ name }) => name === flow.rule) as Rule
    return keyNames(flow.keys, KEYS_MAX).flatMap((key) =>
      Array.from({ length: randomInt(1, CHANGES_PER_KEY_MAX, random) }, (_, turn) => ({
        atMs: turn === 0 && chanceOneIn(2, random) ? 0 : random.nextInt(safetyMs),
        rule: flow.rule,
        key,
        limits: drawLimits(rule, flow.cost?.max ?? 1, random),
      })),
    )
  })
  return changes.sort((a, b) => a.atMs - b.atMs)
}

/** Half of the changed rules know the limits in advance, as from a rules file. */
export function withIndividualLimits(
  rules: readonly Rule[],
  changes: readonly LimitChange[],
  random: Random,
): readonly Rule[] {
  return rules.map((rule) => {
    const own = changes.filter((change) => change.rule === rule.name)
    if (own.length === 0) return rule
    const known = own.flatMap(({ limits }) => (typeof limits === 'string' ? [] : [limits]))
    return known.length > 0 && chanceOneIn(2, random)
      ? { ...rule, individualLimits: known }
      : { ...rule, acceptsLimits: true }
  })
}

/** A check that costs more than a burst is rejected, so no burst is below `costMax`. */
function drawLimits(rule: Rule, costMax: number, random: Random): LimitChange['limits'] {
  const kind = pick(['factor', 'factor', 'other', 'other', 'rule', 'blocked'] as const, random)
  if (kind === 'rule' || kind === 'blocked') return kind
  return drawOtherLimits(rule, costMax, random, kind)
}

/** A multiple of the rule's limits, or others. */
export function drawOtherLimits(
  { limits }: Rule,
  costMax: number,
  random: Random,
  kind = pick(['factor', 'other'] as const, random),
): readonly LimitPolicy[] {
  const factor = pick(FACTORS, random)
  const drawn = kind === 'factor' ? limits.map((limit) => scaled(limit, factor)) : []
  const others = Array.from({ length: chanceOneIn(4, random) ? 2 : 1 }, () => drawOther(random))
  return (kind === 'factor' ? drawn : others).map((limit) => withBurst(limit, costMax))
}

function scaled({ rate, burst, ...limit }: LimitPolicy, factor: number): LimitPolicy {
  const times = (count: number) => Math.max(1, Math.round(count * factor))
  return { ...limit, rate: { ...rate, count: times(rate.count) }, burst: times(burst) }
}

/** Nodes know only the calendars of their rules. */
function drawOther(random: Random): LimitPolicy {
  for (;;) {
    const limit = drawLimit(random)
    if (limit.algorithm?.type !== 'calendar-window') return limit
  }
}

function withBurst(limit: LimitPolicy, min: number): LimitPolicy {
  if (limit.burst >= min) return limit
  return {
    ...limit,
    burst: min,
    rate: isDraining(limit) ? limit.rate : { ...limit.rate, count: min },
  }
}

const CHANGES_MAX = 200
/** Few enough that changes of one entry often meet, many enough that some are made only once. */
const ENTRIES = 50

/** In a third of all runs, operators change limits on all nodes at any time. */
export function drawEntryChanges(experiment: Experiment, random: Random): EntryChange[] {
  if (!chanceOneIn(3, random)) return []
  const nodes = nodesOf(experiment)
  const changes = Array.from({ length: randomInt(1, CHANGES_MAX, random) }, (_, index) => ({
    atMs: random.nextInt(experiment.safetyMs),
    node: pick(nodes, random),
    entry: `limit-${random.nextInt(ENTRIES)}`,
    value: chanceOneIn(5, random) ? null : `value ${index}`,
  }))
  return changes.sort((a, b) => a.atMs - b.atMs)
}
