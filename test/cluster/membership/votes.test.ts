import { expect, test } from 'vitest'
import { type Attendance, Votes } from '../../../cluster/membership/votes.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

/** One side of a split. Members are numbered from 0. */
function side(members: number) {
  const votes = new Votes()
  const set = (from: number, to: number, standing: Attendance) => {
    for (let at = from; at < to; at++) {
      votes.set(`n${at}` as NodeId, standing)
      if (standing === 'present' && at >= members) votes.outvote(() => true)
    }
  }
  const share = (present: number) => {
    const { reached, others } = votes.tally(present)
    return reached / (reached + others)
  }
  set(0, members, 'present')
  return { votes, set, share }
}

test('a majority stays one when it shrinks in order', () => {
  const { votes, set, share } = side(12)
  set(8, 12, 'absent')
  set(3, 8, 'left')
  expect([share(3), votes.hasMajority]).toEqual([expect.closeTo(2 / 3), true])
})

test.each([4, 6])('%i of 12 do not become a majority by starting pods', (few) => {
  const { votes, set, share } = side(12)
  set(few, 12, 'absent')
  set(12, 32, 'present')
  expect([share(few + 20), votes.hasMajority]).toEqual([expect.closeTo(few / 12), false])
})

test('pods that are lost and replaced one by one never outvote the living', () => {
  const { votes, set } = side(3)
  for (let lost = 1; lost <= 10; lost++) {
    set(lost, lost + 1, 'absent')
    expect(votes.hasMajority).toBe(true)
    set(lost + 2, lost + 3, 'present')
  }
})

test.each(['left', 'none'] as const)(
  'one of three nodes does not inherit a vote: %s',
  (standing) => {
    const { votes, set, share } = side(3)
    set(2, 3, 'absent')
    set(1, 2, standing)
    expect([share(1), votes.hasMajority]).toEqual([expect.closeTo(1 / 2), false])
    set(1, 2, 'present')
    expect([share(2), votes.hasMajority]).toEqual([expect.closeTo(2 / 3), true])
  },
)

test('all votes are equal again after a split', () => {
  const { set, share } = side(12)
  set(8, 12, 'absent')
  set(2, 8, 'left')
  set(8, 12, 'present')
  set(11, 12, 'absent')
  expect(share(5)).toBeCloseTo(5 / 6)
})
