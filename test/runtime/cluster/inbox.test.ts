import fc from 'fast-check'
import { expect, test } from 'vitest'
import { pushedCounts } from '../../../cluster/anti-entropy/push.ts'
import type { Message } from '../../../cluster/message.ts'
import { encodeMessage, peekKind } from '../../../cluster/wire/message-codec.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { INBOX_BYTES_MAX, Inbox } from '../../../src/runtime/cluster/inbox.ts'
import { anyMessage } from '../../support/core/messages.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'

const REPAIR = encodeMessage(pushedCounts(NO_COUNTS))
const REPLY = encodeMessage({ type: 'reply', view: 1, decisions: [], counts: NO_COUNTS })
const SETTINGS = encodeMessage({ type: 'settings', rules: 'a', gossipIntervalMs: 500, fanout: 3 })

/** Each frame takes 3 ms. */
function slowNode() {
  const steps: (() => void)[] = []
  const node = {
    nowMs: 0,
    isAccepting: false,
    delivered: [] as string[],
    schedule: (_job: string, step: () => void) => steps.splice(0, 1, step),
    endTurn: () => steps.pop()?.(),
  }
  const deliver = (from: NodeId, frame: Uint8Array) => {
    node.nowMs += 3
    node.delivered.push(`${from} ${peekKind(frame)}`)
  }
  return Object.assign(node, { inbox: new Inbox(deliver, node, () => node.nowMs) })
}

test('bulk frames arrive in short steps, and their senders take turns', () => {
  const { inbox, delivered, endTurn } = slowNode()
  for (const peer of [n1, n1, n1, n2]) inbox.add(peer, REPAIR)
  expect(delivered).toEqual([])
  endTurn()
  expect(delivered).toEqual(['n1 repair', 'n2 repair'])
  endTurn()
  expect(delivered).toHaveLength(4)
})

test('a reply overtakes the frames of other peers, but not those of its own', () => {
  const { inbox, delivered } = slowNode()
  for (const peer of [n1, n2]) inbox.add(peer, REPAIR)
  for (const peer of [n2, n3]) inbox.add(peer, REPLY)
  expect(delivered).toEqual(['n2 repair', 'n2 reply', 'n3 reply'])
})

test('while clients connect, only the frames of checks do not wait', () => {
  const node = slowNode()
  node.isAccepting = true
  node.inbox.add(n1, REPAIR)
  node.inbox.add(n2, SETTINGS)
  node.inbox.add(n3, REPLY)
  node.endTurn()
  expect(node.delivered).toEqual(['n3 reply', 'n2 settings', 'n1 repair'])
})

test('steps grow with the backlog', () => {
  const node = slowNode()
  for (let count = 0; count < 20; count++) node.inbox.add(n1, Buffer.concat([REPAIR], 64 * 1024))
  node.endTurn()
  expect(node.delivered).toHaveLength(10)
})

test('a full inbox delivers at once', () => {
  const { inbox, delivered } = slowNode()
  const large = Buffer.concat([REPAIR], INBOX_BYTES_MAX / 64)
  for (let count = 0; count < 70; count++) inbox.add(n1, large)
  expect(delivered).toHaveLength(6)
})

test('the frames of a blocked peer are dropped', () => {
  const { inbox, delivered } = slowNode()
  for (const peer of [n1, n2, n1]) inbox.add(peer, REPAIR)
  inbox.discard(n1)
  inbox.flushAll()
  expect(delivered).toEqual(['n2 repair'])
})

test('each frame arrives once, in the order of its peer', () => {
  const arrival = fc.record({
    peer: fc.constantFrom(n1, n2, n3),
    frame: fc.constantFrom(REPAIR, REPLY, SETTINGS),
    isAccepting: fc.boolean(),
    next: fc.constantFrom('frame', 'frame', 'frame', 'turn', 'flush'),
  })
  fc.assert(
    fc.property(fc.array(arrival, { size: 'medium' }), (arrivals) => {
      const node = slowNode()
      for (const { peer, frame, isAccepting, next } of arrivals) {
        node.isAccepting = isAccepting
        node.inbox.add(peer, frame)
        if (next === 'turn') node.endTurn()
        if (next === 'flush') node.inbox.flush(peer)
      }
      for (const _ of arrivals) node.endTurn()
      const byPeer = (lines: string[]) =>
        [n1, n2, n3].map((peer) => lines.filter((line) => line.startsWith(peer)))
      const sent = arrivals.map(({ peer, frame }) => `${peer} ${peekKind(frame)}`)
      expect(byPeer(node.delivered)).toEqual(byPeer(sent))
    }),
  )
})

test('the first bytes of a frame show its kind', () => {
  const carriers: Partial<Record<Message['type'], string>> = {
    'hand-over-sent': 'digest',
    'hand-over-confirmed': 'repair',
    'key-request': 'key-fetch',
    'key-sent': 'key-fetch',
  }
  fc.assert(
    fc.property(anyMessage, (message) => {
      expect(peekKind(encodeMessage(message))).toBe(carriers[message.type] ?? message.type)
    }),
  )
})
