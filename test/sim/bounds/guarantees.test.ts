import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { allotmentsOvershoot, overshootBound } from '../../../cluster/partition/partition-policy.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { B, R } from '../../../sim/scenarios/scenario.ts'

// The examples of the guarantees, and of the page on regions, are the bounds that scenarios test and nodes state.

const page = ['reference/guarantees.md', 'operation/regions.md']
  .map((path) => readFileSync(new URL(`../../../docs/${path}`, import.meta.url), 'utf8'))
  .join('\n')

/** The numbers in the last column of the only row that contains `text`. */
function examplesOf(text: string): number[] {
  const rows = page.split('\n').filter((line) => line.startsWith('|') && line.includes(text))
  expect(rows).toHaveLength(1)
  const cell = rows[0]?.split('|').at(-2) ?? ''
  return (cell.match(/\d+(,\d{3})*/g) ?? []).map((digits) => Number(digits.replaceAll(',', '')))
}

function boundOf(name: string): number {
  const { bound, setting } = findScenario(name)
  return Math.round(bound(setting))
}

test.each([
  ['leave on SIGTERM', ['rolling-restart']],
  ['killed while the key is in steady use', ['kill-owner-unheard']],
  ['killed in the middle of a burst', ['kill-owner-in-burst']],
  ['is late, hangs', ['pause-owner']],
  ['does not hand over', ['churn']],
  ['| all nodes stop at once', ['restart-of-all']],
  ['is set forward', ['clock-forward-hour']],
  ['`share` or `closed`', ['split-2-1-share', 'split-1-2-share']],
  ['| `open`', ['split-2-1-open']],
  ['regions are connected', ['regions-restart']],
  ['a whole region dies', ['regions-vanishes']],
])('the row "%s" has the bounds of %j', (text, scenarios) => {
  expect(examplesOf(text)).toEqual(scenarios.map(boundOf))
})

test('the examples of overshootBound are what a node of three states', () => {
  const rate = { tokensPerMs: R / 1_000, burst: B }
  const twoOfThree = { reached: 2, members: 3, partitionedForMs: 0 }
  const ofSplit = overshootBound('fair', twoOfThree, rate, GOSSIP_INTERVAL_MS)
  expect(examplesOf('that a member is unreachable')).toEqual([ofSplit, ofSplit + B])
  expect(examplesOf('a fallback has decided')).toEqual([B])
  expect(examplesOf('regions are cut off')).toEqual([allotmentsOvershoot(rate)])

  const withoutSeed = { reached: 1, members: 2, partitionedForMs: 10_000 }
  const ofSeed = overshootBound('open', withoutSeed, rate, GOSSIP_INTERVAL_MS)
  expect(examplesOf('none of its seeds')).toEqual([ofSeed, 10])
})
