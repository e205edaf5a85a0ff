import { expect, test } from 'vitest'
import { changedTests } from '../e2e/upgrade/released-tests/changed-tests.ts'
import { findMismatches } from '../e2e/upgrade/released-tests/judge.ts'
import type { Outcome } from '../e2e/upgrade/released-tests/outcome.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

const ended = (name: string, state: Outcome['state']): Outcome => ({ name, state, message: 'why' })
const LISTED = [{ kind: 'corrected', reason: 'It was wrong.', tests: ['b'] }] as const

test.for<[string, Outcome[], RegExp[]]>([
  ['the listed failure', [ended('a', 'passed'), ended('b', 'failed')], []],
  [
    'a further failure',
    [ended('a', 'passed'), ended('b', 'failed'), ended('c', 'failed')],
    [/^FAILS: c\n +why\n.*tests: \["c"\]/s],
  ],
  ['a listed test that passes', [ended('b', 'passed')], [/^LISTED, BUT DOES NOT FAIL: b/]],
  ['a listed test that is missing', [ended('a', 'passed')], [/^LISTED, BUT DOES NOT FAIL: b/]],
  ['too few tests', [ended('a', 'skipped'), ended('b', 'failed')], [/^TOO FEW: 0 /]],
])('a run of released tests with %s gets its verdict', ([, outcomes, mismatches]) => {
  const expected = mismatches.map((text) => expect.stringMatching(text))
  expect(findMismatches(outcomes, LISTED, 1)).toEqual(expected)
})

test.for<[string, string[]]>([
  ['test/a.test.ts', ['test/a.test.ts']],
  ['test/support/deep.ts', ['test/a.test.ts']],
  ['docs/page.md', ['test/a.test.ts']],
  ['test/lazy.ts', ['test/b.test.ts']],
  ['src/node.ts', []],
  ['docs/other.md', []],
])('after a change of %s, these released tests run: %j', ([changed, expected]) => {
  const { folder, write } = folderOfTest()
  const importOf = (path: string) => `import {\n  part,\n} from '${path}'\n`
  write('test/a.test.ts', importOf('./support/near.ts'))
  write('test/support/near.ts', importOf('./deep.ts') + importOf('../../src/node.ts'))
  write('test/support/deep.ts', `${importOf('./near.ts')}example('docs/page.md')`)
  write('test/b.test.ts', "await import('./lazy.ts')")
  write('test/lazy.ts', '')
  const tests = ['test/a.test.ts', 'test/b.test.ts']
  expect(changedTests(folder, tests, [changed], (path) => path.startsWith('src/'))).toEqual(
    expected,
  )
})
