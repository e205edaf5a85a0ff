import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { TOLERANCE } from '../../../src/core/node/allotments/division.ts'
import type { LimitInput } from '../../../src/rules/limits-input.ts'
import { EnvoyCluster } from './envoy-cluster.ts'
import { expectRandomRunWithinBound } from './random-runs.ts'

const MINUTE_MS = 60_000

describe('Envoys that share a limit', () => {
  test.each([1, 2, 3])('use all of it, and follow the demand within 15 s (seed %d)', (seed) => {
    const cluster = new EnvoyCluster(seed, { rate: '100/s' }, 2)
    cluster.demand(1.5, 0.5)
    cluster.run(20_000)
    expect(cluster.run(20_000) / 2_000).toBeGreaterThan(0.97)
    expect(cluster.shares()[0]).toBeGreaterThan(TOLERANCE * 0.73)
    cluster.demand(0.5, 1.5)
    cluster.run(15_000)
    expect(cluster.shares()[1]).toBeGreaterThan(TOLERANCE * 0.73)
    expect(cluster.run(5_000) / 500).toBeGreaterThan(0.9)
  })

  test('have bursts that add up to that of the limit', () => {
    const cluster = new EnvoyCluster(1, { rate: '100/s' }, 4)
    cluster.demand(1, 1, 1, 1)
    cluster.run(10_000)
    expect(cluster.envoys.map(({ limit }) => limit?.burst)).toEqual([25, 25, 25, 25])
  })

  test('return their allotments and buckets when the requests have ended', () => {
    const cluster = new EnvoyCluster(1, { rate: '100/s' }, 2)
    cluster.demand(1, 1)
    cluster.run(10_000)
    cluster.demand(0, 0)
    cluster.run(50_000)
    const allotments = cluster.world.nodeIds.map((id) => cluster.world.host(id).node.allotments)
    expect(allotments.map(({ heldCount, ledger }) => heldCount + ledger.keyCount)).toEqual([
      0, 0, 0,
    ])
    expect(cluster.shares()).toEqual([0, 0])
  })

  test.each([1, 2, 3, 4])(
    'return the last allotment of a key whose stream is cut (seed %d)',
    (seed) => {
      const cluster = new EnvoyCluster(seed, { rate: '100/s' }, 1)
      cluster.demand(1)
      cluster.run(10_000)
      cluster.demand(0)
      cluster.envoys[0]?.restart()
      cluster.run(6_000)
      for (const id of cluster.world.nodeIds)
        expect(cluster.world.host(id).node.allotments.heldCount).toBe(0)
    },
  )

  test.each<LimitInput>([
    { rate: '100/s' },
    { rate: '100/s', burst: 5 },
    { rate: '100/s', algorithm: 'fixed-window' },
    { rate: '100/s', algorithm: 'sliding-window' },
    { rate: '100/s', per: 'region' } as LimitInput,
  ])('leave other checks of %j their share, and no more', (limit) => {
    const cluster = new EnvoyCluster(1, limit, 1)
    const { world } = cluster
    const run = (forMs: number) => {
      world.answers.length = 0
      let byEnvoy = 0
      for (let ms = 0; ms < forMs; ms += 10) {
        world.sendRequest(world.nodeIds[ms % 3] as NodeId, { rule: 'demo', key: 'ann', cost: 1 })
        byEnvoy += cluster.run(10)
      }
      return [
        byEnvoy,
        world.answers.filter(({ answer }) => answer.type === 'answer' && answer.allowed).length,
      ]
    }
    cluster.demand(1)
    run(15_000)
    const [byEnvoy = 0, byChecks = 0] = run(10_000)
    expect(Math.min(byEnvoy, byChecks)).toBeGreaterThan(350)
    expect(byEnvoy + byChecks).toBeLessThanOrEqual(1_100)
  })
})

describe('Envoys', () => {
  test('of 2 per minute each admit one request, and then take turns', () => {
    const cluster = new EnvoyCluster(1, { rate: '2/m' }, 4)
    cluster.demand(30, 30, 30, 30)
    // One request before its first assignment, and one or two of its bucket.
    expect(cluster.run(MINUTE_MS)).toBeLessThanOrEqual(4 + 5)
    expect(cluster.shares().map((share) => Math.round(100 * share))).toEqual([25, 25, 25, 25])
    expect(cluster.run(20 * MINUTE_MS)).toBe(40)
  })

  test('do not get a slow limit again after a restart', () => {
    const cluster = new EnvoyCluster(1, { rate: '100/d' }, 1)
    cluster.demand(10_000)
    expect(cluster.run(30_000)).toBeGreaterThanOrEqual(100)
    cluster.envoys[0]?.restart()
    expect(cluster.run(30_000)).toBeLessThanOrEqual(5)
  })

  test.each([1, 2, 3, 4, 5, 6])('stay within the bound with random faults (seed %d)', (seed) => {
    expectRandomRunWithinBound(seed)
  })
})
