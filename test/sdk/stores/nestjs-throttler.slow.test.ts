import { expect, test } from 'vitest'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { RULES, SHARE_RULES } from './documented-rules.ts'
import { virtualClient } from './virtual-client.ts'

const HOUR_MS = 3_600_000

async function startStorages(rules = RULES) {
  const cluster = await MemoryCluster.start(3, rules)
  const storages = cluster.nodes.map(
    (_, index) => new WeirThrottlerStorage({ client: virtualClient(cluster, index) }),
  )
  /** The instances take turns. Returns whether the hit passes. */
  const hit = async (turn: number, key: string, blockMs: number) => {
    const storage = storages[turn % storages.length] as WeirThrottlerStorage
    return !(await storage.increment(key, HOUR_MS, 5, blockMs, 'default')).isBlocked
  }
  return { cluster, hit }
}

test.each(['alice', 'bob', 'carol'])(
  '%s passes five times while three instances send hits in each millisecond',
  async (key) => {
    const { cluster, hit } = await startStorages()
    const hits: Promise<boolean>[] = []
    for (let turn = 0; turn < 90; turn++) {
      hits.push(hit(turn, key, HOUR_MS))
      if (turn % 3 === 2) await cluster.pause(1)
    }
    expect((await cluster.until(Promise.all(hits))).filter(Boolean)).toHaveLength(5)
  },
)

test.each([0, 1, 2])('a block outlasts node %i, and ends in time', async (index) => {
  const { cluster, hit } = await startStorages()
  for (let turn = 0; turn < 6; turn++) await cluster.until(hit(turn, 'alice', 10_000))
  await cluster.pause(1_000)
  cluster.kill(index)
  await cluster.pause(8_000)
  expect(await cluster.until(hit(index + 1, 'alice', 10_000))).toBe(false)
  await cluster.pause(2_000)
  expect(await cluster.until(hit(index + 1, 'alice', 10_000))).toBe(true)
})

test('a key that only exceeds the share of its side of a split is not blocked', async () => {
  const { cluster, hit } = await startStorages(SHARE_RULES)
  const passes = () => cluster.until(hit(0, 'alice', HOUR_MS))
  cluster.setCut(0, true)
  await cluster.pause(5_000)
  expect([await passes(), await passes()]).toEqual([true, false])

  cluster.setCut(0, false)
  await cluster.pause(10_000)
  expect(await passes()).toBe(true)
})
