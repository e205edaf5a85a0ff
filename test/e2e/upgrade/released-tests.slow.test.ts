import { expect, test } from 'vitest'
import { WITHOUT_GO } from '../../clients/go-module.ts'
import { noPython } from '../../clients/python-package.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { commitMissing, PREVIOUS_RELEASE } from './released-build.ts'
import { DIFFERENCES, PASSED_MIN, REPAIRS, type Runner } from './released-tests/differences.ts'
import { findMismatches } from './released-tests/judge.ts'
import { writeMixedTree } from './released-tests/mixed-tree.ts'
import type { Outcome } from './released-tests/outcome.ts'
import { runGoTest, runPytest, runVitest } from './released-tests/runners.ts'

// The tests of a release show what its programs may rely on, so this build must pass them.

const RUNS: [Runner, (tree: string) => Promise<Outcome[]>, missing: string | undefined][] = [
  ['vitest', runVitest, noPython ?? WITHOUT_GO],
  ['pytest', (tree) => runPytest(tree, PREVIOUS_RELEASE), noPython],
  ['go test', runGoTest, WITHOUT_GO],
]

test.for(RUNS)(
  `this build passes the tests of release ${PREVIOUS_RELEASE} for %s`,
  { timeout: 1_200_000 },
  async ([runner, run, missingTool], { skip }) => {
    const missing = commitMissing(PREVIOUS_RELEASE) ?? missingTool
    skip(missing !== undefined, missing)
    const { folder } = folderOfTest()
    writeMixedTree(folder, PREVIOUS_RELEASE, REPAIRS)
    const outcomes = await run(folder)
    const count = (wanted: string) => outcomes.filter(({ state }) => state === wanted).length
    console.log(`${runner}: ${count('passed')} passed, ${count('failed')} failed`)
    for (const { name, state, message } of outcomes) {
      if (state === 'skipped') console.log(`skipped: ${name}: ${message}`)
    }
    const mismatches = findMismatches(outcomes, DIFFERENCES[runner], PASSED_MIN[runner])
    if (mismatches.length > 0) expect.fail(`\n${mismatches.join('\n\n')}`)
  },
)
