import { ANTI_ENTROPY_INTERVAL_MS } from '../../cluster/anti-entropy/resource-limits.ts'
import { Placement } from '../../cluster/ring/placement.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { createRuleHasher } from '../../src/core/limiter/key-hash.ts'
import type { OnPartition, Rule } from '../../src/core/limiter/policy.ts'
import { keyHashHex } from './admission-ledger.ts'
import type { EnvoyChange } from './envoys/envoys.ts'
import type { Fault } from './faults/fault.ts'
import { hasherNameOf, keyInRegion } from './regions.ts'
import { hashKeyOf, nodeName } from './seeded-values.ts'
import type { SimulationOptions } from './simulation.ts'
import type { AdaptiveService } from './workload/adaptive-service.ts'
import type { EntryChange } from './workload/entry-changes.ts'
import type { LimitChange } from './workload/individual-limits.ts'
import type { KeyReset, PercentChange } from './workload/operator-changes.ts'
import type { Flow } from './workload/workload.ts'

/**
 * Everything that determines a run, as plain data. An experiment can be drawn from a seed, written
 * to a file, shrunk and repeated. Times of faults and flows count from when the cluster is ready.
 */
export interface Experiment extends Omit<SimulationOptions, 'recordsAnswers'> {
  readonly faults: readonly Fault[]
  readonly workload: readonly Flow[]
  /** Limits that keys of the workload get during the run, in order of time. Default: none. */
  readonly limitChanges?: readonly LimitChange[]
  /** What operators change at run time, in order of time. Default: nothing. */
  readonly entryChanges?: readonly EntryChange[]
  /** How much of adaptive limits applies, in order of time. Default: all. */
  readonly percentChanges?: readonly PercentChange[]
  /** Services whose load decides the percent of a rule. Default: none. */
  readonly services?: readonly AdaptiveService[]
  /** Resets of keys, in order of time. Default: none. */
  readonly resets?: readonly KeyReset[]
  /** The demand of Envoys with quotas, in order of time. Default: there are none. */
  readonly envoyChanges?: readonly EnvoyChange[]
  /** Whether rules without `leases` get automatic ones, as in production. Default: no. */
  readonly hasAutomaticLeases?: boolean
  /**
   * Duration of the phase with faults and load. Then all faults end and the cluster has to recover.
   */
  readonly safetyMs: number
}

export const POLICIES: readonly OnPartition[] = ['share', 'open', 'closed', 'fair']
/** The policy of an experiment's rule that names none. It has the tightest bounds, so the oracles notice most. */
export const TIGHTEST_POLICY = 'share' satisfies OnPartition

/** After this time all nodes of a new cluster have joined and hold the same state. */
export const READY_MS = 4_000

/**
 * Time to converge after all faults have ended: two gossip intervals and one round of anti-entropy.
 */
export const RECOVERY_MS = 2 * GOSSIP_INTERVAL_MS + ANTI_ENTROPY_INTERVAL_MS

/** The names of the rules whose keys may be leased. */
export function leasedRulesOf(experiment: Experiment): Set<string> {
  const { hasAutomaticLeases, ruleChanges = [] } = experiment
  const rules = [...experiment.rules, ...ruleChanges.map(({ rule }) => rule)]
  return new Set(rules.filter(({ leases }) => leases ?? hasAutomaticLeases).map(({ name }) => name))
}

/**
 * Whether Envoys hold quotas of a rule. They admit requests that no node decides, so its keys have the
 * oracles of `sim/checkers/quotas/` in place of those for exact answers.
 */
export function hasQuotas({ envoyChanges = [] }: Experiment, rule: string): boolean {
  return envoyChanges.some((change) => change.rule === rule)
}

export function isFair({ rules }: Pick<Experiment, 'rules'>, rule: string): boolean {
  return rules.some(({ name, onPartition }) => name === rule && onPartition === 'fair')
}

/** How long the work of a rule may wait for its slot. */
export function waitMsMaxOf({ workload }: Pick<Experiment, 'workload'>, rule: string): number {
  return Math.max(0, ...workload.map((flow) => (flow.rule === rule ? (flow.maxWaitMs ?? 0) : 0)))
}

/** The names of the rules whose checks may get slots. */
export function waitingRulesOf({ workload }: Pick<Experiment, 'workload'>): Set<string> {
  return new Set(workload.filter(({ maxWaitMs = 0 }) => maxWaitMs > 0).map(({ rule }) => rule))
}

/** The ids of an experiment's nodes. */
export function nodesOf({ nodes }: Pick<Experiment, 'nodes'>): NodeId[] {
  return Array.from({ length: nodes }, (_, index) => nodeName(index))
}

/**
 * The preference list of a key while all nodes are alive: its owner, then the successors in order.
 */
export function preferenceListOf(
  { seed, nodes }: Pick<Experiment, 'seed' | 'nodes'>,
  rule: Rule,
  key: string,
): NodeId[] {
  const { hi } = createRuleHasher(hashKeyOf(seed), rule.name).hash(key)
  return new Placement(nodesOf({ nodes })).preferenceList(hi, nodes)
}

/** The hash by which the nodes of a run identify a key, in hex. */
export function keyHashHexOf(seed: number, rule: string, key: string): string {
  const { hi, lo } = createRuleHasher(hashKeyOf(seed), hasherNameOf(rule, key)).hash(key)
  return keyHashHex(hi, lo)
}

/** Whether this is the hash of the key, in any region. */
export function isHashOf(
  { seed, regions }: Pick<Experiment, 'seed' | 'regions'>,
  rule: string,
  key: string,
  hashHex: string,
): boolean {
  const inRegions = regions?.names.map((region) => keyInRegion(key, region)) ?? []
  return [key, ...inRegions].some((text) => keyHashHexOf(seed, rule, text) === hashHex)
}

/** Node ids in faults that the cluster does not have. */
export function unknownNodesIn(experiment: Pick<Experiment, 'nodes' | 'faults'>): NodeId[] {
  const known = new Set(nodesOf(experiment))
  return experiment.faults.flatMap(nodesNamedIn).filter((id) => !known.has(id))
}

export function nodesNamedIn(fault: Fault): readonly NodeId[] {
  if ('node' in fault) return [fault.node]
  if ('from' in fault) return [fault.from, fault.to]
  if ('a' in fault) return [fault.a, fault.b]
  return 'sides' in fault ? fault.sides.flat() : []
}

/** The maximum difference between two clocks at any time. */
export function clockSpreadMs(experiment: Experiment): number {
  const { clockOffsetsMs = [], nodes } = experiment
  const offsets = Array.from({ length: nodes }, (_, index) => clockOffsetsMs[index] ?? 0)
  return Math.max(...offsets) - Math.min(...offsets) + clockStepsMs(experiment)
}

/** How far the steps until this time have set the clock of a node forward. */
export function steppedAheadMs({ faults }: Experiment, node: NodeId, atMs: number): number {
  return faults.reduce((sum, step) => {
    const isEarlierStep = step.type === 'clock-step' && step.node === node && step.atMs <= atMs
    return isEarlierStep ? sum + step.byMs : sum
  }, 0)
}

export function clockStepsMs({ faults }: Experiment): number {
  return faults.reduce(
    (sum, fault) => (fault.type === 'clock-step' ? sum + Math.abs(fault.byMs) : sum),
    0,
  )
}
