import { describe, expect, it } from 'vitest'
import { ROLL_CALL_INTERVAL_MS, ROLL_CALL_ROUNDS } from '../../../cluster/routing/roll-call.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import type { VirtualCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey, preferenceListOf } from '../owned-key.ts'

const NODES = 12
const BURST = 10
const RULES = [
  { name: 'demo', limits: [{ rate: { count: 1, periodMs: 3_600_000 }, burst: BURST }] },
]

/** A large cluster, and its nodes in the order of one key. */
function largeCluster() {
  const { cluster, key } = clusterWithKey({ nodes: NODES, rules: RULES })
  return { cluster, key, order: preferenceListOf(cluster, key) }
}

function split(cluster: VirtualCluster, side: readonly NodeId[]): void {
  for (const a of side)
    for (const b of cluster.ids) if (!side.includes(b)) cluster.network.cut(a, b)
}

function makeLate(cluster: VirtualCluster): void {
  for (const id of cluster.ids) cluster.node(id).replica.load.onStall(cluster.nowMs)
  cluster.advance(10)
}

/** Sends a whole burst to each of these nodes. Returns how many requests pass. */
function flood(cluster: VirtualCluster, ids: readonly NodeId[], key: string, timeoutMs = 500) {
  const answers = ids.flatMap((id) =>
    Array.from({ length: BURST }, () => cluster.ask(id, { key, timeoutMs })),
  )
  cluster.until(() => answers.every((answer) => answer() !== undefined), timeoutMs)
  return answers.filter((answer) => answer()?.allowed).length
}

/** Fills with the receivers of all questions of roll calls. */
function recordQuestions(cluster: VirtualCluster): NodeId[] {
  const asked: NodeId[] = []
  cluster.onEffects = (_, messages) => {
    for (const sent of messages)
      if (sent.type === 'send' && sent.message.type === 'key-request') asked.push(sent.to)
  }
  return asked
}

describe('a side without the first nodes of a key admits one burst', () => {
  it.each([
    [500, false],
    [500, true],
    [250, false],
    [250, true],
  ])('if clients wait %d ms (late nodes: %s)', (timeoutMs, areLate) => {
    const { cluster, key, order } = largeCluster()
    if (areLate) makeLate(cluster)
    split(cluster, order.slice(0, 6))
    expect(flood(cluster, order.slice(6), key, timeoutMs)).toBe(BURST)
  })

  it('if only its first node has not yet given up on the owner', () => {
    const { cluster, key, order } = largeCluster()
    const others = order.slice(4)
    split(cluster, order.slice(0, 3))
    for (const id of [...others, ...others, ...others]) cluster.ask(id, { key, cost: 0 })
    cluster.advance(460)
    const deciders = new Set<NodeId>()
    cluster.onEffects = (id, messages) => {
      if (messages.some(({ message }) => message.type === 'reply')) deciders.add(id)
    }
    expect(flood(cluster, others, key)).toBe(BURST)
    expect([...deciders]).toEqual([order[3]])
  })
})

describe('the roll', () => {
  it('is not called for a silent owner alone', () => {
    const { cluster, key, order } = largeCluster()
    const asked = recordQuestions(cluster)
    cluster.stop(n1)
    flood(cluster, order.slice(1), key)
    expect(asked).toEqual([])
  })

  it('ends after its first round if a late node waits for a late owner', () => {
    const { cluster, key, order } = largeCluster()
    const asked = recordQuestions(cluster)
    makeLate(cluster)
    cluster.stop(n1)
    flood(cluster, order.slice(-1), key)
    expect(asked).toEqual(order.slice(1, 1 + ROLL_CALL_ROUNDS[0]))
  })

  it('is not called by a late node whose peers have answered late', () => {
    const { cluster, key, order } = largeCluster()
    const last = order.slice(-1)
    cluster.stop(n1)
    cluster.check(last[0] as NodeId, { key, cost: 0 })
    cluster.resume(n1).catchUp()
    makeLate(cluster)
    const asked = recordQuestions(cluster)
    for (const id of order.slice(0, -1)) cluster.stop(id)
    flood(cluster, last, key)
    expect(asked).toEqual([])
  })

  it('reaches each peer once in an interval, however many checks wait', () => {
    const { cluster, key, order } = largeCluster()
    const last = order.at(-1) as NodeId
    const asked = recordQuestions(cluster)
    for (const id of order.slice(0, -1)) cluster.stop(id)
    for (let atMs = 0; atMs < ROLL_CALL_INTERVAL_MS; atMs += 10) {
      cluster.ask(last, { key })
      cluster.advance(10)
    }
    expect(asked.length).toBeGreaterThanOrEqual(NODES - 2)
    expect(new Set(asked).size).toBe(asked.length)
  })
})

it('an answer is not exact if the node that is taken for the owner decides as a fallback', () => {
  const { cluster, key } = clusterWithKey({ nodes: 4 })
  const [, next, , asked] = preferenceListOf(cluster, key) as [NodeId, NodeId, NodeId, NodeId]
  // Only the asked node has heard that the owner has left.
  const { membership } = cluster.node(asked).replica
  for (const id of [n2, n3, 'n4' as NodeId]) cluster.hangUp(n1, id)
  cluster.network.isolate(n1)
  cluster.advance(5)
  const owner = membership.record(n1)
  if (owner !== undefined) membership.mergeRecord({ ...owner, state: 'left' }, cluster.nowMs)
  const answer = cluster.check(asked, { key })
  expect(answer).toMatchObject({ owner: next, decidedBy: 'replica', consistency: 'degraded' })
})
