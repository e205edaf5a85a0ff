import { MemoryStore, type Options } from 'express-rate-limit'
import { describe, expect, onTestFinished, test } from 'vitest'
import { seededRandom } from '../../../cluster/random.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { RULES, SHARE_RULES } from './documented-rules.ts'
import { virtualClient } from './virtual-client.ts'

const STEPS = 1_000
/** Steps begin at multiples of this time. It is longer than a step in a cluster. */
const GRID_MS = 20
const ACTIONS = ['increment', 'increment', 'increment', 'get', 'decrement'] as const

function storeAt(cluster: MemoryCluster, index: number, windowMs: number): WeirStore {
  const store = new WeirStore({ client: virtualClient(cluster, index) })
  store.init({ windowMs })
  return store
}

/** A limiter of the application with each store. */
function limiterOf(cluster: MemoryCluster, windowMs: number) {
  const memory = new MemoryStore()
  memory.init({ windowMs } as Options)
  onTestFinished(() => memory.shutdown())
  return { memory, stores: cluster.nodes.map((_, index) => storeAt(cluster, index, windowMs)) }
}

describe('random sequences give the same counts and reset times as the memory store', () => {
  // A lone node answers at once, so steps can meet the end of a window exactly. In a cluster a step
  // takes a few milliseconds, so windows end between two steps.
  test.each([
    { nodes: 1, seed: 1, windowsMs: [400, 2_000], toleranceMs: 0 },
    { nodes: 1, seed: 2, windowsMs: [40, 6_000], toleranceMs: 0 },
    { nodes: 3, seed: 3, windowsMs: [410, 2_010], toleranceMs: GRID_MS / 2 },
  ])('$nodes nodes, seed $seed', async ({ nodes, seed, windowsMs, toleranceMs }) => {
    const cluster = await MemoryCluster.start(nodes, RULES, undefined, seed)
    const random = seededRandom(seed)
    const pick = <Item>(items: readonly Item[]) => items[random.nextInt(items.length)] as Item
    const limiters = windowsMs.map((windowMs) => limiterOf(cluster, windowMs))
    const counts = new Set<number | undefined>()

    for (let step = 0; step < STEPS; step++) {
      await cluster.pause(GRID_MS * pick([1, 1, 1, 2, 5]) - (Date.now() % GRID_MS))
      const { memory, stores } = pick(limiters)
      const key = pick(['alice', 'bob'])
      const action = random.nextInt(40) === 0 ? 'resetKey' : pick(ACTIONS)
      const expected = await memory[action](key)
      const actual = await cluster.until<Awaited<typeof expected>>(pick(stores)[action](key))
      // The documented difference: a window ends when it has no hits left.
      if ((await memory.get(key))?.totalHits === 0) await memory.resetKey(key)

      const place = `step ${step}: ${action} ${key}`
      expect(actual?.totalHits, place).toBe(expected?.totalHits)
      const lateMs = Number(actual?.resetTime ?? 0) - Number(expected?.resetTime ?? 0)
      expect(Math.abs(lateMs), place).toBeLessThanOrEqual(toleranceMs)
      counts.add(actual?.totalHits)
    }
    expect(counts.size).toBeGreaterThan(6)
  })
})

test('on a third of the nodes, hits count three times until the split ends', async () => {
  const cluster = await MemoryCluster.start(3, SHARE_RULES)
  const store = storeAt(cluster, 0, 3_600_000)
  const hit = async () => (await cluster.until(store.increment('alice'))).totalHits
  cluster.setCut(0, true)
  await cluster.pause(5_000)
  expect([await hit(), await hit()]).toEqual([1, 6])

  cluster.setCut(0, false)
  await cluster.pause(10_000)
  expect(await hit()).toBe(3)
})
