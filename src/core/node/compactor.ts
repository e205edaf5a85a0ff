import { COMPARISON_INTERVAL_MS } from '../../../cluster/anti-entropy/resource-limits.ts'
import type { Replica } from '../../../cluster/replica.ts'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import { type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import type { Scope, StartRange } from '../../../crdt/summary.ts'
import type { Limiter } from '../limiter/limiter.ts'
import { ACTORS_MAX } from '../limiter/store/actor-table.ts'
import { compactKey } from '../limiter/store/compaction.ts'
import type { KeyStore } from '../limiter/store/key-store.ts'
import { type ScanCursor, visitKeys } from '../limiter/sync/repair-scan.ts'
import { PERSISTED_RETENTION_MS_MIN, retentionMs } from '../limiter/tables/persisted-rules.ts'

/**
 * The counts of former nodes become summaries when the ring has not changed for this time. Shorter: nodes
 * write them anew after each step of a deployment.
 */
export const COMPACTION_AFTER_MS = 120_000
/** The same if a table is running out of room. Shorter: a replica may not have all counts yet. */
export const URGENT_COMPACTION_AFTER_MS = 10_000
/** A cluster writes its first summaries when it has counts of this many former nodes. */
const COMPACTION_NODES_MIN = 32

/** One pass through all tables of slow limits. */
interface Pass {
  readonly ranges: ReadonlyMap<Scope, StartRange>
  readonly cursor: ScanCursor
}

/**
 * Decides when the counts of former nodes become summaries. The starts of the members divide time into
 * ranges, and all processes inside a range have ended. Nodes with the same members get the same
 * ranges, so each node writes the same summaries without sending them. Only the first range may begin
 * later at a node that has never had counts of the first process, until it gets a summary from a peer.
 */
export class Compactor {
  readonly #limiter: Limiter
  readonly #replica: Replica
  readonly #afterMs: number
  /** The starts of members that were unreachable. They may still run after they are forgotten. */
  readonly #vanished = new Map<NodeId, number>()
  /** The last time at which a member was dead and could still be running. */
  #missedMs = Number.NEGATIVE_INFINITY
  #nextMs = 0
  #pass: Pass | undefined
  /** Actors in the tables of fast limits remain after a pass, and must not cause the next one. */
  #lastRanges = ''

  constructor(limiter: Limiter, replica: Replica, afterMs: number = COMPACTION_AFTER_MS) {
    this.#afterMs = afterMs
    this.#limiter = limiter
    this.#replica = replica
  }

  tick(nowMs: number): void {
    if (this.#pass !== undefined) this.#continue(this.#pass, nowMs)
    if (nowMs < this.#nextMs) return
    this.#nextMs = nowMs + URGENT_COMPACTION_AFTER_MS / 4
    this.#noteVanished(nowMs)
    if (this.#pass === undefined && this.#isCalm(URGENT_COMPACTION_AFTER_MS, nowMs))
      this.#start(nowMs)
  }

  #noteVanished(nowMs: number): void {
    const { membership } = this.#replica
    const unreachable = membership.unreachable(nowMs)
    if ([...unreachable.keys()].some((id) => membership.record(id)?.state === 'dead'))
      this.#missedMs = nowMs
    for (const id of new Set([...unreachable.keys(), ...this.#vanished.keys()])) {
      const record = membership.record(id)
      // An operator may have dismissed it by mistake.
      if (record === undefined || record.state === 'left') continue
      if (!unreachable.has(id)) this.#vanished.delete(id)
      else if (this.#vanished.size < MEMBERS_MAX)
        this.#vanished.set(id, startOfIncarnation(record.incarnation))
    }
  }

  /**
   * Summaries merge by their maximum, so all counts must have reached their replicas before.
   * After a split, a node may hear that the missed members have left before it hears of the nodes that
   * have replaced them.
   */
  #isCalm(forMs: number, nowMs: number): boolean {
    const { membership } = this.#replica
    // A peer that is late compares with one member in each interval.
    const comparisonsMs = membership.linkCount * COMPARISON_INTERVAL_MS
    return (
      !this.#replica.movesCounts &&
      membership.self.state === 'active' &&
      nowMs - membership.ringChangedMs >= forMs + comparisonsMs &&
      membership.unreachable(nowMs).size === 0 &&
      nowMs - this.#missedMs >= URGENT_COMPACTION_AFTER_MS + comparisonsMs
    )
  }

  #start(nowMs: number): void {
    const ranges = this.#findRanges()
    const isUrgent = ranges.size >= ACTORS_MAX / 16
    if (ranges.size === 0 || !(isUrgent || this.#isWanted(nowMs))) return
    const text = JSON.stringify([...ranges])
    if (text !== this.#lastRanges) this.#pass = { ranges, cursor: { rule: 0, row: 0 } }
    this.#lastRanges = text
  }

  /** A few former nodes take little room, so a cluster of lasting nodes needs no summaries. */
  #isWanted(nowMs: number): boolean {
    const { actors } = this.#limiter
    const { membership, seedContact } = this.#replica
    const former = actors.nodes().filter((id) => !membership.possiblyAlive().has(id))
    const hasOwn = actors.scopes().some(({ isSummary, isRestored }) => isSummary && !isRestored)
    const hasMany = hasOwn || former.length >= COMPACTION_NODES_MIN
    const needsRoom = former.length > 0 && this.#slowStores().some(isHalfFull)
    return (
      (needsRoom || (hasMany && this.#isCalm(this.#afterMs, nowMs))) && !seedContact.mayHideNodes
    )
  }

  /** The range of each actor that is inside one, unless it is the summary of that range. */
  #findRanges(): Map<Scope, StartRange> {
    const { membership } = this.#replica
    const scopes = this.#limiter.actors
      .scopes()
      .filter(({ fromMs, isRestored }) => fromMs > 0 && !isRestored)
    // The first range claims no time before this cluster, or the use in a backup would seem to be in it.
    const firstMs = Math.min(...scopes.map(({ fromMs }) => fromMs))
    const startsMs = membership.records
      .filter(({ state }) => state !== 'left')
      .map(({ incarnation }) => startOfIncarnation(incarnation))
      .concat(0, ...this.#vanished.values())
      .sort((a, b) => a - b)
    const ranges = new Map<Scope, StartRange>()
    for (const scope of scopes) {
      const next = startsMs.findIndex((startMs) => startMs >= scope.fromMs)
      if (next < 1) continue
      const fromMs = next === 1 ? firstMs : (startsMs[next - 1] as number) + 1
      const range = { fromMs, toMs: startsMs[next] as number }
      const isEqual = range.fromMs === scope.fromMs && range.toMs === scope.toMs
      if (scope.toMs <= range.toMs && !isEqual) ranges.set(scope, range)
    }
    return ranges
  }

  #continue({ ranges, cursor }: Pass, nowMs: number): void {
    const rows = this.#replica.budget.take('compaction', nowMs)
    if (rows === 0) return
    const stores = () => this.#slowStores()
    const next = visitKeys(stores, cursor, rows, (store, key) =>
      compactKey(store, key, (scope) => ranges.get(scope), nowMs),
    )
    this.#pass = next && { ranges, cursor: next }
  }

  #slowStores(): KeyStore[] {
    const { tables, slots } = this.#limiter
    // The records of slots are no sums.
    return tables
      .map(({ store }) => store)
      .filter((store) => store !== slots && retentionMs(store) > PERSISTED_RETENTION_MS_MIN)
  }
}

/** The next deployment can add a row to each key. */
function isHalfFull({ table }: KeyStore): boolean {
  return 2 * table.rowCount >= table.rowsMax
}
