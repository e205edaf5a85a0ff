import type { Algorithm, LimitPolicy } from '../../src/core/limiter/policy.ts'
import { B, bucket, hotKey, noOvershoot, R, type Scenario, threeNodes } from './scenario.ts'

/** In the middle of a window. */
const FAULT_AT_MS = 3_300
const PERIOD_MS = 2_000

/** Calendar windows are omitted: they are aligned windows that start at other times. */
const ALGORITHMS: Readonly<Record<string, Algorithm>> = {
  'leaky-bucket': { type: 'leaky-bucket' },
  'sliding-window': { type: 'sliding-window' },
  'aligned-window': { type: 'fixed-window', opens: 'aligned' },
  'first-hit-window': { type: 'fixed-window', opens: 'first-hit' },
}

/** Every algorithm without faults, and with the death of its decider. */
export const ALGORITHM_SCENARIOS: readonly Scenario[] = Object.entries(ALGORITHMS).flatMap(
  ([name, algorithm]): Scenario[] => [
    {
      ...noOvershoot,
      name: `steady-${name}`,
      description: `no fault, a steady demand of 10 × R under a ${name}`,
      experiment: hotKey(() => ({ rule: { limits: [limitFor(algorithm)] } })),
    },
    {
      ...(name === 'first-hit-window'
        ? { formula: 'B: a new decider may start a new window', bound: () => 2 * R }
        : { formula: 'min(B, u), u ≤ B/10', bound: () => limitFor(algorithm).burst / 10 }),
      setting: threeNodes,
      name: `kill-owner-${name}`,
      description: `the owner of a key that is saturated under a ${name} is killed`,
      experiment: hotKey(([node]) => ({
        rule: { limits: [limitFor(algorithm)] },
        faults: [{ atMs: FAULT_AT_MS, type: 'kill', node }],
      })),
    },
  ],
)

/** An average rate of R, with two seconds' tokens at once. */
function limitFor(algorithm: Algorithm): LimitPolicy {
  return algorithm.type === 'leaky-bucket'
    ? { ...bucket(R, B), algorithm }
    : { rate: { count: 2 * R, periodMs: PERIOD_MS }, burst: 2 * R, algorithm }
}
