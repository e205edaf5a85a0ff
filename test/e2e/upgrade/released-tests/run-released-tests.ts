import { expect, type TestContext } from 'vitest'
import { WITHOUT_GO } from '../../../clients/go-module.ts'
import { noPython } from '../../../clients/python-package.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { commitMissing, PREVIOUS_RELEASE } from '../released-build.ts'
import { DIFFERENCES, PASSED_MIN, REPAIRS, type Runner } from './differences.ts'
import { findMismatches } from './judge.ts'
import { changedSince, writeMixedTree } from './mixed-tree.ts'
import type { Outcome } from './outcome.ts'
import { filesIn, runGoTest, runPytest, runVitest, vitestFiles } from './runners.ts'

interface Run {
  readonly files: (tree: string) => string[]
  /** It may run further files. */
  readonly run: (tree: string, files: readonly string[]) => Promise<Outcome[]>
  /** Why this machine cannot run it. */
  readonly missing: string | undefined
}

const RUNS: Readonly<Record<Runner, Run>> = {
  vitest: { files: (tree) => vitestFiles(tree, 'short'), run: runVitest, missing: noPython },
  'long vitest': {
    files: (tree) => vitestFiles(tree, 'long'),
    run: runVitest,
    missing: noPython ?? WITHOUT_GO,
  },
  pytest: {
    files: (tree) => filesIn(tree, 'clients/python/tests/', /\.py$/),
    run: (tree) => runPytest(tree, PREVIOUS_RELEASE),
    missing: noPython,
  },
  'go test': {
    files: (tree) => filesIn(tree, 'clients/go/', /_test\.go$/),
    run: runGoTest,
    missing: WITHOUT_GO,
  },
}

/**
 * Fails unless exactly the listed tests of the previous release fail with this build.
 *
 * With `changed`, it runs only the files that this build has edited or removed. CI has the others anyway.
 */
export async function runReleasedTests(
  scope: 'all' | 'changed',
  runner: Runner,
  { skip }: TestContext,
): Promise<void> {
  const missing = commitMissing(PREVIOUS_RELEASE) ?? RUNS[runner].missing
  skip(missing !== undefined, missing)
  const { folder } = folderOfTest()
  writeMixedTree(folder, PREVIOUS_RELEASE, REPAIRS)
  const all = RUNS[runner].files(folder)
  expect(all, 'the files of the release').not.toEqual([])
  const changed = changedSince(PREVIOUS_RELEASE)
  const files = all.filter((path) => scope === 'all' || changed.includes(path))
  const outcomes = files.length === 0 ? [] : await RUNS[runner].run(folder, files)
  const count = (wanted: Outcome['state']) =>
    outcomes.filter(({ state }) => state === wanted).length
  const results = `${count('passed')} passed, ${count('failed')} failed`
  console.log(`${runner}: ${files.length} of ${all.length} files, ${results}`)
  for (const { name, state, message } of outcomes) {
    if (state === 'skipped') console.log(`skipped: ${name}: ${message}`)
  }
  const passedMin = scope === 'all' ? PASSED_MIN[runner] : 0
  const mismatches = findMismatches(outcomes, DIFFERENCES[runner], passedMin)
  if (mismatches.length > 0) expect.fail(`\n${mismatches.join('\n\n')}`)
}
