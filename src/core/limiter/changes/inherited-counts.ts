import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../algorithms/limit-algorithm.ts'
import type { KeyHash } from '../key-hash.ts'
import { ELSEWHERE, OWN_ACTORS } from '../store/actor-table.ts'
import { removeOverlaps } from '../store/compaction.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { orderBetween } from '../tables/limit-roles.ts'

/**
 * Copies the counts of a key to another table with equally long slices. They stay the counts of their
 * actors, so they count once, also if several nodes copy them, or one node repeatedly.
 */
export function copyCounts(
  source: KeyStore,
  sourceKey: KeyHash,
  target: KeyStore,
  targetKey: KeyHash,
  nowMs: number,
): void {
  const head = source.table.find(sourceKey.hi, sourceKey.lo)
  const order = orderBetween(target, source.roles, target.roles)
  for (let row = head; row !== NO_ROW; row = source.table.next(row)) {
    const actor = source.table.actor(row)
    if (actor === ELSEWHERE) continue
    const known = target.table.find(targetKey.hi, targetKey.lo)
    if (target.table.isFull && target.table.findActorRow(known, actor) === NO_ROW)
      target.evictKey(known, nowMs, source.eviction.worthOf(source, head, nowMs))
    const key = target.ensureKeyIfRoom(targetKey.hi, targetKey.lo, actor)
    const targetRow = key === NO_ROW ? NO_ROW : target.ensureActorRowIfRoom(key, actor)
    if (targetRow === NO_ROW) break
    for (const [index, limit] of target.limits.entries()) {
      const counters = source.counters[order?.[index] ?? index] as SlicedCounters
      const current = sliceAt(limit, nowMs)
      for (let slice = oldestLive(limit, current); slice <= current; slice++) {
        target.raiseCount(targetRow, index, slice, counters.count(row, slice))
      }
    }
    if (source.dates !== undefined) target.dates?.raise(targetRow, source.dates.get(row))
    if (OWN_ACTORS.includes(actor)) target.markDirty(key, 0)
  }
  removeOverlaps(target, target.table.find(targetKey.hi, targetKey.lo), nowMs)
}

export function haveEqualSlices(one: readonly Limit[], other: readonly Limit[]): boolean {
  return (
    one.length === other.length &&
    one.every(({ sliceMs }, index) => sliceMs === other[index]?.sliceMs)
  )
}
