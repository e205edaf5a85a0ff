import { expect } from 'vitest'
import { randomStream } from '../../../sim/engine/seeded-values.ts'
import { pick, randomInt } from '../../../sim/swarm/random-choice.ts'
import type { LimitInput } from '../../../src/rules/limits-input.ts'
import { EnvoyCluster } from './envoy-cluster.ts'

const LIMITS: readonly LimitInput[] = [
  { rate: '100/s' },
  { rate: '50/s', burst: 10 },
  { rate: '600/m', algorithm: 'fixed-window' },
  { rate: '20/m', algorithm: 'sliding-window' },
  { rate: '2/m' },
]
const STEPS = 30

/**
 * Two minutes in which demands change, messages are lost, streams are cut, and Envoys and nodes
 * restart. Returns the overshoot as a share of its bound.
 */
export function expectRandomRunWithinBound(seed: number): number {
  const random = randomStream(seed, 'quotas')
  const loss = pick([0, 0.05, 0.3], random)
  const cluster = new EnvoyCluster(seed, pick(LIMITS, random), randomInt(1, 6, random), loss)
  const { world, envoys } = cluster
  const changeDemand = () => cluster.demand(...envoys.map(() => pick([0, 0.1, 1, 3], random)))
  const canStop = () => world.liveNodes.length === world.nodeIds.length
  const steps = [
    changeDemand,
    changeDemand,
    () => pick(envoys, random).restart(),
    () => pick(envoys, random).cutStream(),
    () => canStop() && world.kill(pick(world.nodeIds, random)),
    () => canStop() && world.leave(pick(world.nodeIds, random), 400),
    () => world.recoverAll(),
  ]
  changeDemand()
  for (let step = 0; step < STEPS; step++) {
    cluster.run(randomInt(500, 7_500, random))
    pick(steps, random)()
  }
  expect(cluster.ratesMax, `seed ${seed}`).toBeLessThanOrEqual(1 + 1e-9)
  // The first bucket has the burst itself. Clocks have whole milliseconds.
  const bound = Math.max(0, cluster.startTokens - cluster.limit.burst) + cluster.rate / 1_000
  expect(cluster.overshoot, `seed ${seed}`).toBeLessThanOrEqual(bound)
  return cluster.overshoot / bound
}
