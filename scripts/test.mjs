// `npm test`: install, build, the quick tests and the lint; then one line that says how it went.
// Arguments after `--` go to vitest. `npm test -- test/crdt` runs the quick and the slow tests of one
// folder, a named file runs whatever its suite is, and `--mode` selects a suite of `test/suites.ts`.
// CONTRIBUTING.md explains `--shard` and `--record`.

import { bundle, compile, declare, install, StepFailed, step, tool } from './prepare.mjs'

/** What failed besides single tests: a step, or an error that no test caught. */
const failures = []

async function attempt(work) {
  try {
    await work()
    return true
  } catch (error) {
    if (!(error instanceof StepFailed)) throw error
    failures.push(error.message)
    return false
  }
}

let linted
const prepared = await attempt(async () => {
  await install()
  // Unlike the tests, the build leaves cores idle. The lint runs meanwhile, and reports at the end.
  linted = tool('@biomejs/biome/bin/biome', 'check', '--error-on-warnings', '.')
  await compile()
  await bundle()
  await declare()
})
let results = []
if (prepared) {
  // `test/e2e/fresh-build.ts` need not build again.
  process.env.DIST_IS_FRESH = 'true'
  const { runSuite } = await import('../dist/test/runner/run-suite.js')
  const outcome = await runSuite(process.argv.slice(2))
  results = outcome.results
  failures.push(...results.flatMap(({ errors }) => errors), ...outcome.failures)
  await attempt(() => step('linting', () => linted))
}

const count = (state) => results.reduce((sum, result) => sum + result[state], 0)
const skipped = results.flatMap((result) => result.skipped)
for (const test of skipped) console.log(`skipped: ${test}`)
for (const failure of failures) console.log(`failed: ${failure}`)
const failed = count('failed') + failures.length
const skippedText = skipped.length === 0 ? '' : `, ${skipped.length} skipped`
console.log(`\n${count('passed')} passed, ${failed} failed${skippedText}`)
if (failed > 0) process.exitCode = 1
