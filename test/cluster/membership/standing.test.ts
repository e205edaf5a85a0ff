import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Membership } from '../../../cluster/membership/membership.ts'
import { STANDINGS } from '../../../cluster/membership/standing.ts'
import { MEMBER_STATES } from '../../../cluster/message.ts'
import { type Random, seededRandom } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n2, n3 } from '../../support/core/nodes.ts'
import { NOW_MS, tableOf } from './member-table.ts'

const peersOf = (count: number) => Array.from({ length: count }, (_, at) => `n${at + 2}` as NodeId)

function linkedTable(peers: readonly NodeId[]): Membership {
  const table = tableOf(...peers.map((id) => memberRecord(id)))
  for (const id of peers) table.onLinkUp(id, NOW_MS)
  return table
}

function applyAnyInput(table: Membership, random: Random, nowMs: number): void {
  const pick = <Item>(items: readonly Item[]) => items[random.nextInt(items.length)] as Item
  const id = pick(peersOf(12))
  const known = table.record(id) ?? memberRecord(id)
  const record = {
    ...known,
    state: pick(MEMBER_STATES),
    refutation: known.refutation + pick([0, 1]),
  }
  const vote = { part: 0.1, isOutvoted: false }
  const absence = { id, forMs: pick([0, 5_000]), deadForMs: 0, evidence: [], vote }
  pick([
    () => table.merge(record, nowMs),
    () => table.mergeRecord(record, nowMs),
    () => table.merge({ ...record, incarnation: known.incarnation + 1 }, nowMs),
    () => table.mergeAbsence({ ...known, state: 'dead' }, absence, nowMs),
    () => table.onLinkUp(id, nowMs),
    () => table.onLinkDown(id, nowMs),
    () => table.recordContact(id, nowMs),
    () => table.onConnectionRefused(id, nowMs),
    () => table.addEvidence(id, 'unlisted', nowMs, pick([true, false])),
    () => pick([table.forceLeave, table.expel]).call(table, id, nowMs),
    () => table.setOwnState(pick(['joining', 'active', 'left']), nowMs),
    () => table.tick(nowMs),
    () => table.updateMode(nowMs),
    () => table.unreachable(nowMs),
  ])()
}

/** Checks the invariants after each of many random inputs. Returns the standings that have occurred. */
function play(seed: number, inputs: number): Set<string> {
  const [table, random, seen] = [linkedTable(peersOf(7)), seededRandom(seed), new Set<string>()]
  for (let input = 0; input < inputs; input++) {
    const nowMs = NOW_MS + 40 * input
    applyAnyInput(table, random, nowMs)
    table.checkInvariants(nowMs)
    for (const { id } of table.records) seen.add(table.standing(id) ?? 'none')
  }
  return seen
}

test('standings, sets, votes and the ring agree after any inputs', async () => {
  const agree = fc.property(fc.nat(), (seed) => {
    expect(() => play(seed, 300)).not.toThrow()
  })
  await fc.assert(agree, { numRuns: 5 })
})

test('these inputs lead to every standing', () => {
  expect(play(1, 4_000)).toEqual(new Set(Object.keys(STANDINGS)))
})

test.each([
  ['ring', (table: Membership) => table.ring.setMember(n2, false, NOW_MS)],
  ['present votes', (table: Membership) => table.votes.set(n2, 'absent')],
])('the invariants notice a change of the %s that no standing demands', (name, change) => {
  const table = linkedTable([n2, n3])
  change(table)
  expect(() => table.checkInvariants(NOW_MS)).toThrow(
    `${name}: [n1,n3], but by standing [n1,n2,n3]`,
  )
})

test('a member that was cut off earlier stays ended while its link is open', () => {
  const table = linkedTable(peersOf(9))
  table.setOwnState('joining', NOW_MS)
  const id = 'cut off' as NodeId
  const vote = { part: 0.1, isOutvoted: false }
  const absence = { id, forMs: 5_000, deadForMs: 0, evidence: [], vote }
  table.mergeAbsence(memberRecord(id, 'dead'), absence, NOW_MS)
  table.onLinkUp(id, NOW_MS)
  table.addEvidence(id, 'closed', NOW_MS)
  expect(table.standing(id)).toBe('ended')
  expect(() => table.checkInvariants(NOW_MS)).not.toThrow()
})

test('a silent joiner gets a share as soon as the cluster is small', () => {
  const table = linkedTable(peersOf(7))
  const joiner = 'joiner' as NodeId
  table.onLinkUp(joiner, NOW_MS)
  for (const state of ['joining', 'dead'] as const)
    table.mergeRecord(memberRecord(joiner, state), NOW_MS)
  expect(table.standing(joiner)).toBe('silent joiner')
  table.onLinkDown(n2, NOW_MS)
  table.onConnectionRefused(n2, NOW_MS)
  expect([table.mode.isLarge, table.standing(joiner)]).toEqual([false, 'missing'])
})
