import { describe, expect, it, test } from 'vitest'
import { ClusterMode, type CopiesWanted } from '../../../cluster/membership/cluster-mode.ts'
import { Membership } from '../../../cluster/membership/membership.ts'
import type { MemberState } from '../../../cluster/message.ts'
import { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import { Placement } from '../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'

const START_MS = 1_000_000
const SETTLE_MS = 500
const hashes = Array.from({ length: 200 }, (_, index) => Math.imul(index, 0x9e3779b1) >>> 0)

function nodeOf(members: number, configured: CopiesWanted = 'auto', hasRegions = false) {
  const mode = new ClusterMode({ copies: configured, hasRegions })
  const membership = new Membership(memberRecord('n1', 'active'), 500, START_MS, { mode })
  const replicaSets = new ReplicaSets(membership, SETTLE_MS)
  const setMember = (name: string, state: MemberState, nowMs = START_MS) => {
    membership.onLinkUp(name as NodeId, nowMs)
    membership.mergeRecord(memberRecord(name, state), nowMs)
    if (state === 'left') membership.onLinkDown(name as NodeId, nowMs)
  }
  for (let index = 2; index <= members; index++) setMember(`n${index}`, 'active')
  membership.updateMode(START_MS)
  return { membership, replicaSets, setMember }
}

describe('partial replication', () => {
  it.each([
    { hasRegions: false, fullMax: 8, fullAtOnce: 6 },
    { hasRegions: true, fullMax: 16, fullAtOnce: 12 },
  ])('starts above $fullMax members, and ends at once with $fullAtOnce', (sizes) => {
    const nodeWith = (members: number) => nodeOf(members, 'auto', sizes.hasRegions)
    expect(nodeWith(sizes.fullMax).membership.mode.isPartial).toBe(false)
    const { membership, setMember } = nodeWith(sizes.fullMax + 1)
    for (let members = sizes.fullMax + 1; members > sizes.fullAtOnce; members--) {
      expect(membership.mode.isPartial).toBe(true)
      setMember(`n${members}`, 'left')
      membership.updateMode(START_MS)
    }
    expect(membership.mode.isPartial).toBe(false)
  })

  it('ends half a minute after a deployment of 8 nodes, so that a new node has the same mode', () => {
    const { membership, setMember } = nodeOf(9)
    setMember('n9', 'left')
    const modes = [29_000, 30_000].map((afterMs) => {
      membership.updateMode(START_MS + afterMs)
      return membership.mode.isPartial
    })
    expect(modes).toEqual([true, false])
  })

  it('can be disabled, or start above a fixed number', () => {
    expect(nodeOf(40, 'all').membership.mode.isPartial).toBe(false)
    expect([4, 5, 6].map((size) => nodeOf(size, 5).membership.mode.isPartial)).toEqual([
      false,
      false,
      true,
    ])
  })

  it('continues until the nodes that leave have handed over', () => {
    const { membership } = nodeOf(12)
    for (let index = 3; index <= 12; index++)
      membership.mergeRecord(memberRecord(`n${index}`, 'left'), START_MS)
    membership.updateMode(START_MS)
    expect([membership.placement.members.length, membership.mode.isPartial]).toEqual([2, true])
  })

  it('continues on the small side of a split', () => {
    const { membership, setMember } = nodeOf(12)
    for (let index = 5; index <= 12; index++) {
      membership.onLinkDown(`n${index}` as NodeId, START_MS)
      membership.mergeRecord(memberRecord(`n${index}`, 'dead'), START_MS)
    }
    membership.updateMode(START_MS)
    expect([membership.placement.members.length, membership.mode.isPartial]).toEqual([4, true])
    for (let index = 5; index <= 12; index++) setMember(`n${index}`, 'left')
    membership.updateMode(START_MS)
    expect(membership.mode.isPartial).toBe(false)
  })
})

describe('the replicas of a key', () => {
  it('are its owner and the next two nodes on the ring', () => {
    const { replicaSets, membership } = nodeOf(20)
    expect(membership.mode.isPartial).toBe(true)
    for (const hash of hashes) {
      expect(replicaSets.replicas(hash)).toEqual(membership.placement.preferenceList(hash, 3))
    }
  })

  it('include the next node of another zone, if the first three are in one', () => {
    const { replicaSets, membership } = nodeOf(16)
    const zoneOf = (id: NodeId) => (Number(id.slice(1)) % 2 === 0 ? 'a' : 'b')
    for (const id of membership.placement.members) replicaSets.zones.set(id, zoneOf(id))
    for (const hash of hashes) {
      const order = membership.placement.preferenceList(hash, 16)
      const elsewhere = order.find((id) => zoneOf(id) !== zoneOf(order[0] as NodeId))
      expect(replicaSets.replicas(hash)).toEqual([...new Set([...order.slice(0, 3), elsewhere])])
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

  it('get the counts of a replica; the counts of a fallback go to all members of a small cluster', () => {
    const { replicaSets } = nodeOf(8, 3)
    for (const hash of hashes) {
      const replicas = replicaSets.replicas(hash)
      const isReplica = replicas.includes('n1' as NodeId)
      const recipients = replicaSets.recipients(hash, START_MS)
      expect(recipients).toEqual(isReplica ? replicas : [...replicas, 'all'])
    }
  })

  it('get the counts of a fallback in a large cluster, and so do the next linked nodes', () => {
    const { replicaSets, membership } = nodeOf(20)
    const orderOf = (hash: number) => membership.placement.preferenceList(hash, 20)
    const hash = hashes.find((one) => orderOf(one).indexOf('n1' as NodeId) > 10) as number
    const order = orderOf(hash)
    for (const id of order.slice(0, 4)) membership.onLinkDown(id, START_MS)
    expect(replicaSets.recipients(hash, START_MS)).toEqual([
      ...order.slice(0, 3),
      ...order.slice(4, 10),
    ])
  })
})

test('with partial replication, nodes that join and leave in order cause no comparison of all', () => {
  const { replicaSets, setMember } = nodeOf(20)
  replicaSets.takeRingChanged(START_MS + SETTLE_MS)
  setMember('m1', 'joining', START_MS + 10_000)
  setMember('m1', 'active', START_MS + 10_000)
  setMember('n2', 'left', START_MS + 10_000)
  expect(replicaSets.takeRingChanged(START_MS + 10_000 + SETTLE_MS)).toBe(false)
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
    membership.mergeRecord(memberRecord('n2', 'active', { incarnation: 2 }), START_MS + 10_000)
    expect(replicaSets.takeRingChanged(START_MS + 10_000 + SETTLE_MS)).toBe(true)
  })
})

test('a node gives up keys only with partial replication and while it reaches all members', () => {
  expect(nodeOf(8).replicaSets.canDropKeys(START_MS)).toBe(false)
  const { replicaSets, membership } = nodeOf(20)
  expect(replicaSets.canDropKeys(START_MS)).toBe(true)
  membership.onLinkDown('n7' as NodeId, START_MS)
  expect(replicaSets.canDropKeys(START_MS)).toBe(false)
})
