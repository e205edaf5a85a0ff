import { expect, test } from 'vitest'
import { PROPERTY_SEED } from '../support/property-runs.ts'
import { playRandomSequences } from './random-sequences.ts'
import { startNodes } from './real-nodes.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

// These sequences test sockets and forwarding. `npm run search` plays many more in virtual time.

const TIMEOUT_MS = 20 * 60_000

const ONE_KEY = { keys: 'one key', draw: oneKeySequence }
const SEVERAL_KEYS = { keys: 'several keys', draw: severalKeysSequence }

test.each([
  { ...ONE_KEY, count: 1, sequences: 150, parallel: 150 },
  { ...ONE_KEY, count: 3, sequences: 48, parallel: 6 },
  { ...SEVERAL_KEYS, count: 1, sequences: 120, parallel: 60 },
  { ...SEVERAL_KEYS, count: 3, sequences: 80, parallel: 8 },
])(
  'real nodes answer as the documentation says: $keys on $count',
  async ({ keys: _, count, ...run }) => {
    const nodes = await startNodes(count)
    try {
      const { failures, coverage } = await playRandomSequences({
        ...run,
        nodes,
        firstSeed: PROPERTY_SEED,
      })
      expect(failures.join('\n\n')).toBe('')
      // A sequence ends at its first late answer, so a slow machine compares fewer answers.
      expect(coverage.requests).toBeGreaterThan(run.sequences)
    } finally {
      await nodes.stop()
    }
  },
  TIMEOUT_MS,
)
