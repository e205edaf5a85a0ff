import { describe, expect, it, test } from 'vitest'
import type { MemberState } from '../../../cluster/message.ts'
import { OWNERSHIP_TRANSFER_MS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import {
  settledCluster,
  UNDER_SHARE,
  VirtualCluster,
  type VirtualClusterOptions,
} from '../../support/core/virtual-cluster.ts'
import { clusterWithKey, preferenceListOf } from '../owned-key.ts'

/** Many checks of one key at the same time, at each of these nodes in turn. */
function burst(cluster: VirtualCluster, at: readonly NodeId[], key: string, checks: number) {
  const pending = Array.from({ length: checks }, (_, index) =>
    cluster.ask(at[index % at.length] as NodeId, { key }),
  )
  cluster.pump()
  return () => pending.map((answer) => answer()).filter((answer) => answer !== undefined)
}

function admitted(answers: readonly Answer[]): number {
  return answers.filter(({ allowed }) => allowed).length
}

function stateOf(cluster: VirtualCluster, id: NodeId): MemberState {
  return cluster.node(id).replica.membership.self.state
}

/** Advances the time by single milliseconds until the node has this state. */
function waitForState(cluster: VirtualCluster, id: NodeId, state: MemberState): void {
  for (let waitedMs = 0; stateOf(cluster, id) !== state; waitedMs++) {
    if (waitedMs > 5_000) throw new Error(`${id} is not ${state} in time`)
    cluster.advance(1)
  }
}

/**
 * A cluster in which n1, the future owner of the key, is about to join; and how long that takes
 * from here.
 */
function joiningCluster(options: VirtualClusterOptions = {}) {
  const start = () => {
    const { cluster, key } = clusterWithKey(options)
    cluster.kill(n1)
    cluster.advance(1_000)
    cluster.start(n1)
    return { cluster, key }
  }
  const { cluster } = start()
  const sinceMs = cluster.nowMs
  waitForState(cluster, n1, 'active')
  return { ...start(), joinsAfterMs: cluster.nowMs - sinceMs }
}

/** The owner of the key according to n2, which may not know yet that n1 is active. */
function ownerWithoutN1(cluster: VirtualCluster, key: string): NodeId {
  return preferenceListOf(cluster, key, n2)[0] as NodeId
}

const OFFSETS_MS = [-3, -2, -1, 0, 1, 2, 3, 4]

describe('a joining node', () => {
  test.each(OFFSETS_MS)(
    'takes over its keys exactly, with a burst on an idle key %d ms later',
    (afterMs) => {
      const { cluster, key, joinsAfterMs } = joiningCluster()
      cluster.advance(joinsAfterMs + afterMs)
      const answers = burst(cluster, cluster.ids, key, 150)
      cluster.advance(OWNERSHIP_TRANSFER_MS_MAX)
      const seen = answers()
      expect(seen).toHaveLength(150)
      expect(admitted(seen)).toBe(100)
      expect(seen.every(({ consistency }) => consistency === 'exact')).toBe(true)
    },
  )

  it('gets the counts that the previous owner has not sent to any node yet', () => {
    const { cluster, key } = joiningCluster()
    waitForState(cluster, n1, 'active')
    const owner = ownerWithoutN1(cluster, key)
    expect(owner).not.toBe(n1)
    const early = burst(cluster, [owner], key, 100)
    cluster.advance(TICK_MS)
    expect(admitted(early())).toBe(100)
    expect(admitted(burst(cluster, [n1], key, 50)())).toBeLessThanOrEqual(2)
  })

  it('gets the gossiped counts of others on the stream', () => {
    const { cluster, key } = joiningCluster({ network: { gossipLoss: 1 } })
    const owner = ownerWithoutN1(cluster, key)
    // One pull keeps it joining; the other was complete before the key was used.
    cluster.network.clog(owner === n2 ? n3 : n2, n1, 1_000)
    cluster.advance(20)
    const early = burst(cluster, [owner], key, 50)
    cluster.advance(100)
    expect(stateOf(cluster, n1)).toBe('joining')
    expect(admitted(early())).toBe(50)
    const held = cluster.node(n1).limiter.rule('demo')?.store.table.keyCount
    expect(held).toBe(1)
  })

  it('continues from the exact level, where the counts alone would refuse too much', () => {
    const { cluster, key } = clusterWithKey()
    const use = () => {
      cluster.ask(n2, { key })
      cluster.advance(10)
    }
    cluster.kill(n1)
    cluster.advance(1_000)
    // Half full for longer than counts are kept, and never empty: the counts only say "at most
    // full".
    burst(cluster, [n2], key, 100)
    cluster.advance(500)
    for (let used = 0; used < 230; used++) use()
    cluster.start(n1)
    while (stateOf(cluster, n1) !== 'active') use()
    cluster.advance(5)
    const late = burst(cluster, cluster.ids, key, 100)
    cluster.advance(20)
    expect(admitted(late())).toBeGreaterThanOrEqual(45)
    expect(admitted(late())).toBeLessThanOrEqual(55)
  })
})

describe('a node that knows the owners from gossip but has no link to them yet', () => {
  function unlinked() {
    const cluster = settledCluster()
    const key = cluster.keyOwnedBy(n2)
    cluster.kill(n1)
    cluster.advance(1_000)
    const members = cluster.node(n2).replica.membership.records.filter(({ id }) => id !== n1)
    for (const other of [n2, n3]) cluster.network.cut(n1, other)
    cluster.start(n1)
    const gossip = { sequence: 1, sentMs: cluster.nowMs, view: 1, members, counts: NO_COUNTS }
    const incarnation = members.find(({ id }) => id === n2)?.incarnation as number
    cluster.node(n1).receive(n2, { type: 'gossip', incarnation, ...gossip }, cluster.nowMs)
    const { membership } = cluster.node(n1).replica
    expect(preferenceListOf(cluster, key)[0]).toBe(n2)
    expect(membership.linkedPeers()).toEqual([])
    return { cluster, key }
  }

  it('states the owner that has decided, also if it knew none when it was asked', () => {
    const cluster = settledCluster()
    const key = cluster.keyOwnedBy(n2)
    cluster.kill(n1)
    cluster.advance(100)
    cluster.start(n1)
    const exact = { consistency: 'exact', overshootBound: 0, weight: 1 }
    expect(cluster.check(n1, { key })).toMatchObject({ decidedBy: 'owner', owner: 'n2', ...exact })
  })

  it('waits for the link and asks the owner', () => {
    const { cluster, key } = unlinked()
    const answers = burst(cluster, [n1], key, 1)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX / 2)
    expect(answers()).toHaveLength(0)
    for (const other of [n2, n3]) cluster.network.heal(n1, other)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX / 2 - TICK_MS)
    expect(answers()).toMatchObject([{ consistency: 'exact', decidedBy: 'owner', node: 'n1' }])
  })

  it('decides itself if there is no link within the maximum wait', () => {
    const { cluster, key } = unlinked()
    const answers = burst(cluster, [n1], key, 1)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX - TICK_MS)
    expect(answers()).toHaveLength(0)
    cluster.advance(2 * TICK_MS)
    expect(answers()).toMatchObject([{ allowed: true, decidedBy: 'local' }])
    expect(cluster.events(n1)).toContainEqual({ type: 'hand_over_missed', members: 0 })
  })
})

test('a joiner holds no check after its name servers have been silent for seconds', () => {
  const cluster = settledCluster({ overrides: () => ({ isLookupPending: () => true }) })
  cluster.kill(n1)
  for (const other of [n2, n3]) cluster.network.cut(n1, other)
  cluster.start(n1)
  cluster.advance(30_000)
  expect(stateOf(cluster, n1)).toBe('joining')

  expect(burst(cluster, [n1], 'ada', 1)()).toMatchObject([{ allowed: true, decidedBy: 'local' }])
})

describe('a node that joins while another one fails', () => {
  it('holds a check no longer than the maximum if a member does not answer', () => {
    const { cluster, key, joinsAfterMs } = joiningCluster()
    cluster.advance(joinsAfterMs - 1)
    cluster.network.clog(n3, n1, 1_000)
    waitForState(cluster, n1, 'active')
    const sinceMs = cluster.nowMs
    const answer = cluster.check(n1, { key })
    expect(answer).toMatchObject({ allowed: true, decidedBy: 'owner' })
    expect(answer.consistency).not.toBe('exact')
    expect(cluster.nowMs - sinceMs).toBeGreaterThan(OWNERSHIP_TRANSFER_MS_MAX / 2)
    expect(cluster.nowMs - sinceMs).toBeLessThanOrEqual(OWNERSHIP_TRANSFER_MS_MAX + TICK_MS)
    expect(cluster.events(n1)).toContainEqual({ type: 'hand_over_missed', members: 1 })
  })

  it('does not count the time of its own stall', () => {
    const { cluster, joinsAfterMs } = joiningCluster()
    cluster.advance(joinsAfterMs - 1)
    cluster.network.clog(n3, n1, OWNERSHIP_TRANSFER_MS_MAX + 200)
    waitForState(cluster, n1, 'active')
    cluster.stop(n1)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX + 100)
    cluster.resume(n1).catchUp()
    cluster.advance(200)
    expect(cluster.events(n1).map(({ type }) => type)).not.toContain('hand_over_missed')
    expect(cluster.node(n1).replica.canDecide(cluster.nowMs)).toBe(true)
  })

  it('decides as soon as the member whose transfer is missing dies', () => {
    const { cluster, key, joinsAfterMs } = joiningCluster()
    cluster.advance(joinsAfterMs - 1)
    cluster.network.clog(n3, n1, 30)
    waitForState(cluster, n1, 'active')
    const answers = burst(cluster, [n1], key, 1)
    cluster.kill(n3)
    cluster.advance(10)
    expect(answers()).toHaveLength(0)
    cluster.advance(30)
    expect(answers()).toMatchObject([{ allowed: true, decidedBy: 'owner' }])
    expect(cluster.events(n1).map(({ type }) => type)).not.toContain('hand_over_missed')
  })

  it('leaves its keys to their previous owner if it dies before it is active', () => {
    const { cluster, key, joinsAfterMs } = joiningCluster()
    cluster.advance(joinsAfterMs)
    const early = burst(cluster, [n2, n3], key, 60)
    cluster.kill(n1)
    cluster.advance(50)
    const late = burst(cluster, [n2, n3], key, 60)
    cluster.advance(50)
    expect(early()).toHaveLength(60)
    expect(admitted(early()) + admitted(late())).toBeLessThanOrEqual(110)
  })
})

describe('a leaving node', () => {
  test.each(OFFSETS_MS)(
    'causes no double admission, with a burst %d ms after it leaves',
    (afterMs) => {
      const { cluster, key } = clusterWithKey()
      cluster.advance(10)
      const early = afterMs < 0 ? burst(cluster, cluster.ids, key, 150) : undefined
      cluster.advance(Math.max(0, -afterMs))
      cluster.node(n1).leave(cluster.nowMs)
      cluster.pump()
      cluster.advance(Math.max(0, afterMs))
      const answers = early ?? burst(cluster, cluster.ids, key, 150)
      cluster.advance(50)
      expect(answers()).toHaveLength(150)
      expect(admitted(answers())).toBe(100)
    },
  )

  it('counts as left only after its ownership transfer, whatever other nodes say', () => {
    const cluster = settledCluster()
    const [record] = cluster.node(n1).replica.membership.records.filter(({ id }) => id === n1)
    const members = [{ ...(record as never as object), state: 'left' } as never]
    cluster.node(n2).receive(n3, { type: 'membership-sync', view: 1, members }, cluster.nowMs)
    const counts = { actors: [], blocks: [] }
    cluster
      .node(n2)
      .receive(n3, { type: 'ownership-transfer', counts, levels: [], members }, cluster.nowMs)
    expect(cluster.node(n2).replica.membership.placement.has(n1)).toBe(true)
    cluster.kill(n1)
    cluster.advance(3)
    cluster.node(n2).receive(n3, { type: 'membership-sync', view: 1, members }, cluster.nowMs)
    expect(cluster.node(n2).replica.membership.placement.has(n1)).toBe(false)
  })

  it('no longer decides: a check that cannot be forwarded returns to its sender', () => {
    const { cluster, key } = clusterWithKey()
    cluster.network.clog(n1, n2, 20)
    cluster.node(n1).leave(cluster.nowMs)
    cluster.pump()
    const answers = burst(cluster, [n2], key, 150)
    cluster.advance(100)
    expect(admitted(answers())).toBe(100)
    const acting = cluster.node(n1).limiter.rule('demo')
    expect(acting?.store.dirtyKeys.size).toBe(0)
  })
})

describe('nodes that join and leave at the same time', () => {
  test.each([0, 1, 2, 3, 4, 5, 6])('two leave %d ms apart', (apartMs) => {
    const { cluster, key } = clusterWithKey({ ...UNDER_SHARE, nodes: 4 })
    const [, successor] = preferenceListOf(cluster, key)
    const early = burst(cluster, cluster.ids, key, 60)
    cluster.node(n1).leave(cluster.nowMs)
    cluster.advance(apartMs)
    cluster.node(successor as NodeId).leave(cluster.nowMs)
    cluster.pump()
    const late = burst(cluster, cluster.ids, key, 90)
    cluster.advance(60)
    expect([...early(), ...late()]).toHaveLength(150)
    expect(admitted(early()) + admitted(late())).toBeLessThanOrEqual(100)
  })

  test.each([0, 1, 2, 3, 4, 5, 6])(
    'one joins and the previous owner leaves %d ms later',
    (afterMs) => {
      const { cluster, key, joinsAfterMs } = joiningCluster(UNDER_SHARE)
      cluster.advance(joinsAfterMs - 3)
      const owner = cluster.check(n2, { key, cost: 0 }).owner as NodeId
      cluster.advance(afterMs)
      const early = burst(cluster, cluster.ids, key, 60)
      cluster.node(owner).leave(cluster.nowMs)
      cluster.pump()
      cluster.advance(1)
      const late = burst(cluster, cluster.ids, key, 90)
      cluster.advance(OWNERSHIP_TRANSFER_MS_MAX + 60)
      expect([...early(), ...late()]).toHaveLength(150)
      expect(admitted(early()) + admitted(late())).toBeLessThanOrEqual(101)
    },
  )
})

describe('nodes that start together without any state', () => {
  test('admit one burst between them under share', () => {
    const cluster = new VirtualCluster(UNDER_SHARE)
    const answers: (() => readonly Answer[])[] = []
    const sinceMs = cluster.nowMs
    for (let pending = 0; pending < 100; pending++) {
      answers.push(burst(cluster, cluster.ids, 'key', 9))
      cluster.advance(10)
    }
    const elapsedMs = cluster.nowMs - sinceMs
    cluster.advance(2 * OWNERSHIP_TRANSFER_MS_MAX)
    const seen = answers.flatMap((answersOf) => answersOf())
    expect(seen).toHaveLength(900)
    expect(admitted(seen)).toBeLessThanOrEqual(100 + elapsedMs / 10)
    expect(admitted(seen)).toBeGreaterThan(90)
  })

  test('admit one burst under share, even in a single instant', () => {
    const cluster = new VirtualCluster(UNDER_SHARE)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX / 2)
    const answers = burst(cluster, cluster.ids, 'key', 450)
    cluster.advance(OWNERSHIP_TRANSFER_MS_MAX)
    expect(answers()).toHaveLength(450)
    expect(admitted(answers())).toBe(99)
  })

  it('delay a check until they know each other, but not for long', () => {
    const cluster = new VirtualCluster()
    const sinceMs = cluster.nowMs
    const answer = cluster.check(n1, { key: 'key' })
    expect(cluster.nowMs - sinceMs).toBeLessThanOrEqual(OWNERSHIP_TRANSFER_MS_MAX + TICK_MS)
    expect(answer).toMatchObject({ allowed: true, decidedBy: 'replica', consistency: 'degraded' })
  })
})
