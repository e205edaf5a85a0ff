import { nodesOf } from '../engine/experiment.ts'
import {
  B,
  FAULT_AT_MS,
  flood,
  hotKey,
  R,
  SAFETY_MS,
  type Scenario,
  threeNodes,
} from './scenario.ts'

/** A hot key whose owner has one clock offset, and all other nodes another. The owner has a fault. */
function withOwnerClock(
  ownerOffsetMs: number,
  otherOffsetMs: number,
  fault: { readonly type: 'kill' } | { readonly type: 'clock-step'; readonly byMs: number },
  loadFromMs = 0,
): Scenario['experiment'] {
  return hotKey(([node], cluster) => ({
    safetyMs: loadFromMs + SAFETY_MS,
    workload: [flood(loadFromMs, loadFromMs + SAFETY_MS)],
    faults: [{ atMs: loadFromMs + FAULT_AT_MS, node, ...fault }],
    clockOffsetsMs: nodesOf(cluster).map((id) => (id === node ? ownerOffsetMs : otherOffsetMs)),
  }))
}

/** The owner's clock is ahead and all others are behind, or the reverse. Then the owner dies. */
function clockOffset(errorMs: number, sign: 1 | -1): Scenario {
  return {
    name: `clocks-${sign === 1 ? 'ahead' : 'behind'}-${errorMs}ms`,
    description: `the owner's clock is ${errorMs} ms ${sign === 1 ? 'ahead' : 'behind'}, the others' the reverse, and it is killed`,
    setting: threeNodes,
    formula: `min(B, 2·e·R) + u, u ≤ B/10, e = ${errorMs} ms`,
    bound: () => Math.min(B, (2 * errorMs * R) / 1_000) + B / 10,
    experiment: withOwnerClock(sign * errorMs, -sign * errorMs, { type: 'kill' }),
  }
}

const HOUR_MS = 3_600_000

const clockForward: Scenario = {
  name: 'clock-forward-hour',
  description: 'all clocks are set forward an hour',
  setting: threeNodes,
  formula: 'B: within that hour the bucket is refilled',
  bound: () => B,
  // The first node follows only after ten seconds, because the time of no other one confirms the step.
  experiment: hotKey((_, cluster) => ({
    safetyMs: 18_000,
    faults: nodesOf(cluster).map((node) => {
      return { atMs: FAULT_AT_MS, type: 'clock-step', node, byMs: HOUR_MS }
    }),
  })),
}

const clockBack: Scenario = {
  name: 'clock-back-hour',
  description: "the owner's clock is set back an hour",
  setting: threeNodes,
  formula: '0: the time of a running node never goes back',
  bound: () => 0,
  experiment: hotKey(([node]) => ({
    faults: [{ atMs: FAULT_AT_MS, type: 'clock-step', node, byMs: -HOUR_MS }],
  })),
}

/**
 * The owner starts with a clock that is ten seconds behind, which is then corrected. It is not ready
 * while the start of its peers lies far in its future, so the load begins later than usual.
 */
const correctedClock: Scenario = {
  name: 'clock-corrected',
  description: "the owner's clock is 10 s behind at its start, and corrected later",
  setting: threeNodes,
  formula: 'B: within the missing time the bucket is refilled',
  bound: () => B,
  experiment: withOwnerClock(-10_000, 0, { type: 'clock-step', byMs: 10_000 }, 3_000),
}

/** Slices are numbered by wall-clock time, and wall clocks differ. */
export const CLOCK_SCENARIOS: readonly Scenario[] = [
  clockOffset(50, 1),
  clockOffset(50, -1),
  clockOffset(250, 1),
  clockOffset(250, -1),
  clockOffset(1_200, 1),
  clockForward,
  clockBack,
  correctedClock,
]
