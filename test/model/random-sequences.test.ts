import { expect, test } from 'vitest'
import { VIRTUAL_NODES } from './memory-client.ts'
import { playRandomSequences } from './random-sequences.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

// A sample of `random-sequences.slow.test.ts`.

test.each([
  { keys: 'one key', draw: oneKeySequence, sequences: 3 },
  { keys: 'several keys', draw: severalKeysSequence, sequences: 10 },
])('a node answers requests for $keys as the documentation says', async ({ draw, sequences }) => {
  const run = { nodes: VIRTUAL_NODES, draw, firstSeed: 1, sequences }
  const { failures, coverage } = await playRandomSequences(run)
  expect(failures.join('\n\n')).toBe('')
  expect(coverage.requests).toBeGreaterThan(sequences)
})
