import { expect, test } from 'vitest'
import { pointIndexAt, ringIndexOf } from '../../../cluster/ring/ring-index.ts'
import { ringPointsOf } from '../../../cluster/ring/ring-points.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

test('a ring that grows in steps has all points in order, also those at equal positions', () => {
  const ids = Array.from({ length: 240 }, (_, at) => `pod-${(at * 77) % 240}` as NodeId)
  for (let count = 20; count < ids.length; count += 20) ringIndexOf(ids.slice(0, count).sort())
  const ring = ringIndexOf(ids.toSorted())
  const expected = ids
    .flatMap((id) => Array.from(ringPointsOf(id), (position) => ({ id, position })))
    .sort((a, b) => a.position - b.position || (a.id < b.id ? -1 : 1))
  const ties = expected.filter(({ position }, at) => position === expected[at + 1]?.position)
  expect(ties.length).toBeGreaterThan(3)
  const wrong = expected.findIndex(({ id, position }, at) => {
    const first = position === expected[at - 1]?.position ? at - 1 : at
    const isPlaced = ring.positions[at] === position && pointIndexAt(ring, position) === first
    return !isPlaced || ring.members[ring.owners[at] as number] !== id
  })
  expect(wrong).toBe(-1)
})
