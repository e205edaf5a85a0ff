import { expect, test } from 'vitest'
import { mainCases } from '../../../support/main-cases.ts'
import { FLOODS_OF_THE_MANUAL, searchWorstFlood } from '../floods/search.ts'
import { mistakesOf, PAGE } from './page.ts'
import { type KeyOutcome, play, UNPLAYED } from './play.ts'
import { SITUATIONS, type SituationName } from './situations.ts'

// The first two tables of docs/reference/guarantees.md. A change of the core can move a simulated figure:
// copy it from the message. A key above its bound is a defect of the code or of the proof.

const RUN_MS_MAX = 1_200_000
const CASES = mainCases(1, [6, 40, 100]).flatMap((pods) =>
  Object.keys(SITUATIONS).map((name) => [name as SituationName, pods] as const),
)

let ofSplit: KeyOutcome[] | undefined

function played(situation: SituationName, pods: number): KeyOutcome[] {
  const all = () => [...play(situation, pods), ...worstFloods(situation, pods)]
  if (situation !== 'a split' || pods !== 6) return all()
  ofSplit ??= all()
  return ofSplit
}

/** The many keys of `play` hide further deciders. So a search adds the worst flood of a single key. */
function worstFloods(fault: SituationName, pods: number): KeyOutcome[] {
  if (fault !== 'a split' && fault !== 'a lost zone') return []
  return searchWorstFlood({ fault, pods, floods: FLOODS_OF_THE_MANUAL }).map(
    ({ rule, flood, excess }) => {
      const key = `${rule.name} ${JSON.stringify(flood)}`
      return {
        ...UNPLAYED,
        rule,
        key,
        kind: 'hostile',
        excess,
        sentInMoments: Number.POSITIVE_INFINITY,
      }
    },
  )
}

test.each(mainCases(1, [15, 40, 100]))(
  'the worst flood in a split of %d pods gets no more than one further decider admits',
  (pods) => {
    const [api, logins] = searchWorstFlood({ fault: 'a split', pods, floods: 4 })
    // The burst of 100, twice the overshoot of 25, and what the four seconds of the split refill.
    expect(api?.excess).toBeGreaterThan(100)
    expect(api?.excess).toBeLessThan(157)
    expect(logins?.excess).toBeGreaterThan(3)
    expect(logins?.excess).toBeLessThanOrEqual(5)
  },
  RUN_MS_MAX,
)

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
