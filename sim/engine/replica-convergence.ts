import type { DigestBlock } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { oldestLive, type SlicedCounters, sliceAt } from '../../crdt/sliced-counter.ts'
import { ELSEWHERE } from '../../src/core/limiter/store/actor-table.ts'
import type { KeyStore } from '../../src/core/limiter/store/key-store.ts'
import { HEAD, NO_ROW } from '../../src/core/limiter/store/key-table.ts'
import type { Node } from '../../src/core/node/node.ts'
import { getOrCreate } from './maps.ts'
import type { Simulation } from './simulation.ts'

/**
 * Whether all live nodes have equal counts in all live slices. If only some nodes hold each key,
 * these and the node that wrote the counts are compared. All nodes are read at the same time, that
 * of the clock that is furthest ahead, because its node may have dropped slices that others still
 * hold.
 *
 * @param joiners These replicas may be ahead of the others: see `isAheadByJoin`.
 */
export function hasConverged(world: Simulation, joiners: readonly NodeId[] = []): boolean {
  const hosts = world.liveNodes.map((id) => [id, world.host(id)] as const)
  const nowMs = Math.floor(Math.max(world.nowMs, ...hosts.map(([, host]) => host.nowMs)))
  const nodes = new Map(hosts.map(([id, { node }]) => [id, node]))
  const all = [...nodes.values()]
  if (all.some(({ replica }) => replica.membership.mode.isPartial))
    return areHolderCountsEqual(nodes, nowMs, joiners)
  const [first, ...others] = all.map(({ limiter }) =>
    limiter.digest(Number.MAX_SAFE_INTEGER, nowMs),
  )
  return others.every((blocks) => first !== undefined && areDigestsEqual(first, blocks))
}

/** Whether all live nodes have equal counts, apart from those of processes that have ended. */
export function areLiveCountsEqual(world: Simulation): boolean {
  const nodes = new Map(world.liveNodes.map((id) => [id, world.host(id).node]))
  const nowMs = Math.floor(Math.max(...world.liveNodes.map((id) => world.host(id).nowMs)))
  return entriesOf(nodes, nowMs).every(({ hasEnded, countsByNode }) => {
    if (hasEnded) return true
    return countsByNode.size === nodes.size && new Set(countsByNode.values()).size === 1
  })
}

/** Nodes create tables for individual limits at different times. A missing one is like an empty one. */
function areDigestsEqual(ours: readonly DigestBlock[], theirs: readonly DigestBlock[]): boolean {
  const others = new Map(theirs.map((block) => [digestName(block), block.buckets]))
  const areOursEqual = ours.every((block) => {
    const other = others.get(digestName(block))
    others.delete(digestName(block))
    const { buckets } = block
    for (let at = 0; at < buckets.length; at++) if (buckets[at] !== (other?.[at] ?? 0)) return false
    return true
  })
  return (
    areOursEqual && [...others.values()].every((buckets) => buckets.every((word) => word === 0))
  )
}

function digestName({ rule, limit }: DigestBlock): string {
  return `${rule}/${limit}`
}

/** The counts of one actor for one key, on all nodes. */
interface ActorEntry {
  readonly hashHi: number
  readonly writer: NodeId
  /** Whether the process that wrote the counts has ended. */
  readonly hasEnded: boolean
  /** By node: the counts of its live slices, as a text. */
  readonly countsByNode: Map<NodeId, string>
}

function areHolderCountsEqual(
  nodes: ReadonlyMap<NodeId, Node>,
  nowMs: number,
  joiners: readonly NodeId[],
): boolean {
  const [reference] = nodes.values()
  for (const entry of entriesOf(nodes, nowMs)) {
    const { hashHi, writer, countsByNode } = entry
    const replicas =
      reference?.replica.replicaSets.replicas(hashHi).filter((id) => nodes.has(id)) ?? []
    const holders = countsByNode.has(writer) ? [...replicas, writer] : replicas
    const [first, ...others] = holders.filter(
      (id) => !joiners.includes(id) || !isAheadByJoin(id, holders, entry),
    )
    const counts = first === undefined ? undefined : countsByNode.get(first)
    if (others.some((id) => countsByNode.get(id) !== counts)) return false
  }
  return true
}

/**
 * The last counts of a process may reach only the node that has forwarded the checks. A joiner asks all
 * members, so it gets them. The other replicas get them in their next round with the joiner.
 */
function isAheadByJoin(joiner: NodeId, holders: readonly NodeId[], entry: ActorEntry): boolean {
  const { hasEnded, countsByNode } = entry
  const own = countsByNode.get(joiner)
  const hasSource = [...countsByNode].some(
    ([id, counts]) => !holders.includes(id) && counts === own,
  )
  const isAhead = (id: NodeId) => tokensIn(own) >= tokensIn(countsByNode.get(id))
  return hasEnded && hasSource && holders.every(isAhead)
}

function tokensIn(counts = ''): number {
  return [...counts.matchAll(/:(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0)
}

function entriesOf(nodes: ReadonlyMap<NodeId, Node>, nowMs: number): ActorEntry[] {
  const entries = new Map<string, ActorEntry>()
  for (const [id, node] of nodes) collectEntries(id, node, nodes, nowMs, entries)
  return [...entries.values()]
}

function collectEntries(
  id: NodeId,
  { limiter }: Node,
  nodes: ReadonlyMap<NodeId, Node>,
  nowMs: number,
  into: Map<string, ActorEntry>,
): void {
  for (const { rule, store } of limiter.rules) {
    const { table } = store
    for (let key = 0; key < table.highWaterRow; key++) {
      if (!table.hasFlag(key, HEAD)) continue
      for (let row = key; row !== NO_ROW; row = table.next(row)) {
        if (table.actor(row) === ELSEWHERE) continue
        const counts = liveCounts(store, row, nowMs)
        if (counts === '') continue
        const hashHi = table.hi(row)
        const { node, incarnation, credit } = limiter.actors.get(table.actor(row))
        const name = `${rule.name} ${hashHi} ${table.lo(row)} ${node} ${incarnation} ${credit}`
        const hasEnded = nodes.get(node)?.replica.membership.self.incarnation !== incarnation
        const create = () => ({ hashHi, writer: node, hasEnded, countsByNode: new Map() })
        getOrCreate(into, name, create).countsByNode.set(id, counts)
      }
    }
  }
}

function liveCounts({ limits, counters }: KeyStore, row: number, nowMs: number): string {
  return limits
    .flatMap((limit, index) => {
      const counts = counters[index] as SlicedCounters
      const current = sliceAt(limit, nowMs)
      const live = Array.from({ length: limit.slices }, (_, age) => {
        const slice = oldestLive(limit, current) + 1 + age
        const count = counts.count(row, slice)
        return count === 0 ? [] : [`${index}/${slice}:${count}`]
      })
      return live.flat()
    })
    .join(' ')
}
