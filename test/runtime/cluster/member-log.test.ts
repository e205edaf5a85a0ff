import { pino } from 'pino'
import { expect, test } from 'vitest'
import { Membership } from '../../../cluster/membership/membership.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { MemberLog } from '../../../src/runtime/cluster/member-log.ts'
import { memberRecord, n1, n2 } from '../../support/core/nodes.ts'

const NOW_MS = 1_000_000

/** What a node logs within ten seconds when one of so many members dies. */
function linesOfDeath(members: number, level: string): { event: string }[] {
  const membership = new Membership(memberRecord(n1), 500, NOW_MS)
  for (let number = 2; number <= members; number++)
    membership.merge(memberRecord(`n${number}` as NodeId), NOW_MS)
  const lines: { event: string }[] = []
  const log = pino({ level }, { write: (line) => lines.push(JSON.parse(line)) })
  const memberLog = new MemberLog(log, membership)
  memberLog.record({ type: 'link', peer: n2, up: false })
  for (const state of ['suspect', 'dead'] as const)
    memberLog.record({ type: 'member', id: n2, name: 'pod-2', state })
  for (let ms = 0; ms <= 10_000; ms += 500) memberLog.tick(NOW_MS + ms)
  return lines
}

test.each([
  [32, 'info', ['link_down', 'member', 'member']],
  [33, 'info', ['members_changed']],
  [33, 'debug', ['link_down', 'member', 'member', 'members_changed']],
])('with %i members and the level %s, a node logs %j', (members, level, events) => {
  expect(linesOfDeath(members, level).map(({ event }) => event)).toEqual(events)
})

test('a summary names each member with its last state', () => {
  expect(linesOfDeath(100, 'info')).toEqual([
    expect.objectContaining({ states: { dead: ['pod-2'] }, linksUp: 0, linksDown: 1 }),
  ])
})
