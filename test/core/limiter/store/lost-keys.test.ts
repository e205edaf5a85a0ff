import { describe, expect, test, vi } from 'vitest'
import { usageOf } from '../../../../src/core/limiter/key-usage.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import { createBillingCalendar } from '../../../../src/rules/values/billing-calendar.ts'
import { createCalendar } from '../../../../src/rules/values/calendar.ts'
import { check, limiterOf, stateOf } from '../../../support/core/limiters.ts'
import { limitBy, ruleOf } from '../../../support/core/policies.ts'

const FEBRUARY = Date.parse('2027-02-20')
const MARCH = Date.parse('2027-03-20')
const APRIL = Date.parse('2027-04-20')

function previousOf(limiter: Limiter, key: string) {
  const state = stateOf(limiter)
  return usageOf(state, state.hash(key), APRIL)[0]?.previous
}

describe.each([
  ['the calendar', createCalendar('month', 'UTC')],
  ['billing days', createBillingCalendar('month', 'UTC')],
])('a full table of a quota with %s', (_, calendar) => {
  const rule = ruleOf(limitBy({ type: 'calendar-window', calendar }, 100, 31 * 86_400_000))
  const withRows = (keysMax: number, node = 'n1') => limiterOf([rule], node, { keysMax })

  test('first drops the keys that hold nothing, and does not count them', () => {
    const limiter = withRows(20)
    for (let at = 0; at < 20; at++) check(limiter, 7, FEBRUARY, `c${at}`)
    for (let at = 0; at < 10; at++) check(limiter, 7, MARCH, `c${at}`)
    for (let at = 0; at < 10; at++) check(limiter, 1, APRIL, `once${at}`)
    expect(stateOf(limiter).store.evicted).toBe(0)
    for (let at = 0; at < 20; at++) {
      const previous = previousOf(limiter, `c${at}`)
      expect([previous?.used, previous?.tableWasFull]).toEqual([at < 10 ? 7 : 0, undefined])
    }
  })

  test('keeps the usage of the ended period in a flood of keys that are used once', () => {
    const limiter = withRows(100)
    for (let at = 0; at < 90; at++) check(limiter, 7, MARCH, `c${at}`)
    for (let at = 0; at < 1_000; at++) check(limiter, 1, APRIL, `once${at}`)
    for (let at = 0; at < 90; at++) expect(previousOf(limiter, `c${at}`)?.used).toBe(7)
  })

  test('computes one level to choose among keys of the ended period', () => {
    const limiter = withRows(200)
    for (let at = 0; at < 200; at++) check(limiter, 7, MARCH, `c${at}`)
    const { store } = stateOf(limiter)
    const level = vi.spyOn(store, 'conservativeLevel')
    check(limiter, 1, APRIL, 'once')
    expect([store.evicted, level.mock.calls.length]).toEqual([1, 1])
  })

  test('marks the period in which a key was evicted and has returned', () => {
    const limiter = withRows(1)
    for (const key of ['acme', 'once', 'acme']) check(limiter, 7, MARCH, key)
    expect(previousOf(limiter, 'acme')).toMatchObject({ used: 7, tableWasFull: true })
  })

  test('marks the keys of a peer whose counts do not fit', () => {
    const [owner, replica] = [withRows(2), withRows(1, 'n2')]
    check(replica, 1, MARCH, 'known')
    for (const key of ['known', 'new']) check(owner, 7, MARCH, key)
    for (const counts of owner.deltas.take(0, MARCH))
      replica.merge(counts, owner.actors.self.node, MARCH)
    expect(previousOf(replica, 'known')).toMatchObject({ used: 1, tableWasFull: true })
    expect(previousOf(replica, 'new')).toMatchObject({ used: 0, tableWasFull: true })
  })
})
