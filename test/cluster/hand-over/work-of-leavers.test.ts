import { expect, test } from 'vitest'
import type { Message } from '../../../cluster/message.ts'
import { FANOUT, TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const QUOTA = { name: 'demo', limits: [{ rate: { count: 10, periodMs: 86_400_000 }, burst: 10 }] }
const OVERSHOOT = {
  name: 'demo',
  limits: [{ rate: { count: 10, periodMs: 600_000 }, burst: 10 }],
  overshoot: { tokens: 1, isPerNode: true as const },
}

/** Returns a list that gets each message of this node from now on. */
function watch(cluster: ReturnType<typeof settledCluster>, sender: NodeId) {
  const sent: { readonly to: NodeId; readonly message: Message }[] = []
  cluster.onEffects = (from, messages) => {
    if (from === sender) sent.push(...messages.filter((one) => one.type === 'send'))
  }
  return sent
}

test('a leaver sends a peer a hundred keys in one frame for each pass', () => {
  const cluster = settledCluster({ nodes: 12, rules: [QUOTA], keysMax: 2_000 })
  const { limiter, replica } = cluster.node(n2)
  for (let number = 0, keys = 0; keys < 1_000; number++) {
    const key = `customer ${number}`
    const hashHi = limiter.rule('demo')?.hash(key).hi as number
    if (replica.membership.placement.owner(hashHi) !== n2) continue
    cluster.check(n2, { key })
    keys += 1
  }
  const sent = watch(cluster, n2)
  cluster.node(n2).leave(cluster.nowMs)
  cluster.advance(1_000)
  const pushes = sent.filter(({ to, message }) => to === n1 && message.type === 'repair')
  expect(pushes).toHaveLength(2)
})

test('a node that has paused compares its counts with no peer that leaves', () => {
  const cluster = settledCluster({ nodes: 12, rules: [QUOTA] })
  cluster.advance(6_000)
  const [staying, leaving] = [cluster.ids.slice(1, -2), cluster.ids.slice(-2)]
  for (const id of leaving) cluster.node(id).leave(cluster.nowMs)
  cluster.advance(TICK_MS)
  cluster.stop(n1)
  cluster.advance(4_000)
  const sent = watch(cluster, n1)
  cluster.resume(n1).catchUp()
  cluster.advance(1_000)
  const compared = sent.flatMap(({ to, message }) => (message.type === 'digest' ? to : []))
  expect(new Set(compared)).toEqual(new Set(staying))
})

test('a leaver sends the last counts, the levels and its leave in one frame', () => {
  const cluster = settledCluster({ nodes: 12, rules: [QUOTA] })
  const key = cluster.keyOwnedBy(n2)
  cluster.check(n2, { key, cost: 4 })
  const sent = watch(cluster, n2)
  cluster.node(n2).leave(cluster.nowMs)
  cluster.advance(TICK_MS)
  const transfers = sent.flatMap(({ message }) =>
    message.type === 'ownership-transfer' && message.levels.length > 0 ? message : [],
  )
  expect(transfers).toMatchObject([{ counts: { blocks: [{}] }, members: [{ state: 'left' }] }])
  expect(cluster.check(n1, { key })).toMatchObject({ remaining: 5 })
})

test('many counts and many levels do not share a frame', () => {
  const cluster = settledCluster({ nodes: 2, rules: [QUOTA], keysMax: 2_000 })
  for (let number = 0; number < 1_000; number++) cluster.check(n2, { key: `customer ${number}` })
  const sent = watch(cluster, n2)
  cluster.node(n2).leave(cluster.nowMs)
  cluster.advance(TICK_MS)
  const blocksBesideLevels = sent.flatMap(({ message }) =>
    message.type === 'ownership-transfer' && message.levels.length > 0
      ? message.counts.blocks.length
      : [],
  )
  expect(new Set(blocksBesideLevels)).toEqual(new Set([0]))
})

test('a leaver asks fewer peers for a heartbeat than a member sends one to', () => {
  const cluster = settledCluster({ nodes: 12, rules: [QUOTA] })
  cluster.advance(6_000)
  cluster.node(n2).leave(cluster.nowMs)
  const sent = watch(cluster, n2)
  cluster.advance(10 * cluster.node(n2).replica.membership.gossipIntervalMs)
  const asked = sent.filter(({ message }) => message.type === 'heartbeat')
  expect(asked.length).toBeGreaterThanOrEqual(10)
  expect(asked.length).toBeLessThan(10 * FANOUT)
})

test('a leaver without open reports gets no stage, list or rumour, even from a later leaver', () => {
  const cluster = settledCluster({ nodes: 12, rules: [OVERSHOOT] })
  cluster.advance(6_000)
  const senders: NodeId[] = []
  cluster.onEffects = (from, messages) => {
    for (const one of messages)
      if (one.type === 'send' && one.to === n2 && one.message.type === 'overshoot-sync')
        senders.push(from)
  }
  cluster.node(n2).leave(cluster.nowMs)
  cluster.advance(TICK_MS)
  cluster.check(n1, { key: cluster.keyOwnedBy(n1), cost: 10 })
  cluster.advance(1_000)
  cluster.node(n3).leave(cluster.nowMs)
  cluster.advance(5_000)
  expect(senders).toEqual([])
})

test.each([0, TICK_MS, 300])(
  'what a leaver has admitted at once counts once if its owner leaves %i ms later',
  (laterMs) => {
    const cluster = settledCluster({ nodes: 12, rules: [OVERSHOOT] })
    cluster.advance(6_000)
    const key = cluster.keyOwnedBy(n3)
    expect(cluster.check(n2, { key })).toMatchObject({ decidedBy: 'at_once' })
    cluster.node(n2).leave(cluster.nowMs)
    cluster.advance(laterMs)
    cluster.node(n3).leave(cluster.nowMs)
    cluster.advance(1_000)
    for (const id of [n2, n3]) cluster.node(id).shutdown.begin(cluster.nowMs)
    cluster.until(() => [n2, n3].every((id) => cluster.node(id).shutdown.isHandedOver), 1_000)
    expect(cluster.check(n1, { key, cost: 0 })).toMatchObject({ remaining: 9 })
  },
)
