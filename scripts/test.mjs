// `npm test`: install, build, the quick tests and the lint; then one line that says how it went.
// Arguments after `--` go to vitest. `npm test -- test/crdt` runs the quick and the slow tests of one
// folder, a named file runs whatever its suite is, and `--mode` selects a suite of `test/suites.ts`.

import { bundle, compile, declare, install, StepFailed, step, tool } from './prepare.mjs'
import { timeLines } from './test-times.mjs'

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

/** Runs vitest here and counts what it found. */
async function runTests(args) {
  const { parseCLI, startVitest } = await import('vitest/node')
  const { filter, options } = parseCLI(['vitest', 'run', '--config=test/vitest.config.ts', ...args])
  if (filter.length === 0) options.mode ??= 'quick'
  // Otherwise a test whose expected file is missing would write it, and pass.
  options.update ??= 'none'
  const vitest = await startVitest('test', filter, options)
  const tally = { passed: 0, failed: 0, skipped: [] }
  for (const file of vitest.state.getTestModules()) {
    const place = file.relativeModuleId
    for (const part of [file, ...file.children.allSuites()]) {
      for (const error of part.errors()) failures.push(`${place}: ${error.message}`)
    }
    for (const test of file.children.allTests()) {
      const { state, note = 'no reason given' } = test.result()
      if (state === 'passed') tally.passed += 1
      else if (state === 'failed') tally.failed += 1
      else tally.skipped.push(`${place} > ${test.fullName}: ${note}`)
    }
  }
  for (const { message } of vitest.state.getUnhandledErrors())
    failures.push(`unhandled: ${message}`)
  if (tally.passed + tally.failed + tally.skipped.length === 0) {
    const hint = `; \`npm run test:all -- ${filter.join(' ')}\` looks in all suites`
    failures.push(`no test was found${filter.length === 0 || options.mode === 'all' ? '' : hint}`)
  }
  console.log(timeLines(vitest.state.getTestModules()).join('\n'))
  await vitest.close()
  return tally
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
let tally = { passed: 0, failed: 0, skipped: [] }
if (prepared) {
  // `test/e2e/fresh-build.ts` need not build again.
  process.env.DIST_IS_FRESH = 'true'
  tally = await runTests(process.argv.slice(2))
  await attempt(() => step('linting', () => linted))
}

for (const test of tally.skipped) console.log(`skipped: ${test}`)
for (const failure of failures) console.log(`failed: ${failure}`)
const failed = tally.failed + failures.length
const skipped = tally.skipped.length === 0 ? '' : `, ${tally.skipped.length} skipped`
console.log(`\n${tally.passed} passed, ${failed} failed${skipped}`)
if (failed > 0) process.exitCode = 1
