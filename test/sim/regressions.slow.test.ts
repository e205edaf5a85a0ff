import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { ORACLES } from '../../sim/checkers/all.ts'
import { readExperiment } from '../../sim/command/experiment-file.ts'
import { regressionName } from '../../sim/swarm/regression.ts'
import { runWithBound } from '../../sim/swarm/run-with-bound.ts'
import { DEFECTS } from '../defects/all.ts'
import { runsAllCases } from '../support/main-cases.ts'

// Experiments that once violated an invariant, shrunk. `npm run sim -- swarm` saves them here.
// Those with seed 1 violate one with a planted defect: see `test/defects/changed-limits.ts`.

const folder = new URL('regressions/', import.meta.url)
const files = readdirSync(folder).filter((name) => name.endsWith('.json'))
const read = (file: string) => readExperiment(fileURLToPath(new URL(file, folder)))

/** The short experiments, and those that catch a planted defect. */
function isMain(file: string): boolean {
  const { nodes, safetyMs } = read(file)
  return nodes * safetyMs <= 20_000 || DEFECTS.some(({ scenarios }) => scenarios.includes(file))
}

describe('saved regressions', () => {
  test('have file names made of the invariant and the seed', ({ skip }) => {
    skip(files.length === 0, 'no regression is saved')
    for (const file of files) {
      const text = readFileSync(new URL(file, folder), 'utf8')
      expect(regressionName(JSON.parse(text))).toBe(file)
    }
  })

  test.each(runsAllCases() ? files : files.filter(isMain))('%s violates no invariant', (file) => {
    expect(runWithBound(read(file), ORACLES).result.violations).toEqual([])
  })
})
