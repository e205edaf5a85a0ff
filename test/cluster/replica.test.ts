import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { JOIN_TIMEOUT_MS } from '../../cluster/membership/join-barrier.ts'
import { seededRandom } from '../../cluster/random.ts'
import { FORWARD_TIMEOUT_MS_MAX } from '../../cluster/routing/resource-limits.ts'
import { BUSY_INPUTS, TickSchedule } from '../../cluster/scheduler/tick-schedule.ts'
import {
  IDLE_TICK_MS,
  REST_AFTER_MS,
  REST_TICK_MS,
  RESYNC_AFTER_STALL_MS,
  TICK_MS,
} from '../../cluster/timing.ts'
import { MEMBERS_MAX } from '../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { Node } from '../../src/core/node/node.ts'
import { memberRecord, n1, n2, n3, nodeOptions } from '../support/core/nodes.ts'
import { DEMO, settledCluster } from '../support/core/virtual-cluster.ts'
import { clusterWithKey } from './owned-key.ts'

describe('a healthy cluster', () => {
  test('starts together, and all nodes agree on every owner', () => {
    const cluster = settledCluster()
    const views = cluster.ids.map((id) => cluster.node(id).replica.membership.placement.view)
    expect(new Set(views).size).toBe(1)
    expect(views[0]).not.toBe(0)
  })

  test('decides exactly, whichever node gets the check', () => {
    const { cluster, key } = clusterWithKey()
    const answers = Array.from({ length: 300 }, (_, index) =>
      cluster.ask(cluster.ids[index % 3] as NodeId, { key }),
    )
    cluster.pump()
    cluster.advance(5)
    const decided = answers.map((answer) => answer())
    expect(decided.filter((answer) => answer?.allowed)).toHaveLength(100)
    expect(decided.every((answer) => answer?.consistency === 'exact')).toBe(true)
    expect(decided.every((answer) => answer?.overshootBound === 0)).toBe(true)
    expect(decided.every((answer) => answer?.owner === 'n1')).toBe(true)
  })

  test('answers a repeated refusal from the cache without forwarding', () => {
    const { cluster, key } = clusterWithKey()
    for (let taken = 0; taken < 100; taken++) cluster.check(n1, { key })
    expect(cluster.check(n2, { key }).decidedBy).toBe('owner')
    const again = cluster.check(n2, { key })
    expect(again).toMatchObject({ allowed: false, decidedBy: 'cache', reason: 'over_limit' })
    expect(again.consistency).toBe('exact')
    expect(again.retryAfterMs).toBeGreaterThan(0)
    cluster.advance(again.retryAfterMs)
    expect(cluster.check(n2, { key }).allowed).toBe(true)
  })

  test('repeats the refusal of an owner that lacks counts as degraded', () => {
    const { cluster, key } = clusterWithKey()
    cluster.check(n1, { key, cost: 100 })
    vi.spyOn(cluster.node(n1).replica, 'lacksCounts').mockReturnValue(true)
    expect([cluster.check(n2, { key }), cluster.check(n2, { key })]).toMatchObject([
      { decidedBy: 'owner', consistency: 'degraded' },
      { decidedBy: 'cache', consistency: 'degraded', overshootBound: 100 },
    ])
  })

  test('has equal replicas of a key within 1.5 s after its last check', () => {
    const cluster = settledCluster()
    const key = cluster.keyOwnedBy(n2)
    for (let index = 0; index < 40; index++) {
      cluster.check(cluster.ids[index % 3] as NodeId, { key })
      cluster.advance(7)
    }
    cluster.advance(1_500)
    expect(cluster.counts(n2, [key]).length).toBeGreaterThan(0)
    expect(cluster.counts(n1, [key])).toEqual(cluster.counts(n2, [key]))
    expect(cluster.counts(n3, [key])).toEqual(cluster.counts(n2, [key]))
  })

  test('repairs completely lost gossip by anti-entropy', () => {
    const slow = { name: 'demo', limits: [{ rate: { count: 60, periodMs: 60_000 }, burst: 60 }] }
    const { cluster, key } = clusterWithKey({ rules: [slow], network: { gossipLoss: 1 } })
    for (let taken = 0; taken < 30; taken++) cluster.check(n1, { key })
    cluster.until(
      () => cluster.counts(n2, [key]).length > 0 && cluster.counts(n3, [key]).length > 0,
      40_000,
    )
    expect(cluster.counts(n2, [key])).toEqual(cluster.counts(n1, [key]))
    expect(cluster.counts(n3, [key])).toEqual(cluster.counts(n1, [key]))
  })
})

describe('a node without work', () => {
  test('sleeps until the next gossip at most, and a check for another node or a burst wakes it', () => {
    const cluster = settledCluster()
    cluster.advance(20_000)
    const { replica } = cluster.node(n1)
    const sleepMs = () => replica.nextTickMs(cluster.nowMs) - cluster.nowMs
    cluster.until(() => sleepMs() > 5 * TICK_MS, 1_000)
    for (let taken = 0; taken < 11; taken++) cluster.check(n1, { key: cluster.keyOwnedBy(n1) })
    expect(sleepMs()).toBeLessThanOrEqual(TICK_MS)
    cluster.advance(1_000)
    cluster.until(() => sleepMs() > 5 * TICK_MS, 1_000)
    cluster.network.isolate(n2)
    cluster.ask(n1, { key: cluster.keyOwnedBy(n2) })
    expect(sleepMs()).toBeLessThanOrEqual(FORWARD_TIMEOUT_MS_MAX)
  })

  test('needs no earlier tick for a forwarded check, unless the owner has missed a timeout', () => {
    const cluster = settledCluster()
    const { replica } = cluster.node(n1)
    const key = cluster.keyOwnedBy(n2)
    for (let count = 0; count < 100; count++) cluster.check(n1, { key, cost: 0 })
    const sleepMs = () => replica.nextTickMs(cluster.nowMs) - cluster.nowMs
    cluster.until(() => sleepMs() > 5 * TICK_MS, 1_000)
    const plannedMs = sleepMs()
    cluster.network.isolate(n2)
    const answer = cluster.ask(n1, { key })
    expect(sleepMs()).toBe(plannedMs)
    cluster.until(() => answer() !== undefined && sleepMs() > 5 * TICK_MS, 500)
    cluster.ask(n1, { key })
    expect(sleepMs()).toBe(TICK_MS)
  })

  test('rests although peers send heartbeats and digests, until many checks arrive', () => {
    const cluster = settledCluster()
    const { replica } = cluster.node(n1)
    const longestSleepMs = (forMs: number) => {
      const sleeps = Array.from({ length: forMs / TICK_MS }, () => {
        cluster.advance(TICK_MS)
        return replica.nextTickMs(cluster.nowMs) - cluster.nowMs
      })
      return Math.max(...sleeps)
    }
    cluster.advance(2 * REST_AFTER_MS)
    expect(longestSleepMs(2_000)).toBeGreaterThan(REST_TICK_MS - TICK_MS)
    // This node owns the first key, and is asked for the second one.
    for (const [asked, owner] of [
      [n2, n1],
      [n1, n2],
    ] as const) {
      const check = () => cluster.check(asked, { key: cluster.keyOwnedBy(owner), cost: 0 })
      check()
      expect(longestSleepMs(5_000)).toBeGreaterThan(REST_TICK_MS - TICK_MS)
      for (let count = 0; count < BUSY_INPUTS; count++) check()
      expect(longestSleepMs(REST_AFTER_MS / 2)).toBeLessThanOrEqual(IDLE_TICK_MS)
      expect(longestSleepMs(5_000)).toBeGreaterThan(REST_TICK_MS - TICK_MS)
    }
  })

  test('gets the counts of its peers after a stall that began while it rested', () => {
    const cluster = settledCluster()
    const { replica } = cluster.node(n1)
    cluster.advance(2 * REST_AFTER_MS)
    const sleepMs = () => replica.nextTickMs(cluster.nowMs) - cluster.nowMs
    cluster.until(() => sleepMs() > REST_TICK_MS - TICK_MS, 2_000)
    cluster.stop(n1)
    cluster.advance(RESYNC_AFTER_STALL_MS + IDLE_TICK_MS + 2 * TICK_MS)
    cluster.resume(n1)
    expect(replica.canDecide(cluster.nowMs)).toBe(false)
  })

  test('takes no sleep for a stall', () => {
    const node = new Node(nodeOptions([DEMO], { joinsCluster: false }), seededRandom(1), 0)
    const stallsMs = vi.spyOn(TickSchedule.prototype, 'recordActivity')
    onTestFinished(() => stallsMs.mockRestore())
    const sleepsMs = new Set<number>()
    for (let nowMs = 0; nowMs < 2 * REST_AFTER_MS;) {
      const dueMs = node.replica.nextTickMs(nowMs)
      sleepsMs.add(dueMs - nowMs)
      nowMs = dueMs
      node.tick(nowMs)
    }
    expect([...sleepsMs]).toEqual(expect.arrayContaining([IDLE_TICK_MS, REST_TICK_MS]))
    expect(new Set(stallsMs.mock.results.map(({ value }) => value))).toEqual(new Set([0]))
  })
})

describe('when the owner is killed', () => {
  test('every check is answered, and at most the unsent admissions are admitted again', () => {
    const { cluster, key } = clusterWithKey()
    let admitted = 0
    for (let index = 0; index < 400; index++) {
      if (index === 200) cluster.kill(n1)
      const alive = index < 200 ? cluster.ids : [n2, n3]
      const answer = cluster.check(alive[index % alive.length] as NodeId, { key })
      if (answer.allowed) admitted += 1
    }
    const elapsedMs = cluster.nowMs - 1_700_000_000_000
    expect(admitted).toBeLessThanOrEqual(100 + elapsedMs / 10 + 101)
  })

  test('the next request already transfers the counts to the successor: nothing is admitted twice', () => {
    const { cluster, key } = clusterWithKey()
    for (let taken = 0; taken < 100; taken++) {
      expect(cluster.check(n2, { key }).allowed).toBe(true)
      // All within one slice, so that nothing refills meanwhile.
      if (cluster.nowMs % 125 > 100) break
    }
    const before = cluster.nowMs
    const taken = cluster
      .counts(n2, [key])
      .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
    cluster.kill(n1)
    let again = 0
    while (cluster.check(n2, { key }).allowed) again += 1
    const refilled = Math.ceil((cluster.nowMs - before) / 10)
    expect(taken + again).toBeLessThanOrEqual(100 + refilled + 15)
  })

  test('the survivors agree on a new ring, and the key has one owner again', () => {
    const { cluster, key } = clusterWithKey()
    cluster.kill(n1)
    cluster.settle()
    const owners = [n2, n3].map((id) => cluster.check(id, { key }))
    expect(new Set(owners.map((answer) => answer.owner)).size).toBe(1)
    expect(owners.every((answer) => answer.consistency === 'exact')).toBe(true)
  })

  test('its next incarnation joins as a new actor and owns its keys again', () => {
    const { cluster, key } = clusterWithKey()
    cluster.kill(n1)
    cluster.advance(200)
    cluster.start(n1)
    cluster.settle()
    expect(cluster.check(n2, { key }).owner).toBe('n1')
  })
})

describe('when the owner becomes silent', () => {
  test('a fallback answers within the forward timeout, and the answer says so', () => {
    const { cluster, key } = clusterWithKey()
    cluster.network.isolate(n1)
    const startMs = cluster.nowMs
    const answer = cluster.check(n2, { key })
    expect(cluster.nowMs - startMs).toBeLessThanOrEqual(2 * 150 + 20)
    expect(answer.allowed).toBe(true)
    expect(answer.decidedBy).toBe('replica')
    expect(answer.consistency).not.toBe('exact')
    expect(answer.overshootBound).toBeGreaterThan(0)
  })

  test('it becomes suspect, is dead within 5 s, and returns by a refutation after the partition', () => {
    const cluster = settledCluster()
    cluster.network.isolate(n1)
    const state = () => cluster.node(n2).replica.membership.record(n1)?.state
    cluster.until(() => state() === 'suspect', 2_500)
    cluster.until(() => state() === 'dead', 5_000)
    expect(cluster.node(n2).replica.membership.placement.has(n1)).toBe(false)
    cluster.network.healAll()
    cluster.settle()
    expect(cluster.events(n1).some((event) => event.type === 'rumour_refuted')).toBe(true)
  })
})

describe('a node that was busy before its first tick', () => {
  test('searches for others as long as any other node before it continues alone', () => {
    const startMs = 1_000_000
    const node = new Node(nodeOptions([DEMO], { joinsCluster: true }), seededRandom(1), startMs)
    const firstMs = startMs + 20_000
    for (let nowMs = firstMs; nowMs < firstMs + JOIN_TIMEOUT_MS - TICK_MS; nowMs += TICK_MS) {
      node.tick(nowMs)
      expect(node.replica.membership.self.state).toBe('joining')
    }
    node.tick(firstMs + JOIN_TIMEOUT_MS)
    expect(node.replica.membership.self.state).toBe('active')
  })
})

describe('a leaving node', () => {
  test('sends its admissions before it leaves: its successor admits nothing twice', () => {
    const { cluster, key } = clusterWithKey()
    for (let taken = 0; taken < 100; taken++) {
      cluster.check(n1, { key })
    }
    cluster.node(n1).leave(cluster.nowMs)
    cluster.pump()
    cluster.advance(5)
    cluster.kill(n1)
    const answer = cluster.check(n2, { key })
    expect(answer).toMatchObject({ allowed: false, consistency: 'exact' })
  })
})

test('a member that makes room in a full table is forgotten by all components', () => {
  const { replica } = new Node(nodeOptions([DEMO]), seededRandom(1), 0)
  const forget = vi.spyOn(replica.peerMetadata, 'forget')
  for (let member = 0; member < MEMBERS_MAX; member++) {
    replica.membership.merge(memberRecord(`gone-${member}`, 'joining'), member)
    replica.membership.merge(memberRecord(`gone-${member}`, 'left'), member)
  }
  replica.takeEffects(MEMBERS_MAX)
  expect(forget.mock.calls).toEqual([['gone-0']])
})
