// `npm run release:test`: installs each file in `release/`, or in the folder in WEIR_RELEASE, and uses
// it. Also runs the other tests of the release suite. Prints a table of the files' sizes and start
// times. Arguments choose files with tests.

import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { startVitest } from 'vitest/node'
import { timeLines } from './test-times.mjs'

/** Compressed, in MB. */
const GOALS = [
  [/-linux-.*\.tar\.gz$/, 45],
  // For two processors.
  [/-image\.tar$/, 2 * 70],
  [/^weir-\d.*\.tgz$/, 3.3],
]

const chosen = process.argv.slice(2)
const root = resolve(import.meta.dirname, '..')
const folder = resolve(root, process.env.WEIR_RELEASE ?? 'release')
// Some tests read only the variable.
process.env.WEIR_RELEASE = folder
if (!existsSync(folder)) {
  console.error(
    `weir: ${folder} does not exist: run \`npm run release\` first, or set WEIR_RELEASE`,
  )
  process.exit(1)
}
const sizes = readdirSync(folder).map((name) => {
  return { artefact: name, bytes: statSync(join(folder, name)).size }
})

const options = { config: join(root, 'test/vitest.config.ts'), mode: 'release', watch: false }
const vitest = await startVitest('test', chosen, { root, ...options })
const tests = vitest.state.getTestModules().flatMap((file) => [...file.children.allTests()])
const measured = tests.flatMap((test) => test.meta().figures ?? [])
const skipped = tests.filter((test) => test.result().note !== undefined)
const hasFailed =
  tests.length === 0 ||
  vitest.state.getCountOfFailedTests() + vitest.state.getUnhandledErrors().length > 0
console.log(timeLines(vitest.state.getTestModules()).join('\n'))
await vitest.close()

const rows = sizes
  .filter(({ artefact }) => measured.every((one) => one.artefact !== artefact))
  .concat(
    measured.map((one) => ({ ...sizes.find((size) => size.artefact === one.artefact), ...one })),
  )
  .sort((a, b) => (a.artefact < b.artefact ? -1 : 1))
  .map(({ artefact, bytes, firstAnswerMs, processorMs }) => {
    const goal = GOALS.find(([name]) => name.test(artefact))?.[1]
    const size = bytes === undefined ? '' : (bytes / 1e6).toFixed(2)
    const times = [firstAnswerMs, processorMs].map((ms) => ms?.toFixed(0) ?? '')
    return [artefact, size, goal === undefined ? '' : `${goal}`, ...times]
  })
const head = ['artefact', 'MB', 'MB at most', 'ms to the first answer', 'ms of processor time']
console.log()
for (const cells of [head, head.map(() => '---'), ...rows]) console.log(`| ${cells.join(' | ')} |`)
for (const test of skipped) console.log(`skipped: ${test.fullName}: ${test.result().note ?? ''}`)
if (hasFailed) process.exitCode = 1
