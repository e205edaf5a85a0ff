import { expect, test } from 'vitest'
import { expectNoDifference } from './new-seeds.ts'
import { startNodes } from './real-nodes.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

// These sequences test sockets and forwarding. `virtual-time.nightly.test.ts` plays many more.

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
  async ({ keys, count, ...run }) => {
    const nodes = await startNodes(count)
    try {
      const { degraded, coverage } = await expectNoDifference(`${keys} on ${count} node(s)`, {
        ...run,
        nodes,
      })
      // Else the answers of too few sequences were compared.
      expect(degraded).toBeLessThan(run.sequences / 2)
      expect(coverage.requests).toBeGreaterThan(run.sequences)
    } finally {
      await nodes.stop()
    }
  },
  TIMEOUT_MS,
)
