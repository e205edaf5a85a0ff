import { describe, expect, test } from 'vitest'
import { ClosedLinks } from '../../../cluster/membership/evidence/closed-links.ts'
import { EvidenceRules } from '../../../cluster/membership/evidence/evidence-rules.ts'
import { SeedListings } from '../../../cluster/membership/evidence/seed-listings.ts'
import { Membership } from '../../../cluster/membership/membership.ts'
import { incarnationAt, type NodeId } from '../../../crdt/node-id.ts'
import { NOW_MS } from '../../support/core/limiters.ts'
import { memberRecord, n1, n2, n3 } from '../../support/core/nodes.ts'

/** `n1` and two peers, which have started `ageMs` ago. */
function threeNodes(ageMs = 60_000) {
  const record = (id: NodeId) =>
    memberRecord(id, 'active', { incarnation: incarnationAt(NOW_MS - ageMs, 0) })
  const membership = new Membership(record(n1), 500, NOW_MS, {
    evidenceRules: new EvidenceRules({ seedsListAllNodes: true }),
  })
  const closedLinks = new ClosedLinks(membership)
  const listings = new SeedListings(membership, () => undefined)
  let nowMs = NOW_MS
  for (const id of [n2, n3]) {
    membership.onLinkUp(id, nowMs)
    membership.merge(record(id), nowMs)
  }
  return {
    membership,
    mayBeAlive: () => membership.possiblyAlive().has(n3),
    pass(ms: number, heard: readonly NodeId[] = [n2]) {
      for (const endMs = nowMs + ms; nowMs < endMs;) {
        nowMs += 500
        for (const id of heard) membership.recordContact(id, nowMs)
        membership.tick(nowMs)
        closedLinks.tick(nowMs)
      }
    },
    close() {
      closedLinks.onClosedByPeer(n3, nowMs)
      membership.onLinkDown(n3, nowMs)
    },
    answer(nodes: readonly NodeId[], times = 1, silentAddresses = 0) {
      for (let at = 0; at < times; at++)
        listings.onListing({ name: 'pods', nodes, silentAddresses }, nowMs)
    },
  }
}

describe('a link that the peer has closed', () => {
  test('ends its membership after the hold, until it is heard again', () => {
    const { close, pass, mayBeAlive } = threeNodes()
    close()
    pass(9_500)
    expect(mayBeAlive()).toBe(true)
    pass(500)
    expect(mayBeAlive()).toBe(false)
    pass(500, [n2, n3])
    expect(mayBeAlive()).toBe(true)
  })

  test.each([
    ['the peer was silent before', 2_000, 0, [n2]],
    ['others have heard it afterwards', 0, 4_000, [n2]],
    ['this node is in a minority', 0, 0, []],
  ])('is no evidence if %s', (_, silentMs, heardMs, reached) => {
    const { close, pass, mayBeAlive } = threeNodes()
    pass(silentMs)
    close()
    pass(heardMs, [n2, n3])
    pass(20_000, reached)
    expect(mayBeAlive()).toBe(true)
  })
})

describe('a name that lacks a dead member', () => {
  function withDeadMember(ageMs?: number, listed = [n1, n2, n3]) {
    const nodes = threeNodes(ageMs)
    nodes.answer(listed)
    nodes.pass(6_000)
    return nodes
  }

  test('ends its membership with the third answer', () => {
    const { answer, mayBeAlive, membership } = withDeadMember()
    answer([n1, n2], 2)
    expect(mayBeAlive()).toBe(true)
    answer([n1, n2])
    expect([mayBeAlive(), membership.shownState(n3)]).toEqual([false, 'left'])
  })

  test.each([
    ['is empty', [], 0],
    ['lacks this node', [n2], 0],
    ['lacks a living member', [n1], 0],
    ['has an address that does not answer', [n1, n2], 1],
  ])('is no evidence if it %s', (_, nodes, silentAddresses) => {
    const { answer, mayBeAlive } = withDeadMember()
    answer(nodes, 5, silentAddresses)
    expect(mayBeAlive()).toBe(true)
  })

  test('is no evidence if it has never listed the member', () => {
    const { answer, mayBeAlive } = withDeadMember(undefined, [n1, n2])
    answer([n1, n2], 5)
    expect(mayBeAlive()).toBe(true)
  })

  test.each([
    ['the start of the member', 0, [n1, n2]],
    ['a truncated answer', 60_000, [n1, n3]],
  ])('is no evidence for 30 s after %s', (_, ageMs, first) => {
    const { answer, pass, mayBeAlive } = withDeadMember(ageMs)
    answer(first)
    answer([n1, n2], 5)
    expect(mayBeAlive()).toBe(true)
    pass(30_000)
    answer([n1, n2], 3)
    expect(mayBeAlive()).toBe(false)
  })
})
