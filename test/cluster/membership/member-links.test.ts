import { expect, test, vi } from 'vitest'
import { maintainLinks } from '../../../cluster/membership/member-links.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { Network } from '../../../sim/engine/network/network.ts'
import { memberRecord, n1, n2 } from '../../support/core/nodes.ts'
import { NOW_MS, tableOf } from './member-table.ts'

/** n1 knows this many active members, and learns that n2 joins. */
function hearingOfJoiner(members: number) {
  const table = tableOf(...Array.from({ length: members }, (_, at) => memberRecord(`old-${at}`)))
  const network = new Network({ random: seededRandom(1), delay: { minMs: 1, maxMs: 1 } })
  const transport = network.startEndpoint(n1)
  const addPeer = vi.spyOn(transport, 'addPeer')
  const dialled = () => {
    for (const event of table.takeEvents()) maintainLinks(transport, table, event)
    return addPeer.mock.calls.map(([id]) => id)
  }
  table.merge(memberRecord('n2', 'joining'), NOW_MS)
  return { table, transport, dialled }
}

test('a member of a small cluster dials a joiner', () => {
  expect(hearingOfJoiner(2).dialled()).toEqual([n2])
})

test('a member of a large cluster dials a joiner only when it has become active', () => {
  const { table, dialled } = hearingOfJoiner(12)
  expect(dialled()).toEqual([])
  table.merge(memberRecord('n2', 'active'), NOW_MS)
  expect(dialled()).toEqual([n2])
})

test('a member of a large cluster keeps the link that a joiner has opened', () => {
  const { table, transport, dialled } = hearingOfJoiner(12)
  expect(dialled()).toEqual([])
  table.onLinkUp(n2, NOW_MS)
  maintainLinks(transport, table, { type: 'link', peer: n2, up: true })
  expect(dialled()).toEqual([n2])
})
