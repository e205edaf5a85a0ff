import { expect, test } from 'vitest'
import { findMismatches } from '../e2e/upgrade/released-tests/judge.ts'
import type { Outcome } from '../e2e/upgrade/released-tests/outcome.ts'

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
