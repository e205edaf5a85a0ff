import { expect, type TestContext } from 'vitest'
import { WITHOUT_GO } from '../../../clients/go-module.ts'
import { noPython } from '../../../clients/python-package.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { commitMissing, PREVIOUS_RELEASE } from '../released-build.ts'
import { DIFFERENCES, PASSED_MIN, REPAIRS, type Runner } from './differences.ts'
import { findMismatches } from './judge.ts'
import { writeMixedTree } from './mixed-tree.ts'
import type { Outcome } from './outcome.ts'
import { runGoTest, runPytest, runVitest } from './runners.ts'

interface Run {
  readonly run: (tree: string) => Promise<Outcome[]>
  /** Why this machine cannot run it. */
  readonly missing?: string | undefined
}

const RUNS: Readonly<Record<Runner, Run>> = {
  vitest: { run: (tree) => runVitest(tree, 'short'), missing: noPython },
  'long vitest': { run: (tree) => runVitest(tree, 'long'), missing: noPython ?? WITHOUT_GO },
  pytest: { run: (tree) => runPytest(tree, PREVIOUS_RELEASE), missing: noPython },
  'go test': { run: runGoTest, missing: WITHOUT_GO },
}

/** Fails unless exactly the listed tests of the previous release fail with this build. */
export async function runReleasedTests(runner: Runner, { skip }: TestContext): Promise<void> {
  const missing = commitMissing(PREVIOUS_RELEASE) ?? RUNS[runner].missing
  skip(missing !== undefined, missing)
  const { folder } = folderOfTest()
  writeMixedTree(folder, PREVIOUS_RELEASE, REPAIRS)
  const outcomes = await RUNS[runner].run(folder)
  const count = (wanted: Outcome['state']) =>
    outcomes.filter(({ state }) => state === wanted).length
  console.log(`${runner}: ${count('passed')} passed, ${count('failed')} failed`)
  for (const { name, state, message } of outcomes) {
    if (state === 'skipped') console.log(`skipped: ${name}: ${message}`)
  }
  const mismatches = findMismatches(outcomes, DIFFERENCES[runner], PASSED_MIN[runner])
  if (mismatches.length > 0) expect.fail(`\n${mismatches.join('\n\n')}`)
}
