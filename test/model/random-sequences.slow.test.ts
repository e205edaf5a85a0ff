import { afterAll, beforeAll, expect, test } from 'vitest'
import { runsAllCases } from '../support/main-cases.ts'
import type { Reply } from './client.ts'
import { MemoryClient, VIRTUAL_NODES } from './memory-client.ts'
import { type Nodes, playRandomSequences } from './random-sequences.ts'
import { type RealNodes, startNodes } from './real-nodes.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

// Always the same seeds. `npm run search` plays new ones.

let nodes: RealNodes
beforeAll(async () => {
  nodes = await startNodes(1)
})
afterAll(() => nodes.stop())

test('a node answers as the documentation says', async () => {
  const runs = [oneKeySequence, severalKeysSequence].map((draw) => {
    return playRandomSequences({ nodes, draw, firstSeed: 1, sequences: 40, parallel: 40 })
  })
  for (const { failures, degraded } of await Promise.all(runs)) {
    expect(failures.join('\n\n')).toBe('')
    expect(degraded).toBe(0)
  }
})

test('a key with changing limits is answered as the documentation says, at any time of a year', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: oneKeySequence, firstSeed: 1, sequences: 100 }
  const { failures, degraded } = await playRandomSequences(run)
  expect(failures.join('\n\n')).toBe('')
  expect(degraded).toBe(0)
})

if (runsAllCases()) {
  test('checks with several steps have one verdict, with each pair of features', async () => {
    const run = { nodes: VIRTUAL_NODES, draw: severalKeysSequence, firstSeed: 1, sequences: 250 }
    const { failures, degraded, coverage } = await playRandomSequences(run)
    expect(failures.join('\n\n')).toBe('')
    expect(degraded).toBe(0)
    expect(coverage.required(true, VIRTUAL_NODES.count).filter(([, count]) => count === 0)).toEqual(
      [],
    )
  })
}

test('a refund may close a window after a refusal that may have drained it', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: severalKeysSequence, sequences: 1 }
  const { failures } = await playRandomSequences({ ...run, firstSeed: 798_381_117 })
  expect(failures.join('\n\n')).toBe('')
})

test('a settlement is drawn for the limits of its reservation', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: oneKeySequence, sequences: 1 }
  const { failures } = await playRandomSequences({ ...run, firstSeed: 798_411_472 })
  expect(failures.join('\n\n')).toBe('')
})

test('a debt drains at the former rate until the first check under an override', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: oneKeySequence, sequences: 1 }
  const { failures } = await playRandomSequences({ ...run, firstSeed: 726_400_782 })
  expect(failures.join('\n\n')).toBe('')
})

test('a short window may miss what a daily calendar has counted in the minute before', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: oneKeySequence, sequences: 1 }
  const { failures } = await playRandomSequences({ ...run, firstSeed: 704_691_860 })
  expect(failures.join('\n\n')).toBe('')
})

test('a bucket that returns after windows may count its own tokens a slice late', async () => {
  const run = { nodes: VIRTUAL_NODES, draw: oneKeySequence, sequences: 1 }
  const { failures } = await playRandomSequences({ ...run, firstSeed: 1_375_641_200 })
  expect(failures.join('\n\n')).toBe('')
})

/** Takes one token too few for a cost of 3. */
class WrongClient extends MemoryClient {
  override ask(action: string, body: { readonly cost?: number }): Promise<Reply> {
    return super.ask(action, body.cost === 3 ? { ...body, cost: 2 } : body)
  }
}

test('a wrong answer is found, and reported with the steps that it needs', async () => {
  const nodes: Nodes = { count: 1, newClient: (rules, seed) => new WrongClient(rules, seed) }
  const run = { nodes, draw: oneKeySequence, firstSeed: 1, sequences: 15 }
  const { failures } = await playRandomSequences(run)
  const [, step, wrong, ...more] =
    failures.find((text) => text.includes('check A 3'))?.split('\n') ?? []
  expect(step).toMatch(/ms {2}check A 3 at node 1: allowed/)
  expect(wrong).toMatch(/wrong: (remaining|resetMs): \d+, expected/)
  expect(more.filter((line) => !line.includes('wrong:'))).toEqual([])
})
