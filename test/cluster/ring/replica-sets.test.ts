import { describe, expect, it, test } from 'vitest'
import { Membership } from '../../../cluster/membership/membership.ts'
import type { MemberState } from '../../../cluster/message.ts'
import { Placement } from '../../../cluster/ring/placement.ts'
import {
  type CopiesWanted,
  isPartiallyReplicated,
  ReplicaSets,
} from '../../../cluster/ring/replica-sets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'

const START_MS = 1_000_000
const SETTLE_MS = 500
const hashes = Array.from({ length: 200 }, (_, index) => Math.imul(index, 0x9e3779b1) >>> 0)

function nodeOf(members: number, configured: CopiesWanted = 'auto') {
  const membership = new Membership(memberRecord('n1', 'active'), 500, START_MS)
  const replicaSets = new ReplicaSets(membership, configured, SETTLE_MS)
  const setMember = (name: string, state: MemberState, nowMs = START_MS) => {
    membership.onLinkUp(name as NodeId, nowMs)
    membership.merge(memberRecord(name, state), nowMs)
  }
  for (let index = 2; index <= members; index++) setMember(`n${index}`, 'active')
  replicaSets.takeRingChanged(START_MS)
  return { membership, replicaSets, setMember }
}

describe('partial replication', () => {
  it('starts above 16 members and ends at 12', () => {
    const sizes = [15, 16, 17, 16, 13, 12, 13, 16, 17]
    let wasPartial = false
    const modes = sizes.map((size) => {
      wasPartial = isPartiallyReplicated('auto', size, wasPartial)
      return wasPartial
    })
    expect(modes).toEqual([false, false, true, true, true, false, false, false, true])
  })

  it('can be disabled, or start above a fixed number', () => {
    expect([1, 17, 1_000].map((size) => isPartiallyReplicated('all', size, true))).toEqual([
      false,
      false,
      false,
    ])
    expect([4, 5, 6].map((size) => isPartiallyReplicated(5, size, false))).toEqual([
      false,
      false,
      true,
    ])
  })
})

describe('the replicas of a key', () => {
  it('are its owner and the next two nodes on the ring', () => {
    const { replicaSets, membership } = nodeOf(20)
    expect(replicaSets.isPartial).toBe(true)
    for (const hash of hashes) {
      expect(replicaSets.replicas(hash)).toEqual(membership.placement.preferenceList(hash, 3))
    }
  })

  it('include a joining node at its future position, without replacing another replica', () => {
    const { replicaSets, membership, setMember } = nodeOf(20)
    for (const name of ['m1', 'm2']) setMember(name, 'joining')
    const { members } = membership.placement
    const futurePlacement = new Placement([...members, 'm1' as NodeId, 'm2' as NodeId])
    let listed = 0
    for (const hash of hashes) {
      const replicas = replicaSets.replicas(hash)
      const current = replicas.filter((id) => members.includes(id))
      expect(current).toEqual(membership.placement.preferenceList(hash, 3))
      expect(replicas).toEqual(expect.arrayContaining(futurePlacement.preferenceList(hash, 3)))
      listed += replicas.length - current.length
    }
    expect(listed).toBeGreaterThan(0)
  })

  it('get the counts of a replica; the counts of a fallback go to all members', () => {
    const { replicaSets } = nodeOf(20)
    for (const hash of hashes) {
      const replicas = replicaSets.replicas(hash)
      const isReplica = replicas.includes('n1' as NodeId)
      expect(replicaSets.recipients(hash)).toEqual(isReplica ? replicas : [...replicas, 'all'])
    }
  })
})

describe.each([5, 20])('a change of a ring of %i members', (members) => {
  it('is reported once, when the ring has been stable for a while', () => {
    const { replicaSets, setMember } = nodeOf(members)
    expect(replicaSets.takeRingChanged(START_MS + SETTLE_MS - 1)).toBe(false)
    expect(replicaSets.takeRingChanged(START_MS + SETTLE_MS)).toBe(true)
    expect(replicaSets.takeRingChanged(START_MS + SETTLE_MS)).toBe(false)
    setMember('n1001', 'active', START_MS + 10_000)
    expect(replicaSets.takeRingChanged(START_MS + 10_000)).toBe(false)
    expect(replicaSets.takeRingChanged(START_MS + 10_000 + SETTLE_MS)).toBe(true)
  })

  it('is reported when a member restarts, even if nobody saw it die', () => {
    const { replicaSets, membership } = nodeOf(members)
    replicaSets.takeRingChanged(START_MS + SETTLE_MS)
    membership.merge(memberRecord('n2', 'active', { incarnation: 2 }), START_MS + 10_000)
    expect(replicaSets.takeRingChanged(START_MS + 10_000 + SETTLE_MS)).toBe(true)
  })
})

test('a node gives up keys only with partial replication and while it reaches all members', () => {
  expect(nodeOf(10).replicaSets.canDropKeys(START_MS)).toBe(false)
  const { replicaSets, membership } = nodeOf(20)
  expect(replicaSets.canDropKeys(START_MS)).toBe(true)
  membership.onLinkDown('n7' as NodeId, START_MS)
  expect(replicaSets.canDropKeys(START_MS)).toBe(false)
})
