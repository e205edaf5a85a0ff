import { expect, test } from 'vitest'
import { VIRTUAL_NODES } from './memory-client.ts'
import { playRandomSequences, type RunOptions } from './random-sequences.ts'
import { startNodes } from './real-nodes.ts'
import { oneKeySequence } from './sequence.ts'
import { severalKeysSequence } from './several-keys-sequence.ts'

/** New seeds in each run. `MODEL_SEED` repeats those of another run. */
const FIRST_SEED = Number(process.env.MODEL_SEED ?? Math.floor(Date.now() / 1_000) % 1_000_000_000)
const TIMEOUT_MS = 20 * 60_000

const ONE_KEY = { keys: 'one key', draw: oneKeySequence }
const SEVERAL_KEYS = { keys: 'several keys', draw: severalKeysSequence }

/** Prints the figures of the run. Returns the number of sequences that ended early. */
async function expectNoDifference(
  title: string,
  run: Omit<RunOptions, 'firstSeed'>,
): Promise<number> {
  const { failures, degraded, coverage } = await playRandomSequences({
    ...run,
    firstSeed: FIRST_SEED,
  })
  console.log(
    `${title}: MODEL_SEED=${FIRST_SEED}, ${run.sequences} sequences, ${degraded} ended early, ` +
      `${coverage.requests} answers compared, ${failures.length} differences`,
  )
  expect(failures.join('\n\n')).toBe('')
  if (run.draw === severalKeysSequence) {
    const required = coverage.required(run.nodes === VIRTUAL_NODES, run.nodes.count)
    console.log(
      `${required.length} features and pairs, the rarest: ${required[0]?.join(', ')} times`,
    )
    expect(required.filter(([, count]) => count === 0)).toEqual([])
  }
  return degraded
}

test.each([
  { ...ONE_KEY, count: 1, sequences: 4_000, parallel: 150 },
  { ...ONE_KEY, count: 3, sequences: 600, parallel: 12 },
  { ...SEVERAL_KEYS, count: 1, sequences: 500, parallel: 60 },
  { ...SEVERAL_KEYS, count: 3, sequences: 500, parallel: 16 },
])(
  'real nodes answer as the documentation says: $keys on $count',
  async ({ keys, count, ...run }) => {
    const nodes = await startNodes(count)
    try {
      const degraded = await expectNoDifference(`${keys} on ${count} node(s)`, { ...run, nodes })
      // Else the answers of too few sequences were compared.
      expect(degraded).toBeLessThan(run.sequences / 2)
    } finally {
      await nodes.stop()
    }
  },
  TIMEOUT_MS,
)

test.each([ONE_KEY, SEVERAL_KEYS])(
  'a node answers as the documentation says, at any time of a year: $keys',
  async ({ keys, draw }) => {
    const run = { nodes: VIRTUAL_NODES, draw, sequences: 10_000 }
    expect(await expectNoDifference(`${keys} in virtual time`, run)).toBe(0)
  },
  TIMEOUT_MS,
)
