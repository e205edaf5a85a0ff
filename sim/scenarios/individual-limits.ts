import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import { nodesOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { nodeName } from '../engine/seeded-values.ts'
import type { LimitChange } from '../engine/workload/individual-limits.ts'
import { B, bucket, crashFor, hotKey, R, type Scenario, splitFor, steady } from './scenario.ts'
import { boundOfSplit, SPLIT_FORMULAS, splitInTwo } from './splits.ts'

const SPLIT_MS = 5_000
const SAFETY_MS = 24_000

/** The limits of the keys. None allows more than R or B. */
const LIMITS: readonly LimitChange['limits'][] = [
  [bucket(R, B)],
  [bucket(R / 2, B / 5)],
  [bucket(R / 10, B)],
  [{ ...bucket(R / 4, B / 4), algorithm: { type: 'leaky-bucket' } }],
  [{ ...window(B, 2_000), algorithm: { type: 'sliding-window' } }],
  [{ ...window(B / 2, 1_000), algorithm: { type: 'fixed-window', opens: 'aligned' } }],
  [{ ...window(B / 2, 3_000), algorithm: { type: 'fixed-window', opens: 'first-hit' } }],
  'rule',
]
const KEYS = { name: 'key', count: LIMITS.length }
const CHANGE_EVERY_MS = 1_500
const ENTRY_CHANGE_EVERY_MS = 100

function window(count: number, periodMs: number): LimitPolicy {
  return { rate: { count, periodMs }, burst: count }
}

/** Keys of one rule with different limits, through a crash, a split and a rolling restart. */
export const INDIVIDUAL_LIMIT_SCENARIOS: readonly Scenario[] = [
  {
    name: 'individual-limits',
    description:
      'eight keys, each with other limits; a node is killed and returns, one is cut off for 5 s, and all restart in turn',
    limitChanges: LIMITS.map((limits, index) => changeOf(0, index, limits)),
  },
  {
    name: 'changing-limits',
    description: 'the same, and every 1.5 s each key gets other limits, or is blocked',
    limitChanges: Array.from({ length: SAFETY_MS / CHANGE_EVERY_MS }, (_, turn) => {
      return LIMITS.map((_, index) => {
        const next = [...LIMITS, 'blocked' as const][(turn * (index + 1)) % (LIMITS.length + 1)]
        return changeOf(turn * CHANGE_EVERY_MS, index, next ?? 'rule')
      })
    }).flat(),
  },
  {
    name: 'replicated-limits',
    description: 'the same faults, while operators change ten limits a second on all nodes',
    limitChanges: [],
    entryChanges: Array.from({ length: SAFETY_MS / ENTRY_CHANGE_EVERY_MS }, (_, turn) => ({
      atMs: turn * ENTRY_CHANGE_EVERY_MS,
      node: nodeName(turn % 3),
      // Half of the entries are changed only once, so a node that misses the change has to ask.
      entry: turn % 2 === 0 ? `limit-${turn}` : `limit-${turn % 11}`,
      value: turn % 7 === 0 ? null : `value ${turn}`,
    })),
  },
].map(({ name, description, limitChanges, entryChanges }) => ({
  name,
  description,
  setting: { nodes: 3, onPartition: 'share' },
  formula: `${SPLIT_FORMULAS.share} + 2·min(B, u), u ≤ B/10`,
  bound: (setting) => boundOfSplit(splitInTwo(1), SPLIT_MS / 1_000)(setting) + (2 * B) / 10,
  experiment: hotKey((_, cluster) => ({
    safetyMs: SAFETY_MS,
    rule: { acceptsLimits: true },
    faults: faultsOf(nodesOf(cluster)),
    workload: [{ ...steady(250, 0, SAFETY_MS), keys: KEYS, cost: { min: 1, max: 5 } }],
    limitChanges,
    ...(entryChanges && { entryChanges }),
  })),
}))

function changeOf(atMs: number, index: number, limits: LimitChange['limits']): LimitChange {
  return { atMs, rule: 'demo', key: `key-${index}`, limits }
}

function faultsOf(members: readonly NodeId[]): Fault[] {
  return [
    ...crashFor(nodeName(0), 2_000, 2_000),
    ...splitFor(splitInTwo(1)(members), 8_000, SPLIT_MS),
    ...members.flatMap((node, turn): Fault[] => [
      { atMs: 15_000 + turn * 3_000, type: 'leave', node, drainMs: 1_000 },
      { atMs: 16_500 + turn * 3_000, type: 'start', node },
    ]),
  ]
}
