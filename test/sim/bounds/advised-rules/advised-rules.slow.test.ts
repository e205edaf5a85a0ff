import { expect, test } from 'vitest'
import { mainCases } from '../../../support/main-cases.ts'
import { mistakesOf, PAGE } from './page.ts'
import { type KeyOutcome, play } from './play.ts'
import { SITUATIONS, type SituationName } from './situations.ts'

// The first two tables of docs/reference/guarantees.md. A change of the core can move a simulated figure:
// copy it from the message. A key above its bound is a defect of the code or of the proof.

const RUN_MS_MAX = 1_200_000
const CASES = mainCases(1, [6, 40, 100]).flatMap((pods) =>
  Object.keys(SITUATIONS).map((name) => [name as SituationName, pods] as const),
)

let ofSplit: KeyOutcome[] | undefined

function played(situation: SituationName, pods: number): KeyOutcome[] {
  if (situation !== 'a split' || pods !== 6) return play(situation, pods)
  ofSplit ??= play(situation, pods)
  return ofSplit
}

test.each(CASES)(
  'the page is right about %s with %d pods',
  (situation, pods) => {
    expect(mistakesOf(PAGE, situation, pods, played(situation, pods))).toEqual([])
  },
  RUN_MS_MAX,
)

test.each([
  ['a wrong bound', /(?<=\| a split \| )\d+/, '1'],
  ['a wrong simulated figure', /(?<=\| a split \| \d+ \()\d+/, '1'],
  ['a wrong bound of a flood', /(?<=\| a split, timed flood \| )\d+/, '1'],
  ['a refusal that does not happen', /(?<=\| a split \|.*)no/, 'yes'],
  ['a refusal that the page denies', /(?<=\| a split \|.*)yes/, 'no'],
  ['a missing row', /\| a split \|.*\n/, ''],
])('%s is found', (_, cell, wrong) => {
  const outcomes = played('a split', 6)
  expect(mistakesOf(PAGE.replace(cell, wrong), 'a split', 6, outcomes)).not.toEqual([])
})

test('the hostile keys come close to the bound of a split, and a key above it is found', () => {
  const raised = played('a split', 6).map((one) => {
    return one.kind === 'hostile' ? { ...one, excess: 1.02 * one.excess, sentInMoments: 0 } : one
  })
  expect(mistakesOf(PAGE, 'a split', 6, raised).join()).toContain('above its limit')
})
