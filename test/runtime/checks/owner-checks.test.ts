import { expect, test } from 'vitest'
import type { LimitsInput, RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

test('under `overshoot`, a check that brings a first-hit window has an exact `remaining`', async () => {
  const rule = { name: 'limits', limits: 'unlimited', limits_from_request: true, overshoot: 10 }
  const cluster = await MemoryCluster.start(2, { version: 1, rules: [rule] })
  await cluster.pause(10_000)
  async function hitsOf(key: string, limits: LimitsInput) {
    const hits: number[] = []
    for (const at of [0, 1, 0, 1, 0, 1]) {
      const asked = cluster.node(at).checks.check({ rule: 'limits', key, limits })
      const { limit, remaining } = (await cluster.until(Promise.resolve(asked))) as RuleAnswer
      hits.push(limit - remaining)
      await cluster.pause(50)
    }
    return hits
  }
  const exact = [1, 2, 3, 4, 5, 6]
  const window = { rate: '1000/h', algorithm: 'fixed-window', opens: 'first-hit' } as const
  // The store for express-rate-limit of release 0.5.0 sends this limit.
  expect(await hitsOf('store', [{ ...window, rate: '720720000/60000ms' }])).toEqual(exact)
  expect(await hitsOf('two', [window, { ...window, rate: '5000/d' }])).toEqual(exact)
  expect(await hitsOf('bucket', [{ rate: '1000/d' }])).not.toEqual(exact)
})
