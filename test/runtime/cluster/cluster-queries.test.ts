import { expect, onTestFinished, test, vi } from 'vitest'
import type { Message } from '../../../cluster/message.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { decodeMessage } from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { Node } from '../../../src/core/node/node.ts'
import { ClusterQueries, defineQuery } from '../../../src/runtime/cluster/cluster-queries.ts'
import { isNumber, isText, withFields } from '../../../src/runtime/cluster/node-reports.ts'
import { memberRecord, n1, n2, n3, nodeOptions } from '../../support/core/nodes.ts'
import { QueryNetwork } from '../../support/in-process/query-network.ts'

const NOW_MS = 1_700_000_000_000

const LENGTH = defineQuery({
  subject: 'length',
  isQuestion: withFields<{ text: string }>({ text: isText }),
  isReport: withFields<{ length: number }>({ length: isNumber }),
})
const lengthOf = ({ text }: { text: string }) => ({ length: text.length })

/** Time passes only when the test says so. A question that waits for its timeout never ends. */
function stopTime(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
}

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
  stopTime()
  one.answer(LENGTH, lengthOf)
  two.answer(LENGTH, async (question) => lengthOf(question))
  three.answer({ ...LENGTH, subject: 'other' }, lengthOf)
  const asked = one.ask(LENGTH, { text: 'abc' })
  await vi.advanceTimersByTimeAsync(LENGTH.timeoutMs)
  expect(await asked).toEqual({
    reports: [
      { id: n1, node: 'n1', value: { length: 3 } },
      { id: n2, node: 'n2', value: { length: 3 } },
    ],
    missing: ['n3'],
  })
})

test('a question that is too long for a message is not sent', async () => {
  const [one, two] = clusterOf(n1, n2) as [ClusterQueries, ClusterQueries]
  for (const node of [one, two]) node.answer(LENGTH, lengthOf)
  const { reports, missing } = await one.ask(LENGTH, { text: 'ü'.repeat(31_000) })
  expect([reports.map(({ value }) => value.length), missing]).toEqual([[31_000], ['n2']])
})

test('a question for one node reaches no other', async () => {
  const nodes = clusterOf(n1, n2, n3)
  for (const node of nodes) node.answer(LENGTH, lengthOf)
  expect(await nodes[0]?.ask(LENGTH, { text: '' }, n3)).toEqual({
    reports: [{ id: n3, node: 'n3', value: { length: 0 } }],
    missing: [],
  })
})

test('a node with an invalid report is named as missing, without a wait for the timeout', async () => {
  stopTime()
  const network = new QueryNetwork()
  const queries = network.join('n1')
  queries.answer(LENGTH, () => ({ length: Number.NaN }))
  network.joinReporting('n2', 'length', { length: 'three' })
  network.joinReporting('n3', 'length', { length: 3, ofLaterRelease: true })
  const { reports, missing } = await queries.ask(LENGTH, { text: 'abc' })
  expect([reports.map(({ node }) => node), missing]).toEqual([['n3'], ['n2', 'n1']])
})

test.each([
  ['an unknown field', '{"text":"abc","ofLaterRelease":true}', 1],
  ['a field of the wrong type', '{"text":5}', 0],
  ['no object', 'null', 0],
  ['no JSON', '{', 0],
])('only valid questions reach the reporter: %s', (_, body, calls) => {
  const [one] = clusterOf(n1, n2) as [ClusterQueries]
  const reporter = vi.fn(lengthOf)
  one.answer(LENGTH, reporter)
  one.onMessage(n2, { type: 'question', id: 1, subject: 'length', body })
  expect(reporter).toHaveBeenCalledTimes(calls)
})
