import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy, OnPartition, Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, preferenceListOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { ArrivalPattern, Flow } from '../engine/workload/workload.ts'

/** An experiment with a specific fault, and the bound for its overshoot. */
export interface Scenario {
  readonly name: string
  /** What happens, in a few words. */
  readonly description: string
  /** The cluster in which the scenario runs by default. */
  readonly setting: ClusterSetting
  /** The bound of the overshoot, in the symbols of docs/internals/proofs.md. */
  readonly formula: string
  /** The bound in tokens. */
  bound(setting: ClusterSetting): number
  experiment(seed: number, setting: ClusterSetting): Experiment
}

export interface ClusterSetting {
  readonly nodes: number
  readonly onPartition: OnPartition
}

/** The cluster of most scenarios. Under `fair`, most faults could add another burst to their bounds. */
export const threeNodes: ClusterSetting = { nodes: 3, onPartition: 'share' }

/** Rate in tokens per second and burst in tokens of most scenarios. */
export const R = 100
export const B = 100
/** Seconds until other nodes know of an admission: a gossip interval and the network's latency. */
export const GOSSIP_DELAY_S = 0.51

/** There is one decider at a time, and it knows of all earlier admissions. */
export const noOvershoot = { formula: '0', bound: () => 0, setting: threeNodes }
/** A second decider does not know what the first one admits until it receives gossip. */
export const gossipDelayBound = {
  formula: 'B + R·Δ',
  bound: () => B + R * GOSSIP_DELAY_S,
  setting: threeNodes,
}

/** The duration of most scenarios, and the time of their fault. */
export const SAFETY_MS = 10_000
export const FAULT_AT_MS = 3_000

export function bucket(perSecond: number, burst: number): LimitPolicy {
  return { rate: { count: perSecond, periodMs: 1_000 }, burst }
}

/** The limit of most scenarios: R = B = 100. */
export function demoRule(onPartition: OnPartition): Rule {
  return { name: 'demo', limits: [bucket(R, B)], onPartition }
}

/** Checks of the hot key at random nodes. */
function flowOf(arrivals: ArrivalPattern, fromMs: number, untilMs: number): Flow {
  const keys = { name: 'hot', count: 1 }
  return { rule: 'demo', keys, fromMs, untilMs, arrivals, origins: 'anywhere' }
}

export function steady(perSecond: number, fromMs: number, untilMs: number): Flow {
  return flowOf({ type: 'steady', everyMs: 1_000 / perSecond }, fromMs, untilMs)
}

export function flood(fromMs: number, untilMs: number): Flow {
  return steady(10 * R, fromMs, untilMs)
}

export function bursts(checks: number, everyMs: number, fromMs: number, untilMs: number): Flow {
  return flowOf({ type: 'bursts', checks, everyMs }, fromMs, untilMs)
}

export function crashFor(node: NodeId, atMs: number, forMs: number): Fault[] {
  return [
    { atMs, type: 'kill', node },
    { atMs: atMs + forMs, type: 'start', node },
  ]
}

export function splitFor(
  sides: readonly (readonly NodeId[])[],
  atMs: number,
  forMs: number,
): Fault[] {
  return [
    { atMs, type: 'split', sides },
    { atMs: atMs + forMs, type: 'heal' },
  ]
}

/**
 * The preference list of the hot key. With one node the successor is undefined. The command refuses
 * an experiment whose faults need it.
 */
export type Members = readonly [owner: NodeId, successor: NodeId, ...others: NodeId[]]

/** What a scenario changes in the experiment of `hotKey`, and in its rule. */
export type Changes = Partial<Experiment> & { readonly rule?: Partial<Rule> }

export type Plan = (
  members: Members,
  cluster: ClusterSetting & { readonly seed: number },
) => Changes

/** The experiment of all scenarios. Without changes it floods the hot key, and has no fault. */
export function hotKey(plan: Plan): Scenario['experiment'] {
  return (seed, { nodes, onPartition }) => {
    const demo = demoRule(onPartition)
    const members = preferenceListOf({ seed, nodes }, demo, 'hot') as unknown as Members
    const { rule, safetyMs = SAFETY_MS, ...changes } = plan(members, { seed, nodes, onPartition })
    const rules = [{ ...demo, ...rule }]
    return { seed, nodes, rules, faults: [], workload: [flood(0, safetyMs)], safetyMs, ...changes }
  }
}
