import { pino } from 'pino'
import { expect, test } from 'vitest'
import type { MemberState } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { JoinProblems } from '../../../src/runtime/cluster/join-problems.ts'
import { createFaultLog } from '../../../src/runtime/cluster/transport-fault-log.ts'
import { memberRecord, n2 } from '../../support/core/nodes.ts'

const error = new Error('failed')

test('another secret is named as the probable cause of a failed handshake', () => {
  const { lines, log } = recordedLog()
  const report = createFaultLog(log)
  const address = '/ip4/127.0.0.1/tcp/4001'
  for (let dial = 0; dial < 2; dial++) {
    report({ type: 'dial-failed', address, reason: 'EncryptionFailedError', error })
  }
  expect(lines).toEqual([expect.objectContaining({ event: 'handshake_failed', peer: address })])
})

test('a warning appears at the second fault of a peer, and only then', () => {
  const { lines, log } = recordedLog()
  const report = createFaultLog(log)
  const fault = { type: 'link-failed', reason: 'UnsupportedProtocolError', error } as const
  for (const peer of ['n1', 'n2', 'n1', 'n1']) {
    report({ ...fault, peer: peer as never })
  }
  report({ ...fault, peer: 'n3' as never, reason: 'ECONNRESET' })
  expect(lines).toEqual([expect.objectContaining({ event: 'no_common_version', peer: 'n1' })])
})

const refused = {
  type: 'dial-failed',
  address: '/ip4/10.0.0.2/tcp/4001',
  reason: 'ECONNREFUSED',
  error,
} as const

const SEED = '/ip4/10.0.0.2/tcp/4001'
const refusal = { address: SEED, detail: `${SEED} cannot be reached (ECONNREFUSED)` }

/** What node n1 knows: n2 in this state, if any, and the members to which it has a link. */
function membership(stateOfOther?: MemberState, linked: readonly NodeId[] = []) {
  const self = memberRecord('n1')
  const records = stateOfOther === undefined ? [self] : [self, memberRecord('n2', stateOfOther)]
  return { self, records, linkedPeers: () => linked }
}

const ALONE = membership()

test('a node that has found no other one repeats the reasons every minute', () => {
  const { lines, log } = recordedLog()
  const problems = new JoinProblems(log, ['10.0.0.2:4001'])
  for (let second = 0; second < 150; second += 1) {
    problems.onFault(refused)
    problems.tick(ALONE, second * 1_000)
  }
  const report = expect.objectContaining({ event: 'joined_alone', problems: [refusal.detail] })
  expect(lines).toEqual([report, report])
})

test('a node whose seeds are silent is alone for this reason', () => {
  const { lines, log } = recordedLog()
  const problems = new JoinProblems(log, ['mdns', 'weir:4001'])
  for (const minute of [0, 1]) problems.tick(ALONE, minute * 60_000)
  const detail = 'no other node has answered at mdns, weir:4001'
  expect(problems.current).toEqual([{ address: 'mdns, weir:4001', detail }])
  expect(lines).toEqual([expect.objectContaining({ event: 'joined_alone', problems: [detail] })])
})

test('silence is no reason while a node still waits for its first answer', () => {
  for (const seeds of [['weir:4001'], []]) {
    const problems = new JoinProblems(recordedLog().log, seeds, true)
    expect(problems.current).toEqual([])
    problems.tick({ ...ALONE, self: { ...ALONE.self, state: 'joining' } }, 0)
    expect(problems.current).toEqual([])
    problems.tick(ALONE, 3_000)
    expect(problems.current).toHaveLength(1)
  }
})

test('a node with a secret and without seeds is alone until another one finds it', () => {
  const problems = new JoinProblems(recordedLog().log, [], true)
  problems.tick(ALONE, 0)
  const detail = expect.stringContaining('it has no seeds')
  expect(problems.current).toEqual([{ address: 'seeds', detail }])
  problems.tick(membership('active', [n2]), 1_000)
  expect(problems.current).toEqual([])
})

test('a node reports no reasons while it knows another one, has no seeds or is its only seed', () => {
  const { lines, log } = recordedLog()
  const [joined, single, only] = [
    new JoinProblems(log, ['10.0.0.2:4001']),
    new JoinProblems(log),
    new JoinProblems(log, ['weir:4001']),
  ]
  joined.onFault(refused)
  only.onFault({ type: 'self-dialled', address: refused.address })
  for (const minute of [0, 1, 2, 3]) {
    joined.tick(membership('active', [n2]), minute * 60_000)
    for (const problems of [single, only]) problems.tick(ALONE, minute * 60_000)
  }
  joined.tick(membership('dead'), 300_000)
  expect([lines, joined.current, single.current, only.current]).toEqual([[], [], [], []])
})

test('a node that has lost and forgotten all others is alone again', () => {
  const { lines, log } = recordedLog()
  const problems = new JoinProblems(log, ['10.0.0.2:4001'])
  problems.tick(membership('active', [n2]), 0)
  for (const members of [ALONE, membership('left')]) {
    problems.tick(members, 60_000)
    problems.onFault(refused)
    expect(problems.current).toEqual([refusal])
  }
  problems.tick(ALONE, 120_000)
  expect(problems.hasFoundMember).toBe(true)
  expect(lines).toHaveLength(1)
})

test('a reason that is no longer observed is forgotten', () => {
  const problems = new JoinProblems(recordedLog().log, ['weir:4001'])
  problems.onFault({ type: 'self-dialled', address: '/ip4/10.0.0.1/tcp/4001' })
  problems.tick(ALONE, 0)
  problems.onFault(refused)
  expect(problems.current).toEqual([refusal])
  for (const minute of [1, 2, 3]) problems.tick(ALONE, minute * 60_000)
  expect(problems.current).toEqual([])
})

test('a known cause is not replaced by a later timeout', () => {
  const problems = new JoinProblems(recordedLog().log)
  for (const reason of ['TimeoutError', 'EncryptionFailedError', 'TimeoutError']) {
    problems.onFault({ ...refused, reason })
  }
  expect(problems.current).toEqual([
    { address: refused.address, detail: expect.stringContaining('it has another secret') },
  ])
})

function recordedLog() {
  const lines: object[] = []
  const log = pino({ base: null }, { write: (line: string) => lines.push(JSON.parse(line)) })
  return { lines, log }
}
