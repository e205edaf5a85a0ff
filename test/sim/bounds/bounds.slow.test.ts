import { describe, test } from 'vitest'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { expectWithinBound } from './expect-within-bound.ts'

// One scenario for each kind of fault, with a seed that shows a mistake in its protection. The
// nightly suite runs all scenarios, and `swarm.slow.test.ts` runs some others.

const RUNS: readonly (readonly [scenario: string, seed: number])[] = [
  // No fault, and limits of each kind.
  ['steady-tenfold', 1],
  ['steady-sliding-window', 1],
  // The owner of a key fails.
  ['kill-owner', 1],
  ['phase-locked-kill', 1],
  ['pause-owner', 1],
  ['crash-and-restart', 1],
  // The network fails.
  ['lossy-gossip', 1],
  ['late-gossip', 1],
  ['alone-3-share', 1],
  // Clocks differ, and members join, leave and send wrong counts.
  ['clocks-ahead-1200ms', 1],
  ['join-after-burst', 3],
  ['leave-saturated', 2],
  ['inflating-stand-in', 1],
  // Other nodes than the owner decide.
  ['leases-late', 1],
  ['regions-restart', 1],
  // Limits are lowered.
  ['adapt-owner-restarts', 1],
  // The node that ends a rollout fails.
  ['rollout-harmful', 1],
]

describe('a scenario keeps its bound and all invariants', () => {
  test.each(RUNS)('%s with seed %d', (name, seed) => {
    expectWithinBound(findScenario(name), seed)
  })
})
