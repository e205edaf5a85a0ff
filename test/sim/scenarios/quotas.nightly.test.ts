import { describe, expect, test } from 'vitest'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import { ORACLES } from '../../../sim/checkers/all.ts'
import { ratePerMs } from '../../../sim/engine/envoys/envoy-filter.ts'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { QUOTA_SCENARIOS } from '../../../sim/scenarios/quotas.ts'
import { drawQuotaExperiment } from '../../../sim/swarm/draw-quotas.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { TOLERANCE } from '../../../src/core/node/allotments/division.ts'
import { expectWithinBound } from '../bounds/expect-within-bound.ts'

const MINUTE_MS = 60_000
const KEY = { rule: 'demo', key: 'ann' }

test.each(QUOTA_SCENARIOS)('$name stays within its bound', (scenario) => {
  expectWithinBound(scenario, 1)
})

test.each([
  ['quotas-envoy-restarts', 100],
  ['quotas-reset', 200],
  ['quotas-raised', 100],
  ['quotas-adapt', 100],
])('%s admits %d requests, and those before an assignment', (name, tokens) => {
  const { experiment, setting } = findScenario(name)
  const { admitted } = runExperiment(experiment(1, setting)).worst
  expect(admitted).toBeGreaterThanOrEqual(tokens)
  expect(admitted).toBeLessThanOrEqual(tokens + 5)
})

test.each([1, 2, 3, 4])('the random experiment %d with quotas violates no invariant', (seed) => {
  expect(runWithBound(drawQuotaExperiment(seed, 3, 30_000), ORACLES).result.violations).toEqual([])
})

function start(count: number, periodMs: number, more?: Partial<LimitPolicy>) {
  const rules = [{ name: 'demo', limits: [{ rate: { count, periodMs }, burst: count, ...more }] }]
  const world = new Simulation({ seed: 1, nodes: 3, rules, capacities: [1, 1, 1] })
  world.runUntil(READY_MS + ALLOTMENT_MS)
  let admitted = 0
  world.envoys.addObserver({ onAdmitted: () => admitted++ })
  const limits = () => world.envoys.all.map(({ filter }) => filter.assignment(world.nowMs)?.limit)
  return {
    world,
    limits,
    shares: () => limits().map((limit) => (ratePerMs(limit) * periodMs) / count),
    demand(...demands: readonly number[]) {
      for (const [at, perSecond] of demands.entries())
        world.envoys.change({ envoy: `e${at}`, ...KEY, perSecond })
    },
    /** Returns how many requests Envoys admit meanwhile. */
    run(forMs: number) {
      admitted = 0
      world.runFor(forMs)
      return admitted
    },
  }
}

describe('Envoys that share a limit', () => {
  test('use all of it, and follow the demand within 15 s', () => {
    const { demand, run, shares } = start(100, 1_000)
    demand(150, 50)
    run(20_000)
    expect(run(20_000) / 2_000).toBeGreaterThan(0.97)
    expect(shares()[0]).toBeGreaterThan(TOLERANCE * 0.73)
    demand(50, 150)
    run(15_000)
    expect(shares()[1]).toBeGreaterThan(TOLERANCE * 0.73)
    expect(run(5_000) / 500).toBeGreaterThan(0.9)
  })

  test('have bursts that add up to that of the limit, and return everything in the end', () => {
    const { demand, run, limits, world } = start(100, 1_000)
    demand(100, 100, 100, 100)
    run(10_000)
    expect(limits()).toMatchObject(Array(4).fill({ burst: 25 }))
    world.envoys.change({ envoy: 'e0', ...KEY, perSecond: 0, event: 'restart' })
    demand(0, 0, 0, 0)
    run(50_000)
    const allotments = world.nodeIds.map((id) => world.host(id).node.allotments)
    expect(allotments.map((one) => one.heldCount + one.ledger.keyCount)).toEqual([0, 0, 0])
    expect(limits()).toEqual(Array(4).fill(undefined))
  })

  test.each<Partial<LimitPolicy>>([
    {},
    { burst: 5 },
    { burst: 2_000 },
    { algorithm: { type: 'fixed-window', opens: 'aligned' } },
    { algorithm: { type: 'sliding-window' } },
  ])('leave other checks of 100/s with %j their share, and no more', (limit) => {
    const { demand, run, world } = start(100, 1_000, limit)
    const runWithChecks = (forMs: number) => {
      world.answers.length = 0
      let byEnvoy = 0
      for (let ms = 0; ms < forMs; ms += 10) {
        world.sendRequest(world.ownerOf(KEY.rule, KEY.key), { ...KEY, cost: 1 })
        byEnvoy += run(10)
      }
      const allowed = world.answers.filter(({ answer }) => 'allowed' in answer && answer.allowed)
      return [byEnvoy, allowed.length] as const
    }
    demand(100)
    runWithChecks(30_000)
    const [byEnvoy, byChecks] = runWithChecks(10_000)
    expect(Math.min(byEnvoy, byChecks)).toBeGreaterThan(350)
    expect(byEnvoy + byChecks).toBeLessThanOrEqual(1_100)
  })

  test('of 2 per minute take turns', () => {
    const { demand, run, shares } = start(2, MINUTE_MS)
    demand(1, 1, 1, 1)
    // One request before its first assignment, and one or two of its bucket.
    expect(run(MINUTE_MS)).toBeLessThanOrEqual(4 + 5)
    run(4 * MINUTE_MS)
    expect(shares().map((share) => Math.round(100 * share))).toEqual([25, 25, 25, 25])
    expect(run(20 * MINUTE_MS)).toBe(40)
  })

  test('take tokens of a lowered limit, also at the owner of the key', () => {
    const { run, world } = start(100, 86_400_000)
    const node = world.ownerOf(KEY.rule, KEY.key)
    world.changePercent({ rule: KEY.rule, percent: 50 })
    world.sendRequest(node, { ...KEY, cost: 8 })
    world.envoys.change({ envoy: 'e0', ...KEY, perSecond: 2, node })
    const admitted = run(5_000)
    world.envoys.change({ envoy: 'e0', ...KEY, perSecond: 0, node })
    run(6_000)
    world.sendRequest(node, { ...KEY, cost: 0 })
    expect(world.answers.at(-1)?.answer).toMatchObject({ remaining: 42 - admitted })
  })

  test.each([
    ['refund', 20, 60],
    ['penalise', 20, 20],
    ['penalise', 500, 0],
  ] as const)('follow a %s of %d after 60 of 100 a day', (action, cost, left) => {
    const { demand, run, world } = start(100, 86_400_000)
    demand(10)
    let used = 0
    while (used < 60) used += run(10)
    demand(0)
    run(6_000)
    world.sendRequest(world.ownerOf(KEY.rule, KEY.key), { ...KEY, cost }, { action })
    run(7_000)
    demand(100)
    expect(run(10_000)).toBe(left)
  })
})
