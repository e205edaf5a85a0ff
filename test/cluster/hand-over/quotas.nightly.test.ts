import { expect, test } from 'vitest'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { DEMO, settledCluster } from '../../support/core/virtual-cluster.ts'

const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: 100 }],
}
const SETTINGS = { rules: 'equal', gossipIntervalMs: 500, fanout: 3, capacity: 1 }

const names = (count: number, prefix: string) =>
  Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`)

/** Each customer has used a part of a monthly quota. Visitors have just used a fast limit. */
function fleet(nodes: number, customers = 1_000, visitors = 0) {
  const cluster = settledCluster({
    nodes,
    rules: [DEMO, PLAN],
    keysMax: Math.max(customers, visitors) + 1_000,
    descriptions: Object.fromEntries(names(nodes, 'n').map((id) => [id, SETTINGS])),
  })
  const use = (rule: string, keys: readonly string[]) => {
    const { limiter, replica } = cluster.node(n1)
    for (const key of keys) {
      const owner = replica.membership.placement.owner(limiter.rule(rule)?.hash(key).hi as number)
      cluster.check(owner as NodeId, { rule, key, cost: 60 })
    }
  }
  const keys = names(customers, 'customer ')
  cluster.advance(1_000)
  use('plan', keys)
  use('demo', names(visitors, 'visitor '))
  cluster.advance(1_200)

  const leave = (id: NodeId) => cluster.node(id).leave(cluster.nowMs)
  /** One pod after the other gets SIGTERM, and SIGKILL after `graceMs`. */
  const scaleIn = (to: number, everyMs: number, graceMs: number, onSigterm = leave) => {
    const pods = cluster.ids.slice(to)
    for (let ms = 0; ms <= pods.length * everyMs + graceMs; ms += TICK_MS) {
      for (const [at, id] of pods.entries()) {
        if (ms === at * everyMs) onSigterm(id)
        if (ms === at * everyMs + graceMs) cluster.kill(id)
      }
      cluster.advance(TICK_MS)
    }
  }
  const forgotten = () => {
    cluster.advance(3_000)
    const answers = keys.map((key) => cluster.ask(n1, { rule: 'plan', key, cost: 0 }))
    cluster.advance(100)
    return answers.filter((answer) => answer()?.remaining !== 40).length
  }
  return { cluster, scaleIn, forgotten }
}

test('a leaver that has lost all links but one waits until that peer has each quota', () => {
  const { cluster } = fleet(10)
  const held = (id: NodeId) => cluster.counts(id, names(1_000, 'customer '), 'plan')
  for (const id of cluster.ids.slice(2)) {
    cluster.network.isolate(id)
    cluster.hangUp(n2, id)
  }
  cluster.node(n2).leave(cluster.nowMs)
  cluster.until(() => cluster.node(n2).replica.handOver.isComplete, 10_000)
  const received = new Set(held(n1))
  expect(held(n2).length).toBeGreaterThan(100)
  expect(held(n2).filter((count) => !received.has(count)).length).toBe(0)
})

// Kubernetes leaves a sidecar 2 s. Half a second here leaves the rest for a busy machine.
test.each([
  { from: 16, to: 4, everyMs: 0, graceMs: 2_000 },
  { from: 24, to: 3, everyMs: 0, graceMs: 500 },
  { from: 24, to: 1, everyMs: 40, graceMs: 500 },
  { from: 16, to: 2, everyMs: 100, graceMs: 500 },
  { from: 9, to: 1, everyMs: 0, graceMs: 500 },
])(
  'no quota is forgotten if $from pods become $to, $everyMs ms apart, with $graceMs ms for each',
  ({ from, to, everyMs, graceMs }) => {
    const { cluster, scaleIn, forgotten } = fleet(from)
    scaleIn(to, everyMs, graceMs)
    expect(forgotten()).toBe(0)
    if (everyMs === 0) expect(cluster.node(n1).replica.lostCopies.members).toEqual([])
  },
)

test('many quotas do not wait for a turn either, but many counts of fast limits do', () => {
  const { cluster, scaleIn, forgotten } = fleet(10, 16_000, 20_000)
  scaleIn(2, 60, 500)
  expect(forgotten()).toBe(0)
  expect(cluster.events(n1).map(({ type }) => type)).toContain('hand_over_aborted')
})

test('pods that leave together end one after the other, even if they have few counts', () => {
  const { cluster } = fleet(16, 200, 200)
  const leavers = cluster.ids.slice(4).map((id) => cluster.node(id))
  const ended = () => leavers.filter(({ replica }) => replica.handOver.isComplete).length
  for (const node of leavers) node.leave(cluster.nowMs)
  cluster.until(() => ended() > 0, 5_000)
  cluster.advance(500)
  expect(ended()).toBeLessThanOrEqual(3)
  cluster.advance(3_000)
  expect(ended()).toBe(12)
})

test('30 pods that leave together take turns without fast limits, and their quotas do not wait', () => {
  const { cluster, forgotten } = fleet(36, 300)
  const leavers = cluster.ids.slice(6)
  for (const id of leavers) cluster.node(id).leave(cluster.nowMs)
  cluster.advance(1_000)
  expect(leavers.filter((id) => cluster.node(id).replica.handOver.isComplete)).toEqual([])
  for (const id of leavers) cluster.kill(id)
  expect(forgotten()).toBe(0)
})

test.each([0, 100, 300])(
  'no quota is forgotten if pods are killed while they drain, %i ms apart',
  (everyMs) => {
    const { cluster, scaleIn, forgotten } = fleet(12)
    scaleIn(2, everyMs, 500, (id) => cluster.node(id).replica.peerMetadata.setDraining())
    expect(forgotten()).toBe(0)
  },
)
