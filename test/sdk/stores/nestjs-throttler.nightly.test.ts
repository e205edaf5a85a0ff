import { createRequire } from 'node:module'
import { join } from 'node:path'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { seededRandom } from '../../../cluster/random.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { runIn } from '../../applications/install.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { RULES } from './documented-rules.ts'
import { virtualClient } from './virtual-client.ts'

const STEPS = 1_000
/**
 * Steps begin at multiples of this time, and all durations end 20 ms after one. So no step falls
 * into the 50 ms by which an earlier hit may expire late, which is the documented difference.
 */
const GRID_MS = 100

const THROTTLERS = [
  { name: 'default', ttlMs: 1_520, blockMs: 1_520, limits: [3] },
  { name: 'short-block', ttlMs: 1_520, blockMs: 620, limits: [2] },
  { name: 'long-block', ttlMs: 820, blockMs: 3_020, limits: [2] },
  { name: 'no-block', ttlMs: 1_520, blockMs: 0, limits: [2] },
  { name: 'changing-limit', ttlMs: 1_520, blockMs: 1_520, limits: [2, 3, 5] },
]

type Storage = Pick<WeirThrottlerStorage, 'increment' | 'onApplicationShutdown'>

const { folder, write } = temporaryFolder()
let MemoryStorage: new () => Storage

beforeAll(async () => {
  write('package.json', '{}')
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', '@nestjs/throttler@6'])
  const library = createRequire(join(folder, 'package.json'))('@nestjs/throttler')
  MemoryStorage = library.ThrottlerStorageService
}, 300_000)

describe("random sequences give the same decisions as the library's own storage", () => {
  const cases = THROTTLERS.flatMap((throttler, index) => [
    { ...throttler, nodes: 1, seed: index },
    { ...throttler, nodes: 3, seed: 100 + index },
  ])

  test.each(cases)('$name, $nodes nodes', async ({ name, ttlMs, blockMs, limits, nodes, seed }) => {
    const cluster = await MemoryCluster.start(nodes, RULES, undefined, seed)
    const random = seededRandom(seed)
    const pick = <Item>(items: readonly Item[]) => items[random.nextInt(items.length)] as Item
    const memory = new MemoryStorage()
    onTestFinished(() => memory.onApplicationShutdown())
    const storages = cluster.nodes.map(
      (_, index) => new WeirThrottlerStorage({ client: virtualClient(cluster, index) }),
    )
    let refusals = 0

    for (let step = 0; step < STEPS; step++) {
      await cluster.pause(GRID_MS * pick([1, 1, 1, 2, 5]) - (Date.now() % GRID_MS))
      const hit = [pick(['alice', 'bob']), ttlMs, pick(limits), blockMs, name] as const
      const expected = await memory.increment(...hit)
      const actual = await cluster.until(pick(storages).increment(...hit))

      const { isBlocked, totalHits, timeToBlockExpire } = expected
      const numbers = isBlocked ? { timeToBlockExpire } : { totalHits }
      expect(actual, `step ${step}: ${hit}`).toMatchObject({ isBlocked, ...numbers })
      if (isBlocked) refusals += 1
    }
    expect(refusals).toBeGreaterThan(STEPS / 10)
    expect(refusals).toBeLessThan(STEPS * 0.9)
  })
})
