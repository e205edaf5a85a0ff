import { owedTokens } from '../../../../crdt/fold.ts'
import type { SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import { countsPermits } from '../adjustments/permits.ts'
import { hasBillingDay, periodOf, sliceOfEarlierUse } from '../algorithms/billing-window.ts'
import { countedSince } from '../algorithms/counted-level.ts'
import { isHistory } from '../algorithms/history.ts'
import type { Limit } from '../limit.ts'
import { DEBT_CREDIT, ELSEWHERE } from './actor-table.ts'
import type { KeyStore } from './key-store.ts'
import { ACTING, NO_ROW } from './key-table.ts'

/**
 * Credits are admitted tokens that were given back. They are written into the slices of the
 * admissions that they cancel, and never exceed them. For each slice, all actors together then hold
 * the tokens that were admitted in it and not given back.
 *
 * - With a meter that drains, the newest admissions are cancelled. If c tokens are missing in any
 *   one slice, the level is at most c lower than before, which is the decider's own level now.
 * - With a window, the oldest admissions are cancelled. The returned token may belong to a newer
 *   one, which then counts for longer, so no node counts too little. If the time of the admission
 *   is known, its slice is used. Otherwise, while one client keeps taking and giving back, the
 *   tokens that other clients keep would always count as the newest ones.
 * - Permits without a time are cancelled in the order of `permitSlices`.
 *
 * If there is no room for a credit, replicas do not learn of it and are stricter.
 *
 * Returns the number of credited tokens. The caller credits the rest in the other tables of the
 * rule. For those calls, `isNewestFirst` is the order of the limits that apply now, and tokens from
 * before `sinceMs` are skipped, because these limits no longer count them.
 */
export function creditTokens(
  store: KeyStore,
  key: number,
  index: number,
  tokens: number,
  nowMs: number,
  takenMs?: number,
  isNewestFirst = drains(store, index) ||
    (takenMs === undefined && isCalendarHistory(store, index)),
  sinceMs = 0,
): number {
  const row = tokens === 0 ? NO_ROW : store.ensureCreditRow(key, nowMs)
  if (row === NO_ROW) return 0
  let left = tokens
  const slices = slicesToCredit(store, key, index, nowMs, takenMs, isNewestFirst, sinceMs)
  for (const slice of slices) {
    if (left === 0) break
    const credited = Math.min(left, netCountHere(store, key, index, slice))
    addCredit(store, key, row, index, slice, credited, Math.min(nowMs, takenMs ?? nowMs))
    left -= credited
  }
  // Mark the key as changed only if something was credited. An empty delta would count as the next
  // round, which must replace a lost frame.
  if (left < tokens) store.markDirty(key, tokens - left)
  return tokens - left
}

/** How many of the tokens that a refund returns were counted in other tables of the rule. */
export function tokensToCreditElsewhere(
  store: KeyStore,
  key: number,
  index: number,
  tokens: number,
  nowMs: number,
  takenMs?: number,
): number {
  let left = tokens
  let elsewhere = 0
  for (const slice of slicesToCredit(store, key, index, nowMs, takenMs, drains(store, index))) {
    if (left === 0) break
    const used = Math.min(left, store.netCount(key, index, slice))
    elsewhere += Math.max(0, used - netCountHere(store, key, index, slice))
    left -= used
  }
  return elsewhere
}

/** The history of a calendar. Its oldest slices are periods that have ended, which a refund must not reach first. */
function isCalendarHistory({ limits }: KeyStore, index: number): boolean {
  const limit = limits[index] as Limit
  return isHistory(limit) && limit.calendar !== undefined
}

function drains({ limits }: KeyStore, index: number): boolean {
  return (limits[index] as Limit).drainPerMs > 0
}

/** The slices whose tokens may be in use, in the order in which a refund returns them. */
function* slicesToCredit(
  store: KeyStore,
  key: number,
  index: number,
  nowMs: number,
  takenMs: number | undefined,
  isNewestFirst: boolean,
  sinceMs = 0,
): Iterable<number> {
  const limit = store.limits[index] as Limit
  const current = sliceAt(limit, nowMs)
  // Tokens that are free in a window may still be in use by limits of other tables.
  const oldest = store.table.hasFlag(key, ACTING)
    ? limit.algorithm.oldestActiveSlice(limit, store, key, index, nowMs)
    : Math.max(oldestLive(limit, current), sliceAt(limit, sinceMs))
  if (takenMs === undefined && countsPermits(limit)) {
    yield* permitSlices(oldest, current, sliceAt(limit, store.permitRefusals.timeMs(key)))
    return
  }
  if (isNewestFirst || takenMs === undefined) {
    for (let step = 0; step <= current - oldest; step++)
      yield isNewestFirst ? current - step : oldest + step
    return
  }
  const first = Math.max(oldest, Math.min(current, sliceAt(limit, takenMs)))
  yield* slicesAround(first, sliceAt(limit, takenMs + DECISION_MAX_MS), oldest, current)
}

/**
 * A refund without an age does not say which job has ended, and no order is right for all jobs:
 *
 * - Oldest first, the permit of a crashed job passes to the next job each time, and never expires.
 * - Newest first, the oldest permits of a busy key expire while as many jobs still run. A flood would
 *   add almost the whole limit with each `expires`.
 *
 * So the newest come first, except for those that were held at the last refusal, in the slice `refused`.
 */
function* permitSlices(oldest: number, current: number, refused: number): Iterable<number> {
  let slice = oldest
  for (; slice <= Math.min(refused, current); slice++) yield slice
  for (let newer = current; newer >= slice; newer--) yield newer
}

/**
 * Like `creditTokens`, for tokens of a window that has ended. They are free in it, but other limits
 * may remember them. `others`: the key in the other tables of its rule.
 */
export function creditEndedWindow(
  store: KeyStore,
  key: number,
  index: number,
  tokens: number,
  nowMs: number,
  takenMs: number,
  others: readonly { readonly store: KeyStore; readonly row: number }[] = [],
): number {
  const limit = store.limits[index] as Limit
  const slice = sliceOfEarlierUse(limit, store, key, index, takenMs, nowMs)
  if (slice === undefined) return tokens
  const creditIn = (table: KeyStore, keyRow: number, at: number, most: number): number => {
    const row = most === 0 ? NO_ROW : table.ensureCreditRow(keyRow, nowMs)
    if (row === NO_ROW) return 0
    const credited = Math.min(most, netCountHere(table, keyRow, at, slice))
    addCredit(table, keyRow, row, at, slice, credited, takenMs)
    if (credited > 0) table.markDirty(keyRow, credited)
    return credited
  }
  let rest = tokens - creditIn(store, key, index, tokens)
  if (!hasBillingDay(limit)) return tokens - rest
  // The caller would search other tables by time, and may find the running period first.
  for (const other of others) {
    const at = other.store.limits.findIndex(
      ({ calendar }) => calendar?.name === limit.calendar?.name,
    )
    if (at >= 0) rest -= creditIn(other.store, other.row, at, rest)
  }
  return tokens
}

/**
 * Messages take time, so the owner has taken the tokens of a request shortly before or after the
 * slice `first`, and in `latest` at the latest. The nearest slices come first. Those after `latest`
 * come last, because credits in older slices are the stricter choice.
 */
function* slicesAround(
  first: number,
  latest: number,
  oldest: number,
  current: number,
): Iterable<number> {
  if (first > current) return
  yield first
  let newer = first + 1
  for (let older = first - 1; older >= oldest; older--) {
    yield older
    if (newer <= Math.min(latest, current)) yield newer++
  }
  while (newer <= current) yield newer++
}

/** The time of the oldest admission that the limit may still count. */
export function inUseSinceMs(store: KeyStore, key: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  if (hasBillingDay(limit)) return periodOf(limit, store, key, index, nowMs).startMs
  if (limit.calendar !== undefined) return limit.calendar.at(nowMs).startMs
  return limit.algorithm.oldestActiveSlice(limit, store, key, index, nowMs) * limit.sliceMs
}

/** The longest time between a request and the owner's decision. */
const DECISION_MAX_MS = 1_000

/**
 * Whether tokens that were requested at `takenMs` may still be in use. The owner has taken them a
 * moment later, perhaps just after a new window began. This is assumed if the new window contains
 * all tokens that were counted since `takenMs`. A bucket has them back after its refill time.
 */
export function mayBeInUse(
  store: KeyStore,
  key: number,
  index: number,
  takenMs: number,
  nowMs: number,
): boolean {
  const limit = store.limits[index] as Limit
  const { algorithm, drainPerMs } = limit
  if (drainPerMs > 0) return nowMs - takenMs <= limit.capacityUnits / drainPerMs + DECISION_MAX_MS
  if (hasBillingDay(limit)) return takenMs >= inUseSinceMs(store, key, index, nowMs)
  const slice = sliceAt(limit, takenMs)
  const isActive = slice >= algorithm.oldestActiveSlice(limit, store, key, index, nowMs)
  const isOlder = algorithm.opensOnFirstHit && takenMs < store.bucketTimeMs(key, index)
  if (isActive && !isOlder) return true
  if (algorithm.derivesLevelFromCounts || slice < oldestLive(limit, sliceAt(limit, nowMs)))
    return false
  if (takenMs + DECISION_MAX_MS < inUseSinceMs(store, key, index, nowMs)) return false
  return countedSince(limit, store, key, index, slice) <= store.level(key, index, nowMs)
}

/**
 * Gives back the counted tokens of one limit from the slice `first` on, including counts written by clocks
 * that are ahead.
 */
export function creditAll(
  store: KeyStore,
  key: number,
  index: number,
  first: number,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  const row = store.ensureCreditRow(key, nowMs)
  if (row === NO_ROW) return
  const current = sliceAt(limit, nowMs)
  for (
    let slice = Math.max(first, oldestLive(limit, current));
    slice < current + limit.slices;
    slice++
  ) {
    addCredit(store, key, row, index, slice, netCountHere(store, key, index, slice), nowMs)
  }
  store.markDirty(key, 0)
}

/** Tokens of a slice that all actors together have given back, as far as this node knows. */
export function creditedTokens(store: KeyStore, key: number, index: number, slice: number): number {
  return (store.counters[index] as SlicedCounters).sum(store.rows(key).credits, slice)
}

/** Tokens that were given back in all slices. Of several limits, the one with the most counts. */
export function allCreditedTokens(store: KeyStore, key: number, nowMs: number): number {
  const { credits } = store.rows(key)
  const byLimit = store.counters.map((counters) => {
    const newest = newestSlice(counters, credits, sliceAt(counters.slicing, nowMs))
    let tokens = 0
    for (let age = 0; age < counters.slicing.slices; age++) {
      tokens += counters.sum(credits, newest - age)
    }
    return tokens
  })
  return Math.max(...byLimit)
}

/** `row` has this node's credits. The part that pays a debt is counted apart. */
function addCredit(
  store: KeyStore,
  key: number,
  row: number,
  index: number,
  slice: number,
  tokens: number,
  atMs: number,
): void {
  if (tokens === 0) return
  const counters = store.counters[index] as SlicedCounters
  const add = (to: number, more: number) =>
    store.raiseCount(to, index, slice, counters.count(to, slice) + more, atMs)
  const owed = owedTokens(counters, store.rows(key).debts, slice, tokens)
  const debtRow = owed > 0 ? store.ensureActorRowIfRoom(key, DEBT_CREDIT) : NO_ROW
  const paid = debtRow === NO_ROW ? 0 : add(debtRow, owed)
  add(row, tokens - paid)
}

/** Tokens of a slice that are in use, without those that were counted in other tables. */
export function netCountHere(store: KeyStore, key: number, index: number, slice: number): number {
  const row = store.table.findActorRow(key, ELSEWHERE)
  const elsewhere = row === NO_ROW ? 0 : (store.counters[index] as SlicedCounters).count(row, slice)
  return Math.max(0, store.netCount(key, index, slice) - elsewhere)
}
