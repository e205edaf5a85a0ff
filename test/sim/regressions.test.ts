import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { ORACLES } from '../../sim/checkers/all.ts'
import { readExperiment } from '../../sim/command/experiment-file.ts'
import { runWithBound } from '../../sim/swarm/run-with-bound.ts'

// Short saved experiments, each of another invariant. `regressions.slow.test.ts` has all of them.

const SAMPLE = ['1-60000906', '5-3001056', '8-800013', '19-34', '21-1000269', '28-1000457']

test.each(SAMPLE)('the saved experiment %s violates no invariant', (name) => {
  const file = fileURLToPath(new URL(`regressions/${name}.json`, import.meta.url))
  expect(runWithBound(readExperiment(file), ORACLES).result.violations).toEqual([])
})
