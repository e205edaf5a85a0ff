import * as fc from 'fast-check'
import { describe, expect, it, test } from 'vitest'
import type { ClusterEvent } from '../../../cluster/event.ts'
import { Membership } from '../../../cluster/membership/membership.ts'
import { RUMOUR_REPEATS } from '../../../cluster/membership/rumour-queue.ts'
import { FIRST_LINK_GRACE_MS } from '../../../cluster/membership/standing.ts'
import type { MemberRecord, MemberState } from '../../../cluster/message.ts'
import { FORGET_AFTER_MS, SUSPICION_TIMEOUT_MS } from '../../../cluster/timing.ts'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n2 } from '../../support/core/nodes.ts'
import { GOSSIP_MS, NOW_MS, tableOf } from './member-table.ts'

/** Silence after which a member is suspect, and after which it is dead. */
const SUSPECT_MS = 3 * GOSSIP_MS + 1
const DEAD_MS = SUSPECT_MS + SUSPICION_TIMEOUT_MS

function stateOf(table: Membership, id: string): MemberState | undefined {
  return table.record(id as NodeId)?.state
}

function eventsOf<Type extends ClusterEvent['type']>(table: Membership, type: Type) {
  return table.takeEvents().filter((event) => event.type === type)
}

describe('a member record', () => {
  it.each<[Partial<MemberRecord>, Partial<MemberRecord>]>([
    [
      { incarnation: 2, state: 'joining' },
      { incarnation: 1, refutation: 9, state: 'dead' },
    ],
    [
      { refutation: 1, state: 'active' },
      { refutation: 0, state: 'dead' },
    ],
    [{ state: 'left' }, { state: 'dead' }],
    [{ state: 'dead' }, { state: 'suspect' }],
    [{ state: 'suspect' }, { state: 'active' }],
    [{ state: 'active' }, { state: 'joining' }],
  ])('%j overrides %j, whichever arrives first', (newer, older) => {
    const known = memberRecord('n2', 'joining', { incarnation: 0 })
    const newerRecord = memberRecord('n2', 'active', newer)
    const olderRecord = memberRecord('n2', 'active', older)
    expect(tableOf(known, olderRecord, newerRecord).record(n2)).toEqual(newerRecord)
    expect(tableOf(known, newerRecord, olderRecord).record(n2)).toEqual(newerRecord)
  })

  it('of an unknown member that is already gone is ignored', () => {
    const table = tableOf()
    expect(table.merge(memberRecord('n2', 'dead'), NOW_MS)).toBe(false)
    expect(table.merge(memberRecord('n2', 'left'), NOW_MS)).toBe(false)
    expect(table.records).toHaveLength(1)
  })

  it('is ignored if the table is full', () => {
    const table = tableOf()
    for (let index = 0; index < MEMBERS_MAX + 50; index++) {
      table.merge(memberRecord(`m${index}`, 'joining'), NOW_MS)
    }
    expect(table.records).toHaveLength(MEMBERS_MAX)
  })
})

describe('a rumour about this node', () => {
  it.each(['suspect', 'dead'] as const)(
    'that it is %s is refuted, and the refutation overrides the rumour',
    (state) => {
      const table = tableOf(memberRecord('n2'))
      const rumour = memberRecord('n1', state)
      expect(table.merge(rumour, NOW_MS)).toBe(true)
      expect(table.self).toMatchObject({ state: 'active', refutation: 1 })
      expect(eventsOf(table, 'rumour_refuted')).toHaveLength(1)
      const other = new Membership(memberRecord('n2'), GOSSIP_MS, NOW_MS)
      other.merge(memberRecord('n1'), NOW_MS)
      other.merge(rumour, NOW_MS)
      other.merge(table.self, NOW_MS)
      expect(stateOf(other, 'n1')).toBe('active')
    },
  )

  it('that is outdated changes nothing', () => {
    const table = tableOf()
    table.merge(memberRecord('n1', 'suspect'), NOW_MS)
    const refuted = table.self
    table.takeEvents()
    expect(table.merge(memberRecord('n1', 'dead'), NOW_MS)).toBe(false)
    expect(table.merge(memberRecord('n1', 'dead', { incarnation: 0 }), NOW_MS)).toBe(false)
    expect(table.self).toEqual(refuted)
    expect(table.takeEvents()).toEqual([])
  })

  it('with a later incarnation of the same identity is reported and ignored', () => {
    const table = tableOf()
    expect(table.merge(memberRecord('n1', 'active', { incarnation: 2 }), NOW_MS)).toBe(false)
    expect(table.self.incarnation).toBe(1)
    expect(eventsOf(table, 'identity_conflict')).toEqual([
      { type: 'identity_conflict', incarnation: 2 },
    ])
  })

  it('does not bring a node back that has left', () => {
    const table = tableOf()
    table.setOwnState('left', NOW_MS)
    table.merge(memberRecord('n1', 'dead'), NOW_MS)
    expect(table.self.state).toBe('left')
  })
})

describe('a silent member', () => {
  it('becomes suspect, then dead, and is then forgotten', () => {
    const table = tableOf(memberRecord('n2'))
    table.tick(NOW_MS + SUSPECT_MS - 1)
    expect(stateOf(table, 'n2')).toBe('active')
    table.tick(NOW_MS + SUSPECT_MS)
    expect(stateOf(table, 'n2')).toBe('suspect')
    expect(table.placement.has(n2)).toBe(true)
    table.tick(NOW_MS + DEAD_MS - 1)
    expect(stateOf(table, 'n2')).toBe('suspect')
    table.tick(NOW_MS + DEAD_MS)
    expect(stateOf(table, 'n2')).toBe('dead')
    expect(table.placement.has(n2)).toBe(false)
    expect(table.tick(NOW_MS + DEAD_MS + FORGET_AFTER_MS)).toEqual([])
    expect(table.tick(NOW_MS + DEAD_MS + FORGET_AFTER_MS + 1)).toEqual([n2])
    expect(table.record(n2)).toBeUndefined()
    expect(table.merge(memberRecord('n2', 'dead'), NOW_MS)).toBe(false)
  })

  it('is remembered for the configured time', () => {
    const table = new Membership(memberRecord('n1'), GOSSIP_MS, NOW_MS, { forgetAfterMs: 60_000 })
    table.merge(memberRecord('n2'), NOW_MS)
    table.tick(NOW_MS + SUSPECT_MS)
    table.tick(NOW_MS + DEAD_MS)
    expect(table.tick(NOW_MS + DEAD_MS + 60_000)).toEqual([])
    expect(table.possiblyAlive()).toEqual(new Set(['n1', 'n2']))
    expect(table.tick(NOW_MS + DEAD_MS + 60_001)).toEqual([n2])
    expect(table.possiblyAlive()).toEqual(new Set(['n1']))
  })

  it('is dead within 5 s after its last frame', () => {
    const table = tableOf(memberRecord('n2'))
    table.onLinkUp(n2, NOW_MS)
    table.recordContact(n2, NOW_MS)
    for (let atMs = NOW_MS; atMs <= NOW_MS + 5_000; atMs += 10) table.tick(atMs)
    expect(stateOf(table, 'n2')).toBe('dead')
  })

  it('that is suspect and linked is active again with its next frame', () => {
    const table = tableOf(memberRecord('n2'))
    table.onLinkUp(n2, NOW_MS)
    table.tick(NOW_MS + SUSPECT_MS)
    expect(stateOf(table, 'n2')).toBe('suspect')
    table.recordContact(n2, NOW_MS + SUSPECT_MS)
    expect(stateOf(table, 'n2')).toBe('active')
  })

  it("is not suspected for the time of this node's own stall", () => {
    const table = tableOf(memberRecord('n2'))
    table.compensateStall(60_000, NOW_MS + 60_000)
    table.tick(NOW_MS + 60_000 + 1_500)
    expect(stateOf(table, 'n2')).toBe('active')
  })

  it('that is already gone is not checked', () => {
    const table = tableOf(memberRecord('n2'))
    table.merge(memberRecord('n2', 'left'), NOW_MS)
    table.tick(NOW_MS + 2 * DEAD_MS)
    expect(stateOf(table, 'n2')).toBe('left')
  })
})

test('a member misses a heartbeat only if it was heard before, and this node itself never does', () => {
  const table = tableOf(memberRecord('n2'), memberRecord('n3', 'suspect'))
  const silentAt = (nowMs: number) =>
    ['n1', 'n2', 'n3', 'n4'].filter((id) => table.hasMissedHeartbeat(id as NodeId, nowMs))
  expect(silentAt(NOW_MS)).toEqual([])
  expect(silentAt(NOW_MS + SUSPECT_MS)).toEqual(['n2'])
})

describe('a refused connection', () => {
  it('confirms a death immediately', () => {
    const table = tableOf(memberRecord('n2'))
    table.onConnectionRefused(n2, NOW_MS)
    expect(stateOf(table, 'n2')).toBe('dead')
    expect(table.unreachable(NOW_MS + 60_000)).toEqual(new Map())
  })

  it('does not confirm a death if the member is linked, has left or is unknown', () => {
    const table = tableOf(memberRecord('n2'), memberRecord('n3'))
    table.onLinkUp(n2, NOW_MS)
    table.onConnectionRefused(n2, NOW_MS)
    table.merge(memberRecord('n3', 'left'), NOW_MS)
    table.onConnectionRefused('n3' as NodeId, NOW_MS)
    table.onConnectionRefused('n4' as NodeId, NOW_MS)
    expect(table.records.map(({ state }) => state)).toEqual(['active', 'active', 'left'])
  })

  it('no longer counts for the next incarnation, which joins before it owns keys', () => {
    const table = tableOf(memberRecord('n2'))
    table.onConnectionRefused(n2, NOW_MS)
    expect(table.merge(memberRecord('n2', 'active'), NOW_MS)).toBe(false)
    expect(table.merge(memberRecord('n2', 'joining', { incarnation: 2 }), NOW_MS)).toBe(true)
    expect(stateOf(table, 'n2')).toBe('joining')
    expect(table.placement.has(n2)).toBe(false)
    table.merge(memberRecord('n2', 'active', { incarnation: 2 }), NOW_MS)
    expect(table.placement.has(n2)).toBe(true)
    // The refused connection belonged to the previous incarnation. This one may be alive but
    // unreachable.
    expect([...table.unreachable(NOW_MS + FIRST_LINK_GRACE_MS).keys()]).toEqual([n2])
  })
})

describe('unreachable members', () => {
  it('are those without a link that may be alive, each since the time it may decide alone', () => {
    const table = tableOf(memberRecord('n2'), memberRecord('n3'), memberRecord('n4', 'joining'))
    for (const id of ['n2', 'n3', 'n4'] as NodeId[]) table.onLinkUp(id, NOW_MS)
    expect(table.unreachable(NOW_MS)).toEqual(new Map())
    for (const id of ['n2', 'n3', 'n4'] as NodeId[]) table.onLinkDown(id, NOW_MS + 7)
    expect(table.unreachable(NOW_MS + 8)).toEqual(
      new Map([
        ['n2', NOW_MS + 7],
        ['n3', NOW_MS + 7],
      ]),
    )
    table.merge(memberRecord('n3', 'left'), NOW_MS)
    expect(table.unreachable(NOW_MS + 8)).toEqual(new Map([['n2', NOW_MS + 7]]))
    table.onLinkUp(n2, NOW_MS + 9)
    expect(table.unreachable(NOW_MS + 9)).toEqual(new Map())
  })

  it('keep their time when a silent link closes', () => {
    const table = tableOf(memberRecord('n2'))
    table.onLinkUp(n2, NOW_MS)
    table.merge(memberRecord('n2', 'suspect'), NOW_MS)
    table.onLinkDown(n2, NOW_MS + 13_000)
    expect(table.unreachable(NOW_MS + 13_000)).toEqual(new Map([['n2', NOW_MS]]))
  })

  it('include a member that was never linked only after a grace period', () => {
    const table = tableOf(memberRecord('n2'))
    expect(table.unreachable(NOW_MS + FIRST_LINK_GRACE_MS - 1)).toEqual(new Map())
    expect(table.unreachable(NOW_MS + FIRST_LINK_GRACE_MS)).toEqual(new Map([['n2', NOW_MS]]))
  })
})

describe('rumours', () => {
  it("are repeated a few times, at most as many as requested, besides this node's own record", () => {
    const others = Array.from({ length: 7 }, (_, index) => memberRecord(`m${index}`))
    const table = tableOf(...others)
    const repeats = new Map<string, number>()
    for (let frame = 0; frame < 40; frame++) {
      const records = table.takeRumours(3)
      expect(records.length).toBeLessThanOrEqual(4)
      expect(records[0]).toBe(table.self)
      for (const { id } of records.slice(1)) repeats.set(id, (repeats.get(id) ?? 0) + 1)
    }
    expect([...repeats.values()]).toEqual(others.map(() => RUMOUR_REPEATS))
    expect(table.takeRumours(8)).toEqual([table.self])
  })

  it('start again when a record changes', () => {
    const table = tableOf(memberRecord('n2'))
    for (let frame = 0; frame < RUMOUR_REPEATS; frame++) table.takeRumours(8)
    table.merge(memberRecord('n2', 'suspect'), NOW_MS)
    expect(table.takeRumours(8).map(({ state }) => state)).toEqual(['active', 'suspect'])
  })
})

describe('the ring', () => {
  it('contains active and suspect members, and changes only with them', () => {
    const table = tableOf(memberRecord('n2'), memberRecord('n3'))
    const { view, members } = table.placement
    expect(members).toEqual(['n1', 'n2', 'n3'])
    table.merge(memberRecord('n4', 'joining'), NOW_MS)
    table.merge(memberRecord('n2', 'suspect'), NOW_MS)
    expect(table.placement.view).toBe(view)
    expect(eventsOf(table, 'ring_changed')).toEqual([])
    table.merge(memberRecord('n4', 'active'), NOW_MS)
    expect(eventsOf(table, 'ring_changed')).toHaveLength(1)
    table.merge(memberRecord('n3', 'left'), NOW_MS)
    table.merge(memberRecord('n2', 'dead'), NOW_MS)
    expect(table.placement.members).toEqual(['n1', 'n4'])
  })

  it('is computed once for all members in a frame', () => {
    const table = new Membership(memberRecord('n1'), GOSSIP_MS, NOW_MS)
    for (let index = 0; index < 24; index++) table.merge(memberRecord(`m${index}`), NOW_MS)
    expect(eventsOf(table, 'ring_changed')).toMatchObject([{ members: 25 }])
  })
})

const IDS = ['n0', 'n1', 'n2', 'n3'] as NodeId[]
type TableEvent =
  | { readonly type: 'tell'; readonly from: number; readonly to: number }
  | {
      readonly type: 'onConnectionRefused' | 'silent' | 'recordContact' | 'onLinkUp'
      readonly at: number
      readonly about: number
    }
  | { readonly type: 'restart'; readonly at: number }

const anyNode = fc.nat(IDS.length - 1)
const eventSequences: fc.Arbitrary<TableEvent[]> = fc.array(
  fc.oneof(
    fc.record({ type: fc.constant('tell' as const), from: anyNode, to: anyNode }),
    fc.record({
      type: fc.constantFrom(
        'onConnectionRefused' as const,
        'silent' as const,
        'recordContact' as const,
        'onLinkUp' as const,
      ),
      at: anyNode,
      about: anyNode,
    }),
    fc.record({ type: fc.constant('restart' as const), at: anyNode }),
  ),
  { maxLength: 60 },
)

function applyEvents(steps: readonly TableEvent[]): Membership[] {
  let nowMs = NOW_MS
  const start = (index: number, incarnation: number) =>
    new Membership(memberRecord(IDS[index] as string, 'active', { incarnation }), GOSSIP_MS, nowMs)
  const tables = IDS.map((_, index) => start(index, 1))
  for (const step of steps) {
    nowMs += 100
    if (step.type === 'tell') {
      sendRecords(tables[step.from] as Membership, tables[step.to] as Membership, nowMs)
      continue
    }
    const table = tables[step.at] as Membership
    if (step.type === 'restart') {
      tables[step.at] = start(step.at, table.self.incarnation + 1)
      continue
    }
    const about = IDS[step.about] as NodeId
    if (about === table.self.id) continue
    if (step.type === 'silent') table.tick(nowMs + DEAD_MS)
    else table[step.type](about, nowMs)
  }
  return tables
}

function sendRecords(from: Membership, to: Membership, nowMs: number): void {
  for (const record of from.records) to.merge(record, nowMs)
}

describe('the tables of nodes that communicate', () => {
  it('converge, with every live node active, whatever they contained before', async () => {
    const property = fc.property(
      eventSequences,
      fc.array(fc.tuple(anyNode, anyNode)),
      (steps, order) => {
        const tables = applyEvents(steps)
        const nowMs = NOW_MS + 60_000
        for (const [from, to] of order)
          sendRecords(tables[from] as Membership, tables[to] as Membership, nowMs)
        for (let round = 0; round < 3; round++) {
          for (const from of tables) for (const to of tables) sendRecords(from, to, nowMs)
        }
        const sorted = (table: Membership) => table.records.sort((a, b) => (a.id < b.id ? -1 : 1))
        for (const table of tables) {
          expect(sorted(table)).toEqual(sorted(tables[0] as Membership))
          expect(table.placement.view).toBe(tables[0]?.placement.view)
        }
        expect(tables[0]?.records.map(({ state }) => state)).toEqual(IDS.map(() => 'active'))
      },
    )
    await fc.assert(property, { numRuns: 80 })
  })
})

test('a relayed contact that ends a suspicion keeps its age', () => {
  const [peer, startMs] = ['peer' as NodeId, 1_000_000]
  const [here, relay] = ['here', 'relay'].map((name) => {
    const membership = new Membership(memberRecord(name), 500, startMs)
    membership.merge(memberRecord(peer), startMs)
    membership.onLinkUp(peer, startMs)
    return membership
  }) as [Membership, Membership]
  const [heardMs, nowMs] = [startMs + 1_000, startMs + 2_100]
  relay.recordContact(peer, heardMs)
  relay.failureDetector.recordHeartbeat(peer, heardMs)
  here.tick(nowMs)
  expect(here.record(peer)?.state).toBe('suspect')
  here.mergeContacts(relay.failureDetector.listContacts(nowMs), nowMs, nowMs)
  expect(here.record(peer)?.state).toBe('active')
  expect(here.failureDetector.lastContactMs(peer)).toBe(heardMs)
})

test('a joiner keeps the votes as they are when it links to a member that a peer calls dead', () => {
  const table = new Membership(memberRecord('n1', 'joining'), GOSSIP_MS, NOW_MS)
  const vote = { part: 1 / 12, isOutvoted: false }
  const dead = Array.from({ length: 9 }, (_, at) => memberRecord(`n${at + 2}`, 'dead'))
  table.merge(memberRecord('n11'), NOW_MS)
  table.onLinkUp('n11' as NodeId, NOW_MS)
  for (const record of dead) {
    const absence = { id: record.id, forMs: 60_000, deadForMs: 50_000, evidence: [], vote }
    table.mergeAbsence(record, absence, NOW_MS)
  }
  table.onLinkUp(n2, NOW_MS)
  expect(table.mode.isLarge).toBe(true)
  expect(table.absence('n3' as NodeId, NOW_MS)?.vote.part).toBeCloseTo(1 / 12, 6)
})

test.each([
  ['joining', 0],
  ['active', 1],
] as const)('when another node joins, a node that is %s outvotes %i members', (state, outvoted) => {
  const table = new Membership(memberRecord('n1', state), GOSSIP_MS, NOW_MS)
  table.merge(memberRecord('n2'), NOW_MS)
  table.onLinkUp(n2, NOW_MS)
  const dead = memberRecord('n3', 'dead')
  table.merge(memberRecord('n3'), NOW_MS)
  table.merge(dead, NOW_MS)
  const vote = { part: 1 / 7, isOutvoted: false }
  const absence = { id: dead.id, forMs: 60_000, deadForMs: 50_000, evidence: [], vote }
  table.mergeAbsence(dead, absence, NOW_MS)
  table.merge(memberRecord('n4', 'joining'), NOW_MS)
  table.merge(memberRecord('n4'), NOW_MS)
  expect(table.votes.outvotedCount).toBe(outvoted)
})

test('a joiner takes the evidence of a death although it has never heard the member', () => {
  const table = new Membership(memberRecord('n1', 'joining'), GOSSIP_MS, NOW_MS)
  const dead = memberRecord('n2', 'dead')
  table.merge(memberRecord('n2', 'suspect'), NOW_MS)
  table.merge(dead, NOW_MS)
  const vote = { part: 0, isOutvoted: false }
  const absence = { id: n2, forMs: 10_000, deadForMs: 6_000, evidence: ['closed'] as const, vote }
  table.mergeAbsence(dead, absence, NOW_MS + 6_000)
  expect(eventsOf(table, 'member_ended')).toMatchObject([{ id: n2, evidence: 'closed' }])
})
