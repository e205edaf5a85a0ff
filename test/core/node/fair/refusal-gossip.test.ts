import { expect, test } from 'vitest'
import type { GossipMessage } from '../../../../cluster/message.ts'
import { NO_COUNTS } from '../../../../crdt/counts.ts'
import { RefusalGossip } from '../../../../src/core/node/fair/refusal-gossip.ts'
import { n2, n3 } from '../../../support/core/nodes.ts'

const DAY_MS = 86_400_000
const GOSSIP: GossipMessage = {
  type: 'gossip',
  incarnation: 1,
  sentMs: 0,
  view: 1,
  sequence: 0,
  members: [],
  counts: NO_COUNTS,
}

test('all peers get one message, whose refusal does not outlast a reset by long', () => {
  const refusals = new RefusalGossip()
  refusals.add(7, 1, DAY_MS)
  const [first, second] = refusals.addTo(
    [n2, n3].map((to) => ({ type: 'send', to, message: GOSSIP })),
    0,
  )
  expect(first?.message).toMatchObject({ refusedKeys: [{ id: 7, forMs: 30_000 }] })
  expect(second?.message).toBe(first?.message)
})
