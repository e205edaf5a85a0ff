import { describe, expect, test, vi } from 'vitest'
import type { TraceContext } from '../../../cluster/message.ts'
import { Turn } from '../../../src/runtime/ordering/turn.ts'
import { type ClusterNode, MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { PROTOCOLS, protocolClients } from '../../support/in-process/protocol-clients.ts'

// A client changes a key, and checks it at the same node without waiting for the first answer.

const GOSSIP_MS = 600
const rule = 'api'
const limits = [{ rate: '100/d' }]
const RULE = { name: rule, match: { descriptor: { user: '*' } }, key: '{descriptor.user}' }
const plain = (more: object = { limits_from_request: true }) => ({
  rules: [{ ...RULE, limits, ...more }],
})
const TIERED = {
  tiers: { free: { limits }, pro: { limits: [{ rate: '500/d' }] } },
  rules: [{ ...RULE, tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }],
}

/** What a key has left after it has used 50 tokens, got this change, and taken one more. */
const REMAINING = { refund: 59, penalise: 39, reset: 99 }
type Change = keyof typeof REMAINING
const CHANGES = Object.keys(REMAINING) as Change[]

/** One used key for each change and protocol. */
async function useKeys(cluster: MemoryCluster, isWanted = (_key: string) => true) {
  const cases = []
  let number = 0
  for (const change of CHANGES) {
    for (const protocol of PROTOCOLS) {
      while (!isWanted(`key-${number}`)) number += 1
      const key = `key-${number++}`
      await cluster.check({ rule, key, cost: 50 })
      cases.push({ change, protocol, key })
    }
  }
  await cluster.pause(GOSSIP_MS)
  return cases
}

/** Sends the changes, and after `meanwhile` the checks. Lists the checks that miss their change. */
async function findOvertaking(
  cluster: MemoryCluster,
  node: ClusterNode,
  cases: Awaited<ReturnType<typeof useKeys>>,
  meanwhile?: () => unknown,
): Promise<string[]> {
  const clients = await protocolClients(node)
  for (const { change, key } of cases) void node.checks.adjust(change, { rule, key, cost: 10 })
  if (meanwhile) await meanwhile()
  const arrived = vi.spyOn(node.driver, 'check')
  const answers = Promise.all(cases.map(({ protocol, key }) => clients[protocol](key)))
  // The requests pass through their servers while the clock stands still.
  for (let turn = 0; turn < 20; turn++) await cluster.pause(0)
  expect(arrived.mock.calls.length).toBeGreaterThanOrEqual(cases.length)
  const remaining = await cluster.until(answers)
  await cluster.pause(GOSSIP_MS)
  expect(node.driver.core.replica.keyQueues.size).toBe(0)
  return cases.flatMap(({ change, protocol }, at) =>
    remaining[at] === REMAINING[change] ? [] : `${change}, ${protocol}: ${remaining[at]}`,
  )
}

describe('no check of any protocol overtakes a change of its key', () => {
  test.each([1, 3])('with %i healthy nodes', async (count) => {
    const cluster = await MemoryCluster.start(count, plain())
    expect(await findOvertaking(cluster, cluster.node(), await useKeys(cluster))).toEqual([])
  })

  test.each(['is being', 'has been'])('if its use %s carried to another counter', async (when) => {
    const cluster = await MemoryCluster.start(3, TIERED)
    const cases = await useKeys(cluster)
    await cluster.reload(plain())
    await cluster.pause(10)
    if (when === 'has been')
      for (const { key } of cases) await cluster.check({ rule, key, cost: 0 })
    expect(await findOvertaking(cluster, cluster.node(), cases)).toEqual([])
  })

  test('if a joiner learns of the owner between the two', async () => {
    const cluster = await MemoryCluster.start(3, plain())
    const cases = await useKeys(cluster)
    await cluster.add()
    const joiner = cluster.node(3)
    const learnRing = async () => {
      while (joiner.driver.core.replica.membership.placement.members.length < 3)
        await cluster.pause(1)
    }
    expect(await findOvertaking(cluster, joiner, cases, learnRing)).toEqual([])
  })

  test.each([0, 1, 2])('if the owner leaves, and the check follows after %i ms', async (gapMs) => {
    const cluster = await MemoryCluster.start(3, plain())
    const { limiter, replica } = cluster.node().driver.core
    const cases = await useKeys(cluster, (key) => {
      return replica.membership.placement.owner(limiter.rule(rule)?.hash(key).hi ?? 0) === 'n2'
    })
    cluster.node(1).driver.leave()
    const wait = () => cluster.pause(gapMs)
    expect(await findOvertaking(cluster, cluster.node(), cases, wait)).toEqual([])
  })

  test('if the former replicas end while the new owner fetches the key', async () => {
    const cluster = await MemoryCluster.start(10, plain())
    const { limiter, replica } = cluster.node().driver.core
    const leaving = [5, 6, 7, 8, 9]
    const names = leaving.map((index) => cluster.node(index).driver.name)
    const cases = await useKeys(cluster, (key) => {
      const list = replica.membership.placement.preferenceList(
        limiter.rule(rule)?.hash(key).hi ?? 0,
        4,
      )
      return list[3] === 'n1' && list.slice(0, 3).every((id) => names.includes(id))
    })
    for (const index of leaving) cluster.node(index).driver.leave()
    await cluster.pause(5)
    const end = () => {
      for (const index of leaving) cluster.kill(index)
    }
    expect(await findOvertaking(cluster, cluster.node(), cases, end)).toEqual([])
  })
})

test.each([{ block: '1h' }, { overshoot: '25%' }])(
  'a check follows a reset under %o',
  async (more) => {
    const cluster = await MemoryCluster.start(3, plain(more))
    const check = { rule, key: cluster.keyOf(rule, 1) }
    await cluster.until(cluster.node().checks.adjust('penalise', { ...check, cost: 100 }))
    await cluster.pause(GOSSIP_MS)
    expect((await cluster.check(check)).allowed).toBe(false)
    void cluster.node().checks.adjust('reset', check)
    expect((await cluster.check(check)).allowed).toBe(true)
  },
)

test('a single node answers at once, also right after a settlement or a reset', async () => {
  const cluster = await MemoryCluster.start(1, plain({ block: '1h' }))
  const { checks } = cluster.node()
  const reserved = await cluster.until(checks.reserve({ rule, key: 'a', cost: 50 }))
  void checks.settle((reserved as { id: string }).id, 30)
  expect(checks.check({ rule, key: 'a' })).toMatchObject({ allowed: true })
  void checks.adjust('reset', { rule, key: 'b' })
  expect(checks.check({ rule, key: 'b' })).toMatchObject({ allowed: true })
})

describe('while an earlier request of a key waits', () => {
  async function holdKey() {
    const cluster = await MemoryCluster.start(3, plain())
    const key = cluster.keyOf(rule, 1)
    const turn = new Turn(cluster.node().driver, { rule, key })
    setTimeout(() => turn.end(), 15)
    return { cluster, key, startMs: Date.now() }
  }

  test('another key is decided at once', async () => {
    const { cluster } = await holdKey()
    const answer = cluster.node().checks.check({ rule, key: cluster.keyOf(rule, 0) })
    expect(answer).toMatchObject({ remaining: 99 })
  })

  test('a check keeps its deadline, and says that it may miss that request', async () => {
    const { cluster, key, startMs } = await holdKey()
    const answer = await cluster.check({ rule, key, timeoutMs: 12 })
    expect(Date.now() - startMs).toBeLessThan(12)
    expect(answer.consistency).toBe('degraded')
  })

  test('a check keeps its trace', async () => {
    const { cluster, key } = await holdKey()
    const span: TraceContext = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16) }
    const traced: TraceContext[] = []
    cluster.node(1).driver.onClusterEvent((event) => {
      if (event.type === 'trace_decided') traced.push(event.trace)
    })
    await cluster.until(cluster.node().driver.ordered.check({ rule, key, cost: 1 }, span))
    expect(traced).toMatchObject([{ traceId: span.traceId }])
  })

  test('a node that stops answers the check', async () => {
    const { cluster, key } = await holdKey()
    const answer = cluster.node().checks.check({ rule, key })
    cluster.node().driver.stop()
    expect(await answer).toMatchObject({ allowed: true })
  })
})

test('40 refunds of one key ask other nodes at the same time', async () => {
  const cluster = await MemoryCluster.start(3, TIERED)
  const key = cluster.keyOf(rule, 1)
  await cluster.check({ rule, key, cost: 40 })
  await cluster.reload(plain())
  await cluster.pause(10)
  const { checks } = cluster.node()
  const startMs = Date.now()
  for (let sent = 0; sent < 40; sent++) void checks.adjust('refund', { rule, key })
  expect((await cluster.check({ rule, key })).remaining).toBe(99)
  expect(Date.now() - startMs).toBeLessThan(40)
})

test.each([
  [20, 10],
  [undefined, 500],
])(
  'with the timeout %s, the owner gives a degraded answer after %i ms in the queue',
  async (timeoutMs, waitMs) => {
    const cluster = await MemoryCluster.start(1, plain())
    new Turn(cluster.node().driver, { rule, key: 'a' })
    const startMs = Date.now()
    const answer = await cluster.check({ rule, key: 'a', timeoutMs })
    expect(answer).toMatchObject({ decidedBy: 'owner', consistency: 'degraded' })
    // The flush after a timer takes a virtual millisecond.
    expect([waitMs, waitMs + 1]).toContain(Date.now() - startMs)
  },
)
