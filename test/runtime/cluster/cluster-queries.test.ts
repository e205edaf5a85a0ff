import { expect, test } from 'vitest'
import type { Message } from '../../../cluster/message.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { decodeMessage } from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { Node } from '../../../src/core/node/node.ts'
import { ClusterQueries } from '../../../src/runtime/cluster/cluster-queries.ts'
import { memberRecord, n1, n2, n3, nodeOptions } from '../../support/nodes.ts'

const NOW_MS = 1_700_000_000_000
const TIMEOUT_MS = 20

/** Linked nodes whose messages arrive at once. */
function clusterOf(...ids: readonly NodeId[]): readonly ClusterQueries[] {
  const members = ids.map((id) => memberRecord(id))
  const queries = new Map<NodeId, ClusterQueries>()
  for (const self of members) {
    const node = new Node(nodeOptions([], { self }), seededRandom(1), NOW_MS)
    for (const peer of ids) {
      if (peer === self.id) continue
      node.receive(peer, { type: 'link-up', protocolVersion: PROTOCOL_VERSION }, NOW_MS)
      const sync: Message = { type: 'membership-sync', view: 1, members }
      node.receive(peer, sync, NOW_MS)
    }
    const send = (to: NodeId, frame: Uint8Array) => {
      const decoded = decodeMessage(frame, self.id)
      const message = decoded.type === 'message' ? decoded.message : undefined
      if (message?.type !== 'question' && message?.type !== 'report') throw new Error('unexpected')
      queueMicrotask(() => queries.get(to)?.onMessage(self.id, message))
      return true
    }
    queries.set(self.id, new ClusterQueries(node.replica, { send }))
  }
  return [...queries.values()]
}

test('a question is answered by all nodes, and those that do not answer are named', async () => {
  const [one, two, three] = clusterOf(n1, n2, n3) as [
    ClusterQueries,
    ClusterQueries,
    ClusterQueries,
  ]
  one.report('sum', (question) => ({ asked: question, by: 'n1' }))
  two.report('sum', (question) => ({ asked: question, by: 'n2' }))
  three.report('other', () => 1)
  expect(await one.ask('sum', { of: 5 }, TIMEOUT_MS)).toEqual({
    reports: [
      { id: n1, node: 'n1', value: { asked: { of: 5 }, by: 'n1' } },
      { id: n2, node: 'n2', value: { asked: { of: 5 }, by: 'n2' } },
    ],
    missing: ['n3'],
  })
})

test('a question that is too long for a message is not sent', async () => {
  const [one, two] = clusterOf(n1, n2) as [ClusterQueries, ClusterQueries]
  for (const node of [one, two]) node.report('length', (text) => `${text}`.length)
  const { reports, missing } = await one.ask('length', 'ü'.repeat(31_000))
  expect([reports.map(({ value }) => value), missing]).toEqual([[31_000], ['n2']])
})
