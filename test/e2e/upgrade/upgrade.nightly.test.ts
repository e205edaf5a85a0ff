import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { runsAllCases } from '../../support/main-cases.ts'
import { PREVIOUS_RELEASE, releaseMissing } from './released-build.ts'
import { SCENARIOS, scenariosNamed } from './scenarios.ts'
import type { Summary } from './summary.ts'

// Each scenario once. `npm run upgrade -- --repeat 5` runs them more often.

/** Builds the release, unless an earlier run has, and runs all scenarios. */
const DEADLINE_MS = 20 * 60_000

const repository = resolve(import.meta.dirname, '../../..')
const missing = releaseMissing()

const scenarios = runsAllCases() ? SCENARIOS : scenariosNamed(['upgrade-data', 'rollback-data'])
let summaries: readonly Summary[] = []

beforeAll(async () => {
  if (missing === undefined) summaries = await upgrade()
}, DEADLINE_MS)

/** The exit code is 1 if a scenario fails. The tests below say why. */
function upgrade(): Promise<readonly Summary[]> {
  const only = scenarios.flatMap(({ name }) => ['--only', name])
  const words = ['dist/test/e2e/upgrade/main.js', '--json', ...only]
  return new Promise((settle, reject) => {
    execFile(process.execPath, words, { cwd: repository }, (error, stdout, stderr) => {
      console.log(stderr)
      if (stdout === '') reject(error)
      else settle((JSON.parse(stdout) as { summaries: Summary[] }).summaries)
    })
  })
}

describe(`release ${PREVIOUS_RELEASE} and the current build`, () => {
  test.for(scenarios)('$name: no answer is lost, and limits hold', ({ name }, { skip }) => {
    skip(missing !== undefined, missing)
    const summary = summaries.find(({ scenario }) => scenario === name)
    expect(summary).toMatchObject({ runs: 1, problems: [] })
  })
})
