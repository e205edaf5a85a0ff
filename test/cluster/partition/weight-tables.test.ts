import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Membership } from '../../../cluster/membership/membership.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { type WeightTable, weightsByDemand } from '../../../cluster/partition/weight-table.ts'
import {
  PartitionWeightTables,
  WEIGHT_PROPOSAL_INTERVAL_MS,
} from '../../../cluster/partition/weight-tables.ts'
import { WEIGHT_TABLES_MAX, WEIGHTED_MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

const GOSSIP_MS = 500
const START_MS = 1_700_000_000_000

interface Member {
  readonly id: NodeId
  readonly membership: Membership
  readonly weightTables: PartitionWeightTables
  readonly outbox: Outbox
}

/**
 * Members that know and reach each other. Their messages are queued until a test delivers or drops
 * them.
 */
class Cluster {
  readonly ids: readonly NodeId[]
  readonly members: readonly Member[]
  nowMs = START_MS
  #queue: (() => void)[] = []

  constructor(nodes: number) {
    this.ids = Array.from({ length: nodes }, (_, index) => `n${index}` as NodeId)
    this.members = this.ids.map((id) => {
      const membership = new Membership(memberRecord(id), GOSSIP_MS, START_MS)
      for (const other of this.ids) {
        if (other === id) continue
        membership.merge(memberRecord(other), START_MS)
        membership.onLinkUp(other, START_MS)
      }
      const outbox = new Outbox()
      return { id, membership, weightTables: new PartitionWeightTables(membership, outbox), outbox }
    })
  }

  member(at: number): Member {
    return this.members[at % this.members.length] as Member
  }

  addDemand(at: number, checks: number): void {
    for (let check = 0; check < checks; check++) this.member(at).weightTables.recordDemand()
  }

  /** Several members propose at once if they see different rings. */
  propose(at: number, checks: number): void {
    const { id, weightTables } = this.member(at)
    const version = (weightTables.tableIds.at(-1)?.version ?? 0) + 1
    const demands = new Map(this.ids.map((entry) => [entry, entry === id ? checks : 1]))
    weightTables.onTables([weightsByDemand(version, demands)])
  }

  /** A gossip interval passes for one member. Its messages are queued. */
  tick(at: number, passesMs = WEIGHT_PROPOSAL_INTERVAL_MS): void {
    const { id, weightTables, outbox } = this.member(at)
    this.nowMs += passesMs
    weightTables.tick(this.nowMs)
    const { report } = weightTables
    for (const other of this.members) {
      if (other.id === id || report === undefined) continue
      this.#queue.push(() => other.weightTables.onReport(id, 1, report))
    }
    for (const outbound of outbox.takeEffects().messages) {
      if (outbound.type !== 'send' || outbound.message.type !== 'weights') continue
      const { tables } = outbound.message
      const { to } = outbound
      this.#queue.push(() =>
        this.members.find((entry) => entry.id === to)?.weightTables.onTables(tables),
      )
    }
  }

  /** Delivers one queued message, in any order, or drops it. */
  deliver(at: number, arrives: boolean): void {
    const [message] = this.#queue.splice(at % Math.max(1, this.#queue.length), 1)
    if (arrives) message?.()
  }

  /** Several gossip intervals without losses. */
  rounds(count: number): void {
    for (let round = 0; round < count; round++) {
      for (let at = 0; at < this.members.length; at++) this.tick(at)
      for (const message of this.#queue.splice(0)) message()
    }
  }

  /** The weights of the sides. Each is the largest that any of its members computes. */
  sum(sides: readonly (readonly NodeId[])[]): number {
    return sides.reduce((sum, side) => {
      const weights = this.members
        .filter(({ id }) => side.includes(id))
        .map(({ weightTables }) => weightTables.share(side, this.ids))
        .map(({ reached, members }) => reached / members)
      return sum + Math.max(0, ...weights)
    }, 0)
  }

  /** The weight of a member by its own tables. */
  weightOf(at: number): number {
    const { id, weightTables } = this.member(at)
    const { reached, members } = weightTables.share([id], this.ids)
    return reached / members
  }
}

function sidesOf(ids: readonly NodeId[], sideIndices: readonly number[]): NodeId[][] {
  const sides: NodeId[][] = [[], [], []]
  for (const [at, id] of ids.entries()) sides[(sideIndices[at] as number) % sides.length]?.push(id)
  return sides
}

describe('the weights of the sides of a partition', () => {
  const step = fc.oneof(
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('propose'), at: fc.nat(), by: fc.nat(500) }),
    },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('ask'), at: fc.nat(), by: fc.nat(500) }),
    },
    { weight: 3, arbitrary: fc.record({ type: fc.constant('tick'), at: fc.nat(), by: fc.nat(1) }) },
    { weight: 9, arbitrary: fc.record({ type: fc.constant('pass'), at: fc.nat(), by: fc.nat(3) }) },
  )
  const sideIndices = fc.array(fc.nat(2), { minLength: 6, maxLength: 6 })

  test('sum to at most 1, whatever was lost, late or reordered, and wherever the partition is (14)', () => {
    let moved = 0
    const steps = fc.array(step, { minLength: 60, maxLength: 300, size: 'max' })
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 6 }), steps, sideIndices, (nodes, all, cut) => {
        const cluster = new Cluster(nodes)
        const sides = sidesOf(cluster.ids, cut)
        for (const { type, at, by } of all) {
          if (type === 'ask') cluster.addDemand(at, by)
          else if (type === 'propose') cluster.propose(at, by)
          else if (type === 'tick')
            cluster.tick(at, by === 0 ? GOSSIP_MS : WEIGHT_PROPOSAL_INTERVAL_MS)
          else cluster.deliver(at, by > 0)
          expect(cluster.sum(sides)).toBeLessThanOrEqual(1 + 1e-9)
        }
        if (
          cluster.members.some(({ weightTables }) => (weightTables.tableIds[0]?.version ?? 0) > 0)
        )
          moved += 1
      }),
      { numRuns: sampledRuns(300) },
    )
    // The property would be trivial for tables that are never agreed on.
    expect(moved).toBeGreaterThan(sampledRuns(100))
  })

  test('follow the demand when all members have the same table, with at least a fifth of an equal share each', () => {
    const cluster = new Cluster(5)
    cluster.addDemand(3, 1_000)
    cluster.rounds(4)
    const weights = cluster.ids.map((_, at) => cluster.weightOf(at))
    expect(weights[3]).toBeGreaterThan(0.8)
    for (const at of [0, 1, 2, 4]) expect(weights[at]).toBeGreaterThanOrEqual(0.04)
    expect(weights.reduce((sum, weight) => sum + weight, 0)).toBeLessThanOrEqual(1)
    for (const { weightTables } of cluster.members) expect(weightTables.tableIds).toHaveLength(1)
  })

  test('become equal again after a long time without demand', () => {
    const cluster = new Cluster(3)
    cluster.addDemand(0, 100)
    cluster.rounds(4)
    expect(cluster.weightOf(0)).toBeGreaterThan(0.7)
    cluster.rounds(300)
    expect(cluster.weightOf(0)).toBeCloseTo(1 / 3)
  })

  test('are the lower ones of the old and new table until all members have reported the new one', () => {
    const cluster = new Cluster(3)
    cluster.addDemand(0, 1_000)
    cluster.tick(0)
    cluster.rounds(1)
    const before = cluster.members.map(({ weightTables }) => weightTables.tableIds.length)
    expect(Math.max(...before)).toBe(2)
    expect(cluster.weightOf(0)).toBeCloseTo(1 / 3)
    expect(cluster.weightOf(1)).toBeLessThan(0.08)
  })
})

describe('a member', () => {
  test('that is unreachable prevents a change of the weights', () => {
    const cluster = new Cluster(3)
    for (const { id, membership } of cluster.members) {
      for (const other of cluster.ids) {
        if (other !== id && [id, other].includes('n2' as NodeId)) {
          membership.onLinkDown(other, cluster.nowMs)
        }
      }
    }
    cluster.addDemand(0, 1_000)
    cluster.rounds(5)
    expect(cluster.weightOf(0)).toBeCloseTo(1 / 3)
  })

  test('that has restarted must report its tables again', () => {
    const cluster = new Cluster(2)
    const { membership, weightTables } = cluster.member(0)
    cluster.addDemand(0, 1_000)
    cluster.tick(0)
    const [, proposed] = weightTables.tableIds
    if (proposed === undefined) throw new Error('nothing was proposed')
    weightTables.onReport('n1' as NodeId, 1, { demand: 0, tables: [proposed] })
    membership.merge(memberRecord('n1' as NodeId, 'active', { incarnation: 2 }), cluster.nowMs)
    cluster.tick(0, GOSSIP_MS)
    expect(weightTables.tableIds).toHaveLength(2)
    weightTables.onReport('n1' as NodeId, 2, { demand: 0, tables: [proposed] })
    cluster.tick(0, GOSSIP_MS)
    expect(weightTables.tableIds).toEqual([proposed])
  })

  test('that claims all of the demand gets only what is above the minimum weights', () => {
    const cluster = new Cluster(4)
    cluster.addDemand(0, 500)
    const claim = { demand: 0xffff_ffff, tables: [{ version: 0, digest: 0 }] }
    cluster.member(0).weightTables.onReport('n3' as NodeId, 1, claim)
    cluster.rounds(1)
    cluster.rounds(3)
    expect(cluster.weightOf(3)).toBeLessThanOrEqual(0.2 / 4 + 0.8)
    expect(cluster.weightOf(0)).toBeGreaterThanOrEqual(0.2 / 4)
  })

  test('keeps at most the maximum number of tables, and none older than the agreed one', () => {
    const { weightTables } = new Cluster(1).member(0)
    const tables = Array.from({ length: 9 }, (_, at): WeightTable => {
      return weightsByDemand(at + 1, new Map([['n1' as NodeId, at + 1]]))
    })
    weightTables.onTables(tables)
    expect(weightTables.tableIds).toHaveLength(WEIGHT_TABLES_MAX)
    weightTables.tick(START_MS)
    const agreed = weightTables.tableIds
    expect(agreed).toHaveLength(1)
    weightTables.onTables(tables.slice(0, 2))
    expect(weightTables.tableIds).toEqual(agreed)
  })
})

describe('a weight table', () => {
  test('with more members than its maximum gives all members equal weights', () => {
    const many = Array.from({ length: WEIGHTED_MEMBERS_MAX + 1 }, (_, at) => {
      return [`n${at}` as NodeId, at] as const
    })
    expect(weightsByDemand(7, new Map(many))).toEqual({ version: 7, members: [], parts: [] })
  })
})

test('in a large cluster, a peer gets the tables again only after its next report', () => {
  const cluster = new Cluster(12)
  const { weightTables, outbox } = cluster.member(0)
  const sent = () => {
    weightTables.tick(START_MS)
    return outbox.takeEffects().messages.length
  }
  cluster.propose(0, 1_000)
  expect([sent(), sent()]).toEqual([11, 0])
  weightTables.onReport(cluster.member(1).id, 1, { demand: 0, tables: [] })
  expect(sent()).toBe(1)
})
