import { expect, test } from 'vitest'
import { Ring } from '../../../cluster/ring/ring.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'

const hashes = Array.from({ length: 200 }, (_, index) => Math.imul(index, 0x9e3779b1) >>> 0)

function ringOf(...members: NodeId[]): Ring {
  const ring = new Ring()
  for (const id of members) ring.setMember(id, true, 0, true)
  return ring
}

test('a ring with further nodes is built again only when it or they change', () => {
  const ring = ringOf(n1)
  const future = ring.including('joining', [n2])
  expect(ring.including('leaving', [n3]).members).toEqual([n1, n3])
  expect(ring.including('joining', [n2])).toBe(future)
  ring.setMember(n3, true, 0, true)
  expect(ring.including('joining', [n2]).members).toEqual([n1, n2, n3])
})

test('a split heals until its keys are sent and all members are reachable', () => {
  const ring = ringOf(n1, n2)
  const { history, placement: before } = ring
  ring.setMember(n3, true, 0)
  const toSend = hashes.filter((hash) => history.wasOwnedBySelfOrLost(hash, n1, ring.placement))
  expect(toSend).toEqual(hashes.filter((hash) => before.owner(hash) === n1))
  history.onDisplacedKeysSent(false, 0)
  expect(history.isHealing).toBe(true)
  history.onDisplacedKeysSent(true, 0)
  expect(history.isHealing).toBe(false)
})

test.each([
  [59_000, true],
  [60_000, false],
])('a loss %i ms after a split has healed displaces keys: %s', (lostMs, isDisplacing) => {
  const ring = ringOf(n1, n2)
  ring.setMember(n3, true, 0)
  ring.history.tick(0)
  ring.history.onDisplacedKeysSent(true, 0)
  ring.setMember(n2, false, lostMs)
  ring.history.tick(lostMs)
  expect(ring.history.hasDisplacedKeys).toBe(isDisplacing)
})
