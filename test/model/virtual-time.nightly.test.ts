import { expect, test } from 'vitest'
import { VIRTUAL_NODES } from './memory-client.ts'
import { expectNoDifference } from './new-seeds.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

const RUN = { nodes: VIRTUAL_NODES, sequences: Number(process.env.MODEL_SEQUENCES ?? 2_000) }
const LONG = { timeout: 20 * 60_000 }

test('a key with changing limits is answered as the documentation says', LONG, async () => {
  const run = { ...RUN, draw: oneKeySequence }
  const { degraded } = await expectNoDifference('one key in virtual time', run)
  expect(degraded).toBe(0)
})

test('checks with several steps have one verdict, with each pair of features', LONG, async () => {
  const run = { ...RUN, draw: severalKeysSequence }
  const { degraded, coverage } = await expectNoDifference('several keys in virtual time', run)
  expect(degraded).toBe(0)
  const required = coverage.required(true, VIRTUAL_NODES.count)
  console.log(`${required.length} features and pairs, the rarest: ${required[0]?.join(', ')} times`)
  expect(required.filter(([, count]) => count === 0)).toEqual([])
})
