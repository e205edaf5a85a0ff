import { GOSSIP_INTERVAL_MS } from '../../../../cluster/timing.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { sliceMsOf } from '../../../../sim/checkers/model/count-retention.ts'
import { ruleOvershoot, splitOvershoot } from '../../../../sim/checkers/model/documented-bounds.ts'
import { ratePerMs } from '../../../../sim/checkers/model/meter.ts'
import {
  keyHashHexOf,
  preferenceListOf,
  TIGHTEST_POLICY,
} from '../../../../sim/engine/experiment.ts'
import type { Fault } from '../../../../sim/engine/faults/fault.ts'
import {
  FAULT_AT_MS,
  flood,
  GOSSIP_DELAY_S,
  SAFETY_MS,
} from '../../../../sim/scenarios/scenario.ts'
import { overshootBoundOf } from '../../../../sim/swarm/overshoot-bound.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { NOTICED_MS, SITUATIONS, type SituationName, SPLIT_MS } from './situations.ts'

// The sums of "The advised rules" in docs/internals/proofs.md.

/** A key gets at most `base + ofMoments` above its limit. It gets no more of the latter than it sends in these moments. */
export interface Bound {
  readonly base: number
  readonly ofMoments: number
}

export function boundOf(rule: Rule, situation: SituationName, pods: number): Bound {
  const [limit] = rule.limits as [LimitPolicy]
  const { burst } = limit
  const tokensPerMs = ratePerMs(limit)
  const overshoot = ruleOvershoot(rule, rule.limits, pods)
  const isFair = rule.onPartition === 'fair'
  const affected = SITUATIONS[situation].affected(pods).length
  const ofStaleDecider = burst + tokensPerMs * 1_000 * GOSSIP_DELAY_S
  const ofSecondDecider = ofStaleDecider + (isFair ? tokensPerMs * NOTICED_MS : 0)
  switch (situation) {
    case 'no fault':
      return { base: checkersBound(rule, pods, () => []), ofMoments: 0 }
    case 'a deployment': {
      const ofLostLevel = burst + overshoot + tokensPerMs * sliceMsOf(limit)
      const ofViews = Math.ceil(pods / affected) * ofStaleDecider
      return { base: overshoot, ofMoments: ofViews + (isFair ? ofLostLevel : 0) }
    }
    case 'a killed pod':
      return { base: checkersBound(rule, pods, powerOff), ofMoments: 0 }
    case 'a lost zone':
      return {
        base: checkersBound(rule, pods, powerOff) + overshoot,
        ofMoments: ofSecondDecider,
      }
    case 'a split': {
      // The function takes each missed member for a side of its own, and there is one further side.
      const twoSides = { reached: pods - 1, members: pods, partitionedForMs: SPLIT_MS }
      const policy = rule.onPartition ?? TIGHTEST_POLICY
      const ofSplit = splitOvershoot(policy, twoSides, { tokensPerMs, burst }, GOSSIP_INTERVAL_MS)
      return {
        base: ofSplit + 2 * overshoot,
        ofMoments: ofSecondDecider,
      }
    }
  }
}

function powerOff(node: NodeId): Fault[] {
  return [{ type: 'power-off', node, atMs: FAULT_AT_MS }]
}

/** The bound by which the swarm judges a flood of one key, under these faults of its owner. */
function checkersBound(rule: Rule, nodes: number, faultsOf: (owner: NodeId) => Fault[]): number {
  const seed = 1
  const [owner] = preferenceListOf({ seed, nodes }, rule, 'hot') as [NodeId]
  const workload = [{ ...flood(0, SAFETY_MS), rule: rule.name }]
  const faults = faultsOf(owner)
  const bound = overshootBoundOf({
    seed,
    nodes,
    rules: [rule],
    faults,
    workload,
    safetyMs: SAFETY_MS,
  })
  return bound(rule.name, keyHashHexOf(seed, rule.name, 'hot'), 0)
}
