import { afterAll, beforeAll, expect, test } from 'vitest'
import type { RealCluster } from '../support/real-cluster.ts'
import type { Reply } from './key-client.ts'
import { MemoryKeyClient } from './memory-client.ts'
import { playRandomSequences } from './random-sequences.ts'
import { startNodes } from './real-nodes.ts'

// Always the same seeds. `random-sequences.nightly.test.ts` plays new ones.

let cluster: RealCluster
beforeAll(async () => {
  cluster = await startNodes(1)
})
afterAll(() => cluster.stop())

test('a node answers as the documentation says', async () => {
  const run = { nodes: cluster.nodes, firstSeed: 1, sequences: 60, parallel: 60 }
  const { failures, degraded } = await playRandomSequences(run)
  expect(failures.join('\n\n')).toBe('')
  expect(degraded).toBe(0)
})

test('a node answers as the documentation says, at any time of a year', async () => {
  const newClient = (...key: [string, string, number]) => new MemoryKeyClient(...key)
  const run = { nodes: cluster.nodes, firstSeed: 1, sequences: 100, parallel: 1, newClient }
  const { failures, degraded } = await playRandomSequences(run)
  expect(failures.join('\n\n')).toBe('')
  expect(degraded).toBe(0)
})

/** Takes one token too few for a cost of 3. */
class WrongClient extends MemoryKeyClient {
  override ask(action: string, fields: { readonly cost?: number }): Promise<Reply> {
    return super.ask(action, fields.cost === 3 ? { ...fields, cost: 2 } : fields)
  }
}

test('a wrong answer is found, and reported with the steps that it needs', async () => {
  const newClient = (...key: [string, string, number]) => new WrongClient(...key)
  const run = { nodes: cluster.nodes, firstSeed: 1, sequences: 30, parallel: 1, newClient }
  const { failures } = await playRandomSequences(run)
  const [, step, wrong, ...more] =
    failures.find((text) => text.includes('check 3'))?.split('\n') ?? []
  expect(step).toMatch(/ms {2}check 3 at node 1: allowed/)
  expect(wrong).toMatch(/wrong: (remaining|resetMs): \d+, expected/)
  expect(more.filter((line) => !line.includes('wrong:'))).toEqual([])
})
