import { expect, test } from 'vitest'
import { type Message, UNSOLICITED_ROUND } from '../../../cluster/message.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1 } from '../../support/core/nodes.ts'
import { ALIGNED, limitBy } from '../../support/core/policies.ts'
import { DEMO, settledCluster } from '../../support/core/virtual-cluster.ts'

const [NODES, LEAVERS, KEYS] = [24, 18, 6_000]
const LIMITS = [
  { rate: { count: 100, periodMs: 60_000 }, burst: 100 },
  limitBy(ALIGNED, 1_000, 86_400_000),
]

/** Each key has had one check. The leavers get SIGTERM one tick apart. Returns the messages of half a second. */
function scaleIn() {
  const rules = [
    { name: 'demo', limits: LIMITS, overshoot: { tokens: 1, isPerNode: true as const } },
  ]
  const cluster = settledCluster({
    nodes: NODES,
    rules: [...rules, { ...DEMO, name: 'fast' }],
    keysMax: 2 * KEYS,
  })
  cluster.advance(10_000)
  const { limiter, replica } = cluster.node(n1)
  const ownerOf = (hashHi: number) => replica.membership.placement.owner(hashHi) as NodeId
  for (let number = 0; number < KEYS; number++) {
    const key = `customer ${number}`
    cluster.check(ownerOf(limiter.rule('demo')?.hash(key).hi as number), { key })
  }
  cluster.advance(5_000)
  for (const id of cluster.ids)
    cluster.check(id, { rule: 'fast', key: cluster.keyOwnedBy(id, 'fast') })
  const sent: { to: NodeId; message: Message; hearsAll: boolean }[] = []
  cluster.onEffects = (from, messages) => {
    const { membership } = cluster.node(from).replica
    // The keys of a silent owner go to all replicas.
    const hearsAll = membership.placement.members.every(
      (id) => !membership.hasMissedHeartbeat(id, cluster.nowMs),
    )
    for (const one of messages) if (one.type === 'send') sent.push({ ...one, hearsAll })
  }
  for (const id of cluster.ids.slice(-LEAVERS)) {
    cluster.node(id).leave(cluster.nowMs)
    cluster.advance(TICK_MS)
  }
  cluster.advance(500 - LEAVERS * TICK_MS)
  return { sent, ownerOf }
}

const { sent, ownerOf } = scaleIn()
const syncs = sent.map(({ message }) => message).filter((one) => one.type === 'overshoot-sync')

test('a leave causes no message between all pairs of nodes', () => {
  expect(syncs.length).toBeGreaterThan(0)
  expect(syncs.length).toBeLessThan(3 * LEAVERS * NODES)
})

test('few histories of quiet keys are passed on', () => {
  expect(syncs.flatMap(({ histories = [] }) => histories).length).toBeLessThan(KEYS / 5)
})

test('until their turn, leavers send a key only to its new owner', () => {
  const firstKeys = sent.flatMap(({ to, message, hearsAll }) =>
    message.type === 'repair' && message.round === UNSOLICITED_ROUND && hearsAll
      ? message.counts.blocks.map(({ entries }) => ({ to, hashHi: entries[0] as number }))
      : [],
  )
  expect(firstKeys.length).toBeGreaterThan(LEAVERS)
  expect(firstKeys.filter(({ to, hashHi }) => ownerOf(hashHi) !== to).length).toBe(0)
})
