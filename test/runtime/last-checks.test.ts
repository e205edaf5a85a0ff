import { expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

test('a hand-over is incomplete if a check in flight ends at a node that is cut off', async () => {
  const rule = 'api'
  const cluster = await MemoryCluster.start(3, {
    rules: [{ name: rule, limits: [{ rate: '100/d' }] }],
  })
  const { driver, checks } = cluster.node()
  const key = cluster.keyOf(rule, 1)
  driver.leave()
  await cluster.pause(1_000)
  cluster.setLatency(0, 1_000_000)
  const answer = checks.check({ rule, key, cost: 20 })
  const isConfirmed = await cluster.until(driver.waitForHandOver())
  driver.stop()
  expect(await answer).toMatchObject({ allowed: true })
  expect(isConfirmed).toBe(false)
})
