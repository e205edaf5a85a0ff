import { expect, test } from 'vitest'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

test('counts that go directly to replicas are sent gossip', async () => {
  const rules = [{ name: 'api', limits: [{ rate: '10/d' }] }]
  // A cluster of this size has no broadcasts, so each frame has one receiver.
  const cluster = await MemoryCluster.start(12, { version: 1, rules })
  const sumOf = async (unit: string, direction: string) => {
    const pattern = new RegExp(`^rate_limiter_gossip_${unit}_total.*"${direction}".* (.+)`, 'm')
    const texts = await Promise.all(cluster.nodes.map(({ metrics }) => metrics.exposition()))
    return texts.reduce((sum, text) => sum + Number(pattern.exec(text)?.[1]), 0)
  }
  const read = async () => ({
    sent: await sumOf('messages', 'sent'),
    received: await sumOf('messages', 'received'),
    sentBytes: await sumOf('bytes', 'sent'),
    receivedBytes: await sumOf('bytes', 'received'),
  })
  await cluster.pause(10_000)
  const before = await cluster.until(read())
  await cluster.check({ rule: 'api', key: 'acme', cost: 9 })
  await cluster.pause(10_000)
  const after = await cluster.until(read())

  expect(after.received).toBeGreaterThan(before.received)
  expect(after.sent - before.sent).toBe(after.received - before.received)
  expect(after.sentBytes - before.sentBytes).toBe(after.receivedBytes - before.receivedBytes)
})
