import { pino } from 'pino'
import { expect, test } from 'vitest'
import type { MemberRecord } from '../../../cluster/message.ts'
import { JoinProblems } from '../../../src/runtime/cluster/join-problems.ts'

test('a node reports that it is alone as soon as it is ready, not a tick later', () => {
  const problems = new JoinProblems(pino({ level: 'silent' }), ['mdns'])
  const self = { state: 'joining' } as MemberRecord
  const membership = { self, records: [self], linkedPeers: () => [] }
  problems.tick(membership, 0)
  expect(problems.current).toEqual([])

  membership.self = { ...self, state: 'active' }

  expect(problems.current).toEqual([
    { address: 'mdns', detail: 'no other node has answered at mdns' },
  ])
})

test('a name that has led to the node itself is no longer reported as unknown', () => {
  const problems = new JoinProblems(pino({ level: 'silent' }), ['weir-peers:4001'])
  const error = Object.assign(new Error('not found'), { hostname: 'weir-peers' })
  const address = '/dns/weir-peers/tcp/4001'
  problems.onFault({ type: 'dial-failed', address, reason: 'ENOTFOUND', error })
  const other = '/ip4/192.0.2.2/tcp/4001'
  problems.onFault({ type: 'dial-failed', address: other, reason: 'EHOSTUNREACH', error: Error() })
  expect(problems.unresolved).toContain(address)

  problems.onFault({ type: 'self-dialled', address: '/ip4/192.0.2.1/tcp/4001' })

  expect(problems.unresolved).toBeUndefined()
  expect(problems.current.map((problem) => problem.address)).toEqual([other])
})
