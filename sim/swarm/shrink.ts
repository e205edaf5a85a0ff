import type { Experiment } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { nodeName } from '../engine/seeded-values.ts'
import type { Correction } from '../engine/workload/corrections.ts'
import type { Flow } from '../engine/workload/workload.ts'

/** Maximum runs that shrinking may take. */
const RUNS_MAX = 400
/** Minimum duration of the fault phase, in milliseconds. */
const SAFETY_MS_MIN = 100

/**
 * Finds a smaller experiment that fails in the same way: fewer faults, then fewer flows and changes
 * of limits, a shorter run, fewer checks, fewer nodes and a simpler network. It repeats these steps as long as they
 * help. It tries at most `runsMax` experiments, and returns the smallest one that failed.
 */
export function shrink(
  experiment: Experiment,
  stillFails: StillFails<Experiment>,
  runsMax = RUNS_MAX,
): Experiment {
  let runs = 0
  const fails = (smaller: Experiment): boolean => {
    if (runs >= runsMax) return false
    runs += 1
    return stillFails(smaller)
  }
  let smallest = experiment
  for (;;) {
    const previous = smallest
    for (const step of SHRINK_STEPS) smallest = step(smallest, fails)
    if (smallest === previous || runs >= runsMax) return smallest
  }
}

/** What operators change during a run. */
const CHANGE_LISTS = [
  'limitChanges',
  'entryChanges',
  'rollouts',
  'ruleChanges',
  'percentChanges',
  'resets',
  'envoyChanges',
] as const
type ChangeList = (typeof CHANGE_LISTS)[number]

type Change = NonNullable<Experiment[ChangeList]>[number]

function changesOf(experiment: Experiment): Change[] {
  return CHANGE_LISTS.flatMap((name): readonly Change[] => experiment[name] ?? [])
}

type ShrinkStep = (experiment: Experiment, fails: StillFails<Experiment>) => Experiment

/** The time first: all later steps then take less time. */
const SHRINK_STEPS: readonly ShrinkStep[] = [
  shorterTime,
  fewerOf('faults'),
  fewerOf('workload'),
  fewerOf('services'),
  fewerRules,
  ...CHANGE_LISTS.map(fewerOf),
  fewerChecks,
  fewerNodes,
  simplerNetwork,
]

/**
 * Removes rules that nothing uses, and the internal rule for settlements with the last flow that
 * settles.
 */
function fewerRules(experiment: Experiment, fails: StillFails<Experiment>): Experiment {
  const { workload, faults, services = [] } = experiment
  const users = [...workload, ...services, ...faults, ...changesOf(experiment)]
  const used = users.flatMap((user) => ('rule' in user ? [user.rule] : []))
  const rules = experiment.rules.filter((rule) =>
    rule.isInternal === true
      ? workload.some((flow) => flow.corrections?.some(({ type }) => type === 'settle'))
      : used.some((one) => (typeof one === 'string' ? one : one.name) === rule.name),
  )
  const smaller = { ...experiment, rules }
  return rules.length < experiment.rules.length && fails(smaller) ? smaller : experiment
}

/** A step that removes items of one list. */
function fewerOf(name: 'faults' | 'workload' | 'services' | ChangeList): ShrinkStep {
  return (experiment, fails) => {
    const items: readonly unknown[] | undefined = experiment[name]
    if (items === undefined) return experiment
    const withSubset = (subset: readonly unknown[]) => ({ ...experiment, [name]: subset })
    const fewest = minimise(items, (subset) => fails(withSubset(subset)))
    return fewest === items ? experiment : withSubset(fewest)
  }
}

/** Removes the time after the failure in halving steps, and then the time before it. */
function shorterTime(experiment: Experiment, fails: StillFails<Experiment>): Experiment {
  let shortest = experiment
  for (let cutMs = shortest.safetyMs / 2; cutMs >= SAFETY_MS_MIN; cutMs /= 2) {
    const safetyMs = Math.ceil(shortest.safetyMs - cutMs)
    if (safetyMs < SAFETY_MS_MIN) continue
    const truncated = truncateAfter(shortest, safetyMs)
    if (fails(truncated)) shortest = truncated
  }
  for (let cutMs = shortest.safetyMs / 2; cutMs >= SAFETY_MS_MIN; cutMs /= 2) {
    const truncated = truncateBefore(shortest, Math.floor(cutMs))
    if (truncated !== undefined && fails(truncated)) shortest = truncated
  }
  return shortest
}

function truncateAfter(experiment: Experiment, safetyMs: number): Experiment {
  const workload = experiment.workload
    .filter(({ fromMs }) => fromMs < safetyMs)
    .map((flow) => ({ ...flow, untilMs: Math.min(flow.untilMs, safetyMs) }))
  const isWithin = ({ atMs }: { readonly atMs: number }) => atMs <= safetyMs
  return {
    ...experiment,
    safetyMs,
    workload,
    faults: experiment.faults.filter(isWithin),
    ...(experiment.services && {
      services: experiment.services.map(({ orders = [], ...service }) => {
        return { ...service, orders: orders.filter(({ atMs, forMs }) => atMs + forMs <= safetyMs) }
      }),
    }),
    ...withChanges(experiment, (changes) => changes.filter(isWithin)),
  }
}

/** Moves everything to an earlier time. Undefined if a fault occurs in the removed time. */
function truncateBefore(experiment: Experiment, cutMs: number): Experiment | undefined {
  if (experiment.faults.some(({ atMs }) => atMs < cutMs)) return undefined
  const shifted = (atMs: number) => Math.max(0, atMs - cutMs)
  return {
    ...experiment,
    safetyMs: experiment.safetyMs - cutMs,
    faults: experiment.faults.map((fault): Fault => ({ ...fault, atMs: shifted(fault.atMs) })),
    workload: experiment.workload
      .filter(({ untilMs }) => untilMs > cutMs)
      .map((flow) => ({ ...flow, fromMs: shifted(flow.fromMs), untilMs: shifted(flow.untilMs) })),
    ...withChanges(experiment, (changes) =>
      changes.map((change) => ({ ...change, atMs: shifted(change.atMs) })),
    ),
  }
}

/** Edits all lists of changes in the same way. */
function withChanges(
  experiment: Experiment,
  edit: (changes: readonly Change[]) => Change[],
): Pick<Experiment, ChangeList> {
  const lists = CHANGE_LISTS.filter((name) => experiment[name] !== undefined)
  return Object.fromEntries(lists.map((name) => [name, edit(experiment[name] ?? [])]))
}

/**
 * Removes unnecessary corrections, reduces the flow to one key and plain checks of one token, and halves
 * the checks as long as the run still fails.
 */
function fewerChecks(experiment: Experiment, fails: StillFails<Experiment>): Experiment {
  let smallest = experiment
  for (const [index] of experiment.workload.entries()) {
    smallest = fewerCorrections(smallest, index, fails)
    for (const simpler of [withOneKey, ...FLOW_OPTIONS.map(without)]) {
      const changed = withFlow(smallest, index, simpler)
      if (changed !== undefined && fails(changed)) smallest = changed
    }
    for (;;) {
      const changed = withFlow(smallest, index, withHalfTheChecks)
      if (changed === undefined || !fails(changed)) break
      smallest = changed
    }
  }
  return smallest
}

function fewerCorrections(
  experiment: Experiment,
  index: number,
  fails: StillFails<Experiment>,
): Experiment {
  const { corrections = [], ...plain } = experiment.workload[index] as Flow
  const withCorrections = (subset: readonly Correction[]): Experiment => {
    const flow = subset.length === 0 ? plain : { ...plain, corrections: subset }
    return { ...experiment, workload: experiment.workload.with(index, flow) }
  }
  const fewest = minimise(corrections, (subset) => fails(withCorrections(subset)))
  return fewest === corrections ? experiment : withCorrections(fewest)
}

/** Undefined if there is nothing to change. */
type FlowChange = (flow: Flow) => Flow | undefined

function withFlow(
  experiment: Experiment,
  index: number,
  simpler: FlowChange,
): Experiment | undefined {
  const flow = simpler(experiment.workload[index] as Flow)
  if (flow === undefined) return undefined
  return { ...experiment, workload: experiment.workload.with(index, flow) }
}

function withOneKey(flow: Flow): Flow | undefined {
  const { name, count } = flow.keys
  return count === 1 ? undefined : { ...flow, keys: { name: `${name}-0`, count: 1 } }
}

const FLOW_OPTIONS = ['cost', 'maxWaitMs', 'priority', 'timeoutMs'] as const

function without(option: (typeof FLOW_OPTIONS)[number]): FlowChange {
  return ({ [option]: value, ...flow }) => (value === undefined ? undefined : (flow as Flow))
}

function withHalfTheChecks(flow: Flow): Flow | undefined {
  const { arrivals } = flow
  switch (arrivals.type) {
    case 'steady':
      if (flow.untilMs - flow.fromMs < arrivals.everyMs) return undefined
      return { ...flow, arrivals: { ...arrivals, everyMs: 2 * arrivals.everyMs } }
    case 'bursts':
      if (arrivals.checks === 1) return undefined
      return { ...flow, arrivals: { ...arrivals, checks: Math.ceil(arrivals.checks / 2) } }
    case 'clients':
    case 'polite':
      if (arrivals.clients === 1) return undefined
      return { ...flow, arrivals: { ...arrivals, clients: Math.ceil(arrivals.clients / 2) } }
  }
}

/**
 * Removes the last node if no fault or flow names it. The others keep their names and positions.
 */
function fewerNodes(experiment: Experiment, fails: StillFails<Experiment>): Experiment {
  let fewest = experiment
  while (fewest.nodes > 1) {
    const { nodes, faults, workload, services } = fewest
    if (
      JSON.stringify([faults, workload, services, changesOf(fewest)]).includes(
        `"${nodeName(nodes - 1)}"`,
      )
    )
      break
    const clockOffsetsMs = fewest.clockOffsetsMs?.slice(0, -1)
    const smaller = { ...fewest, nodes: nodes - 1, ...(clockOffsetsMs && { clockOffsetsMs }) }
    if (!fails(smaller)) break
    fewest = smaller
  }
  return fewest
}

/** Removes each option of the network in turn, and the clock offsets. */
function simplerNetwork(experiment: Experiment, fails: StillFails<Experiment>): Experiment {
  let simplest = experiment
  const { clockOffsetsMs, ...withoutOffsets } = experiment
  if (clockOffsetsMs !== undefined && fails(withoutOffsets)) simplest = withoutOffsets
  for (const kind of Object.keys(simplest.network ?? {})) {
    const network = Object.entries(simplest.network ?? {}).filter(([name]) => name !== kind)
    const simpler = { ...simplest, network: Object.fromEntries(network) }
    if (fails(simpler)) simplest = simpler
  }
  return simplest
}

/** Whether a smaller case still fails in the same way as the original one. */
type StillFails<Case> = (smaller: Case) => boolean

/**
 * Returns a part of a list of causes that still fails and of which no single cause can be omitted.
 * This is the algorithm `ddmin` of Zeller and Hildebrandt, "Simplifying and isolating
 * failure-inducing input" (2002). The complete list must fail. It is returned unchanged if no cause
 * can be omitted.
 */
export function minimise<Cause>(
  causes: readonly Cause[],
  stillFails: StillFails<readonly Cause[]>,
): readonly Cause[] {
  let fewest = causes
  if (fewest.length > 0 && stillFails([])) return []
  for (let parts = 2; fewest.length > 1;) {
    const smaller = smallerFailing(fewest, parts, stillFails)
    if (smaller !== undefined) {
      parts = Math.max(2, Math.min(smaller.parts, smaller.causes.length))
      fewest = smaller.causes
    } else if (parts < fewest.length) {
      parts = Math.min(fewest.length, 2 * parts)
    } else {
      break
    }
  }
  return fewest
}

/**
 * Finds one chunk that fails alone, or all chunks but one. Also returns the number of parts for the
 * next step.
 */
function smallerFailing<Cause>(
  causes: readonly Cause[],
  parts: number,
  stillFails: StillFails<readonly Cause[]>,
): { readonly causes: readonly Cause[]; readonly parts: number } | undefined {
  const chunks = Array.from({ length: parts }, (_, part) =>
    causes.slice(
      Math.floor((part * causes.length) / parts),
      Math.floor(((part + 1) * causes.length) / parts),
    ),
  )
  for (const chunk of chunks) {
    if (chunk.length < causes.length && stillFails(chunk)) return { causes: chunk, parts: 2 }
  }
  if (parts === 2) return undefined
  for (const [left] of chunks.entries()) {
    const rest = chunks.filter((_, part) => part !== left).flat()
    if (stillFails(rest)) return { causes: rest, parts: parts - 1 }
  }
  return undefined
}
