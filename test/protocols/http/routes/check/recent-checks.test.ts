import { expect, test } from 'vitest'
import {
  RECENT_CHECKS,
  RecentChecks,
} from '../../../../../src/protocols/http/routes/check/recent-checks.ts'

const undecided = () => new Promise<never>(() => undefined)

test('a repeated check gets the first result, until many others have followed', () => {
  const recent = new RecentChecks()
  const first = recent.once('a', undecided)
  const isKnown = ['b', 'c'].map((round) => {
    for (let at = 0; at < RECENT_CHECKS; at++) void recent.once(`${round}${at}`, undecided)
    return recent.once('a', undecided) === first
  })
  expect(isKnown).toEqual([true, false])
})

test.each([undefined, null, 7, '', 'x'.repeat(65)])('%j is no id', (id) => {
  const recent = new RecentChecks()
  expect(recent.once(id, undecided)).not.toBe(recent.once(id, undecided))
})
