import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { ORACLES } from '../../sim/checkers/all.ts'
import { readExperiment } from '../../sim/command/experiment-file.ts'
import { regressionName } from '../../sim/swarm/regression.ts'
import { runWithBound } from '../../sim/swarm/run-with-bound.ts'

// Experiments that once violated an invariant, shrunk. `npm run sim -- swarm` saves them here.
// Those with seed 1 violate one with a planted defect: see `test/defects/changed-limits.ts`.

const folder = new URL('regressions/', import.meta.url)
const files = readdirSync(folder).filter((name) => name.endsWith('.json'))

describe('saved regressions', () => {
  test('have file names made of the invariant and the seed', ({ skip }) => {
    skip(files.length === 0, 'no regression is saved')
    for (const file of files) {
      const text = readFileSync(new URL(file, folder), 'utf8')
      expect(regressionName(JSON.parse(text))).toBe(file)
    }
  })

  test.each(files)('%s violates no invariant', (file) => {
    const experiment = readExperiment(fileURLToPath(new URL(file, folder)))
    expect(runWithBound(experiment, ORACLES).result.violations).toEqual([])
  })
})
