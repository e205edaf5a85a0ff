import { expect, test } from 'vitest'
import type { Message } from '../../../cluster/message.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const QUOTA = { name: 'demo', limits: [{ rate: { count: 10, periodMs: 86_400_000 }, burst: 10 }] }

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
