import { describe, expect, it } from 'vitest'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { ENTRIES_WAIT_MS, ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { entryId, entryWrite } from '../../support/core/entries.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const ABOUT = { author: 'ops', reason: 'test' }

/** Writes a value on one node, and returns the numbers of the frames. */
function write(cluster: VirtualCluster, id: NodeId, entry: number, value: string | null) {
  const { entries } = cluster.node(id).replica
  const writes = entries.prepare([{ id: entryId(entry), value, ...ABOUT }], cluster.nowMs)
  const { sequences } = entries.publish(writes, cluster.nowMs)
  cluster.pump()
  return sequences
}

function writeMany(cluster: VirtualCluster, id: NodeId, count: number): void {
  const { entries } = cluster.node(id).replica
  const changes = Array.from({ length: count }, (_, index) => ({
    id: entryId(index),
    value: `value ${index}`,
    ...ABOUT,
  }))
  const writes = entries.prepare(changes, cluster.nowMs)
  entries.release(entries.publish(writes, cluster.nowMs).sequences)
  cluster.pump()
}

/** Lets the writes spread, and then starts n3 again without any entries. */
function restartThird(cluster: VirtualCluster): void {
  cluster.advance(1_000)
  cluster.kill(n3)
  cluster.advance(1_000)
  cluster.start(n3)
}

function valueOn(cluster: VirtualCluster, id: NodeId, entry: number): string | null | undefined {
  return cluster.node(id).replica.entries.versions.table.get(entryId(entry))?.value
}

function sizeOn(cluster: VirtualCluster, id: NodeId): number {
  return cluster.node(id).replica.entries.versions.table.size
}

function digestOn(cluster: VirtualCluster, id: NodeId): string {
  return JSON.stringify(cluster.node(id).replica.entries.versions.table.digest)
}

function history(cluster: VirtualCluster, id: NodeId, entry: number): string[] {
  const items = cluster.node(id).replica.entries.versions.historyOf(entryId(entry))
  return items.map(({ write, outcome }) => `${write.value} ${outcome}`)
}

describe('a write', () => {
  it('is on all linked nodes after one network delay, and they acknowledge it', () => {
    const cluster = settledCluster()
    const [sequence = 0] = write(cluster, n1, 1, 'limit')
    cluster.advance(2)
    expect([n1, n2, n3].map((id) => valueOn(cluster, id, 1))).toEqual(['limit', 'limit', 'limit'])
    cluster.advance(2)
    expect([...cluster.node(n1).replica.entries.peersWith(sequence)].sort()).toEqual([n2, n3])
  })

  it('reaches a node that has no link to its author within a second', () => {
    const cluster = settledCluster()
    cluster.network.cut(n1, n3)
    cluster.advance(5_000)
    write(cluster, n1, 1, 'limit')
    cluster.until(() => valueOn(cluster, n3, 1) === 'limit', 1_000)
  })

  it('is sent again until it is acknowledged', () => {
    const cluster = settledCluster({ nodes: 2 })
    cluster.network.cut(n1, n2)
    cluster.advance(10_000)
    const [sequence = 0] = write(cluster, n1, 1, 'limit')
    cluster.advance(3_000)
    cluster.network.healAll()
    cluster.until(() => cluster.node(n1).replica.entries.peersWith(sequence).has(n2), 10_000)
  })
})

describe('a node whose clock was a year ahead', () => {
  const YEAR_MS = 365 * 86_400_000

  /** The first node writes with the wrong time. Its clock is right from then on. */
  function clusterWithWrongTime(): VirtualCluster {
    const cluster = settledCluster()
    const { entries } = cluster.node(n1).replica
    const change = { id: entryId(1), value: 'early', ...ABOUT }
    const writes = entries.prepare([change], cluster.nowMs + YEAR_MS)
    const [sequence = 0] = entries.publish(writes, cluster.nowMs + YEAR_MS).sequences
    cluster.pump()
    cluster.until(() => entries.peersWith(sequence).size === 2, 100)
    return cluster
  }

  it('has its changes accepted, and every later change of any node replaces them', () => {
    const cluster = clusterWithWrongTime()
    for (const [node, value] of [
      [n2, 'of another node'],
      [n1, 'of the same node'],
      [n3, null],
      [n2, 'again'],
    ] as const) {
      write(cluster, node, 1, value)
      cluster.advance(2)
      expect([n1, n2, n3].map((id) => valueOn(cluster, id, 1))).toEqual([value, value, value])
    }
    expect(history(cluster, n3, 1).map((line) => line.split(' ').at(-1))).toEqual(
      Array(5).fill('applied'),
    )
  })

  it('moves the time of no other change ahead, also after a restart', () => {
    const cluster = clusterWithWrongTime()
    const stored = [...cluster.node(n1).replica.entries.versions.all()]
    cluster.kill(n1)
    cluster.start(n1)
    cluster.node(n1).replica.entries.restore(stored, cluster.nowMs)
    cluster.advance(5_000)
    for (const [index, node] of [n1, n2, n3].entries()) {
      write(cluster, node, 10 + index, 'new')
      const { stamp } =
        cluster.node(node).replica.entries.versions.table.get(entryId(10 + index)) ?? {}
      expect(stamp?.timestamp.wallMs).toBe(cluster.nowMs)
    }
    write(cluster, n1, 1, 'later')
    cluster.advance(2)
    expect(valueOn(cluster, n2, 1)).toBe('later')
  })
})

describe('after a partition', () => {
  it('all nodes agree, and the history of each has the write that lost', () => {
    const cluster = settledCluster()
    write(cluster, n1, 1, 'before')
    cluster.advance(1_000)
    cluster.network.isolate(n1)
    cluster.advance(5_000)
    write(cluster, n1, 1, 'alone')
    cluster.advance(100)
    write(cluster, n2, 1, 'majority')
    write(cluster, n2, 1, 'majority again')
    write(cluster, n1, 2, 'only here')
    cluster.advance(1_000)
    cluster.network.healAll()
    cluster.until(() => new Set([n1, n2, n3].map((id) => digestOn(cluster, id))).size === 1, 10_000)
    cluster.advance(100)
    for (const id of [n1, n2, n3]) {
      expect(valueOn(cluster, id, 2)).toBe('only here')
      expect(history(cluster, id, 1).slice(0, 1)).toEqual(['majority again applied'])
      expect(history(cluster, id, 1)).toContain('alone lost')
      expect(history(cluster, id, 1)).toContain('before applied')
    }
  })
})

describe('a node that is linked after a conflict', () => {
  it('learns which write has lost', () => {
    const cluster = settledCluster()
    cluster.network.isolate(n1)
    cluster.network.isolate(n3)
    cluster.advance(5_000)
    write(cluster, n1, 1, 'first')
    cluster.advance(100)
    write(cluster, n2, 1, 'second')
    cluster.network.heal(n1, n2)
    cluster.until(() => valueOn(cluster, n1, 1) === 'second', 10_000)
    cluster.kill(n1)
    cluster.network.healAll()
    cluster.until(() => valueOn(cluster, n3, 1) === 'second', 10_000)
    expect(history(cluster, n3, 1)).toEqual(['second applied', 'first lost'])
  })
})

describe('a joining node', () => {
  it('has all entries before it becomes active', () => {
    const cluster = settledCluster()
    writeMany(cluster, n1, 20_000)
    restartThird(cluster)
    const { membership } = cluster.node(n3).replica
    cluster.until(() => membership.self.state === 'active', 10_000)
    expect(sizeOn(cluster, n3)).toBe(20_000)
    expect(cluster.node(n3).replica.entries.isIncomplete).toBe(false)
    expect(digestOn(cluster, n3)).toBe(digestOn(cluster, n1))
  })

  it.each([
    ['dies', 100],
    ['does not answer', 2_100],
  ])('continues with another peer if its source %s', (how, waitMs) => {
    const cluster = settledCluster()
    writeMany(cluster, n1, 20_000)
    restartThird(cluster)
    const { replica } = cluster.node(n3)
    while (sizeOn(cluster, n3) < 20_000) cluster.advance(1)
    expect(replica.membership.self.state).toBe('joining')
    // This peer has one more write than all others.
    const digest = { hi: 1, lo: 1 }
    replica.entries.handle(n1, { type: 'entry-root', digest }, cluster.nowMs)
    if (how === 'dies') cluster.kill(n1)
    else cluster.stop(n1)
    cluster.until(() => replica.membership.self.state === 'active', waitMs)
    expect(sizeOn(cluster, n3)).toBe(20_000)
  })

  it('becomes active without them after a wait, reports it, and completes them later', () => {
    const cluster = settledCluster({ nodes: 2 })
    writeMany(cluster, n1, 1_000)
    cluster.kill(n2)
    cluster.advance(1_000)
    cluster.start(n2)
    const { replica } = cluster.node(n2)
    // The digest of entries that this node never receives.
    cluster.until(() => replica.entries.versions.table.rows > 0, 5_000)
    replica.entries.handle(n1, { type: 'entry-root', digest: { hi: 1, lo: 1 } }, cluster.nowMs)
    cluster.kill(n1)
    cluster.advance(ENTRIES_WAIT_MS - 1_000)
    expect(replica.membership.self.state).toBe('joining')
    cluster.advance(5_000)
    expect(replica.membership.self.state).toBe('active')
    expect(replica.entries.isIncomplete).toBe(true)
    expect(cluster.events(n2)).toContainEqual({
      type: 'entries_incomplete',
      waitedMs: ENTRIES_WAIT_MS,
    })
    cluster.start(n1)
    write(cluster, n1, 5_000, 'new')
    cluster.until(() => !replica.entries.isIncomplete, 20_000)
  })
})

it.each([1, 20_000])(
  'lets a new node know what the last change of each of %i entries replaced',
  (count) => {
    const cluster = settledCluster()
    writeMany(cluster, n1, count)
    const ids = Array.from({ length: Math.min(count, 5_000) }, (_, entry) => entryId(entry))
    const { entries } = cluster.node(n1).replica
    const removals = ids.map((id) => ({ id, value: null, ...ABOUT }))
    entries.publish(entries.prepare(removals, cluster.nowMs), cluster.nowMs)
    restartThird(cluster)
    const { membership, entries: joined } = cluster.node(n3).replica
    cluster.until(() => membership.self.state === 'active', 10_000)
    expect(digestOn(cluster, n3)).toBe(digestOn(cluster, n1))
    const lacking = ids.filter((id) => joined.versions.historyOf(id)[1]?.write.value === undefined)
    expect(lacking).toEqual([])
    expect(history(cluster, n3, 0)).toEqual(['null applied', 'value 0 applied'])
  },
)

describe('entries of an earlier run', () => {
  it('are restored, and no stamp is given twice, even if the clock went back', () => {
    const cluster = settledCluster()
    const { entries } = cluster.node(n1).replica
    const stored = entryWrite({ id: entryId(1), wallMs: cluster.nowMs + 500, logical: 3, node: n1 })
    entries.restore([stored], cluster.nowMs)
    const [next] = entries.prepare([{ id: entryId(1), value: 'new', ...ABOUT }], cluster.nowMs)
    expect(next?.stamp.timestamp).toEqual({ wallMs: cluster.nowMs + 500, logical: 4 })
    expect(next?.replaces).toEqual(stored.stamp)
  })

  it('do not include tombstones that have expired on the other nodes', () => {
    const cluster = settledCluster({ nodes: 2 })
    const wallMs = cluster.nowMs - ENTRY_TOMBSTONE_MS - 1
    const removed: EntryWrite = entryWrite({ id: entryId(1), value: null, wallMs })
    cluster
      .node(n1)
      .replica.entries.restore([removed, entryWrite({ id: entryId(2) })], cluster.nowMs)
    cluster.advance(60_000)
    for (const id of [n1, n2]) {
      expect(valueOn(cluster, id, 1)).toBeUndefined()
      expect(valueOn(cluster, id, 2)).toBe('value')
    }
  })
})

it('costs nothing without entries', () => {
  const cluster = settledCluster()
  const messages: string[] = []
  for (const id of [n1, n2, n3]) {
    const { entries } = cluster.node(id).replica
    const { handle } = entries
    entries.handle = (from, message, nowMs) => {
      messages.push(message.type)
      handle.call(entries, from, message, nowMs)
    }
  }
  cluster.advance(30_000)
  expect(messages).toEqual([])
})
