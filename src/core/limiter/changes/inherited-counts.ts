import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../algorithms/limit-algorithm.ts'
import type { KeyHash } from '../key-hash.ts'
import { ELSEWHERE, OWN_ACTORS, SELF } from '../store/actor-table.ts'
import { creditAll } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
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
  let row = source.table.find(sourceKey.hi, sourceKey.lo)
  const order = orderBetween(target, source.roles, target.roles)
  for (; row !== NO_ROW; row = source.table.next(row)) {
    const actor = source.table.actor(row)
    if (actor === ELSEWHERE) continue
    const key = target.ensureKeyIfRoom(targetKey.hi, targetKey.lo, actor)
    const targetRow = key === NO_ROW ? NO_ROW : target.ensureActorRowIfRoom(key, actor)
    if (targetRow === NO_ROW) return
    for (const [index, limit] of target.limits.entries()) {
      const counters = source.counters[order?.[index] ?? index] as SlicedCounters
      const current = sliceAt(limit, nowMs)
      for (let slice = oldestLive(limit, current); slice <= current; slice++) {
        target.raiseCount(targetRow, index, slice, counters.count(row, slice))
      }
    }
    if (OWN_ACTORS.includes(actor)) target.markDirty(key, 0)
  }
}

export function haveEqualSlices(one: readonly Limit[], other: readonly Limit[]): boolean {
  return (
    one.length === other.length &&
    one.every(({ sliceMs }, index) => sliceMs === other[index]?.sliceMs)
  )
}

/**
 * Moves the tokens in use of one key to other limits, which this node decides from now on. They are
 * given back in the table of the previous limits, so that no node counts them twice. Tokens of several
 * tables together are no more than the new burst: peers would refuse a higher count.
 */
export function moveTokens(
  source: KeyStore,
  sourceKey: KeyHash,
  target: KeyStore,
  targetKey: KeyHash,
  nowMs: number,
): void {
  const sourceRow = source.table.find(sourceKey.hi, sourceKey.lo)
  if (sourceRow === NO_ROW) return
  const previous = source.ofKey(sourceRow)
  previous.grantedLeases.expireNow(previous, sourceRow, nowMs)
  const tokens = target.limits.map((_, index) => tokensInUse(previous, sourceRow, index, nowMs))
  if (tokens.some((amount) => amount > 0)) {
    for (let index = 0; index < previous.limits.length; index++) {
      creditAll(previous, sourceRow, index, nowMs)
    }
    const row = target.ensureKey(targetKey.hi, targetKey.lo, SELF, nowMs)
    if (row !== NO_ROW) {
      const moved = tokens.map((amount, index) => Math.min(amount, room(target, row, index, nowMs)))
      admitMoved(target, row, moved, nowMs)
    }
  }
  previous.deactivateBucket(sourceRow, nowMs)
}

/** Tokens that can still move to a key. It is active as soon as tokens of one table have moved. */
function room(target: KeyStore, row: number, index: number, nowMs: number): number {
  const { burst } = (target.limits[index] as Limit).policy
  const isActive = target.table.hasFlag(row, ACTING)
  return isActive ? Math.max(0, burst - tokensInUse(target, row, index, nowMs)) : burst
}

/** Tokens in use by the limit with the same index, or by the last limit. */
function tokensInUse(source: KeyStore, row: number, index: number, nowMs: number): number {
  const at = Math.min(index, source.limits.length - 1)
  return Math.ceil(
    source.conservativeLevel(row, at, nowMs) / (source.limits[at] as Limit).tokenUnits,
  )
}

/** For the deciding node: its own counts contain the tokens from now on. */
function admitMoved(target: KeyStore, key: number, tokens: readonly number[], nowMs: number): void {
  if (!target.table.hasFlag(key, ACTING)) target.activateBucket(key, nowMs)
  const row = target.ensureActorRow(key, SELF, nowMs)
  for (const [index, amount] of tokens.entries()) {
    const limit = target.limits[index] as Limit
    const level = target.level(key, index, nowMs) + amount * limit.tokenUnits
    if (row !== NO_ROW) {
      const slice = sliceAt(limit, nowMs)
      const counted = (target.counters[index] as SlicedCounters).count(row, slice)
      target.raiseCount(row, index, slice, counted + amount)
    }
    target.setLevel(key, index, level, nowMs)
  }
  target.markDirty(key, Math.max(...tokens))
}
