import { describe, expect, test } from 'vitest'
import { sampled } from '../support/quick-sample.ts'
import { DEVIATIONS } from './deviations.ts'
import { play } from './play.ts'
import { CASES } from './recorded-cases.ts'
import { nodesOf } from './world.ts'

// Behaviour recorded from the tests of other limiters, checked over HTTP. `deviations.ts` lists
// the cases in which Weir intentionally differs, with the reason.

describe('cases of other limiters', () => {
  const cases = CASES.filter((one) => !DEVIATIONS.has(one.id) && nodesOf(one) === 1)

  test.each(sampled(cases))('$id', play)

  test('include every listed deviation', () => {
    const ids = new Set(CASES.map(({ id }) => id))
    expect([...DEVIATIONS.keys()].filter((id) => !ids.has(id))).toEqual([])
  })
})
