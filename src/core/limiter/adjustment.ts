import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { currentDecision, unusedKeyDecision } from './admission.ts'
import { countedLevel } from './algorithms/counted-level.ts'
import { isHistory } from './algorithms/history.ts'
import type { Adjustment } from './check.ts'
import type { Decision } from './decision.ts'
import { DRAIN_AGE_MS, drain } from './drain.ts'
import type { KeyHash } from './key-hash.ts'
import type { Limit } from './limit.ts'
import { penalise } from './penalty.ts'
import {
  creditAll,
  creditEndedWindow,
  creditTokens,
  inUseSinceMs,
  levelAfterReturn,
  mayBeInUse,
  tokensToCreditElsewhere,
} from './store/credit.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from './store/key-table.ts'
import { countedUnits, decideFromNowOn, updateElsewhere } from './store/limit-change.ts'
import { isWindow, lastUseMs, ringFor, type TableRow, tokensInUse } from './store/use-elsewhere.ts'

/**
 * Applies an adjustment, which no limit refuses. `others`: the key in the other tables of its rule.
 * Returns the state of the key afterwards.
 */
export function adjust(
  store: KeyStore,
  others: readonly TableRow[],
  action: Adjustment,
  key: KeyHash,
  cost: number,
  nowMs: number,
  ageMs = 0,
): Decision {
  if (action === 'penalise') return penalise(store, key, cost, nowMs)
  const row = store.table.find(key.hi, key.lo)
  if (row === NO_ROW) return unusedKeyDecision(store.limits)
  decideFromNowOn(store, row, nowMs)
  if (action === 'reset') reset(store, row, others, nowMs)
  else if (cost > 0)
    refund(store, row, others, cost, nowMs, action === 'undo' ? nowMs - ageMs : undefined)
  else if (ageMs >= DRAIN_AGE_MS) drain(store, row, ageMs - DRAIN_AGE_MS, nowMs)
  return currentDecision(store, row, nowMs)
}

/**
 * Gives tokens back, at most those in use, so that never more than the burst is available. If the
 * tokens were requested at `takenMs` and taken in a window that has ended, there is nothing to give
 * back.
 */
function refund(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  cost: number,
  nowMs: number,
  takenMs?: number,
): void {
  const before = store.limits.map((_, index): UnitsInUse => {
    const counted = countedUnits(store, row, index, nowMs)
    return { level: store.level(row, index, nowMs), counted }
  })
  const isInUse = store.limits.map((_, index) => {
    return takenMs === undefined || mayBeInUse(store, row, index, takenMs, nowMs)
  })
  const elsewhere =
    others.length > 0
      ? returnElsewhere(store, row, others, isInUse, cost, nowMs, takenMs)
      : NOTHING_ELSEWHERE
  const credited = store.limits.map((limit, index) => {
    if (!isInUse[index]) {
      const left = cost - elsewhere.credited
      return creditEndedWindow(store, row, index, left, nowMs, takenMs as number)
    }
    const left = Math.max(0, cost - (elsewhere.returned[index] ?? 0))
    const uncounted = uncountedTokens(store, row, limit, before[index] as UnitsInUse)
    const isEmptied = (before[index] as UnitsInUse).level <= cost * limit.tokenUnits
    // In a sliding window a penalty is in use until its time has passed, so older tokens come first.
    const isOldestFirst = limit.algorithm.derivesLevelFromCounts && others.length === 0
    const older = isOldestFirst && uncounted > 0 ? tokensUntilAddition(store, row, index, nowMs) : 0
    // If nothing is left in use, the counts must keep nothing either. Other limits remember for longer.
    const isDue = isEmptied || isHistory(limit)
    const due = isDue ? left : Math.min(left, Math.max(older, cost - uncounted))
    return creditTokens(store, row, index, due, nowMs, takenMs) + uncounted
  })
  if (others.length > 0) {
    creditOthers(store, others, cost - elsewhere.credited - Math.max(...credited), nowMs, takenMs)
    const owed = before.map(({ level }, index) => {
      return level - cost * (store.limits[index] as Limit).tokenUnits
    })
    updateElsewhere(store, row, others, owed, nowMs)
  }
  for (const [index, { level }] of before.entries()) {
    const isCounted = isInUse[index] && !isHistory(store.limits[index] as Limit)
    if (isCounted) lowerLevel(store, row, index, level, cost, others.length > 0, nowMs)
  }
}

/** Tokens in a sliding window that were counted before the last penalty above the maximum. */
function tokensUntilAddition(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const last = sliceAt(limit, store.bucketTimeMs(row, index))
  let tokens = 0
  let slice = limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
  for (; slice <= last; slice++) tokens += store.netCount(row, index, slice)
  return tokens
}

/** Tokens of a refund that other tables of the rule have returned. */
interface ReturnedElsewhere {
  readonly credited: number
  /** By limit: those that need not be returned here. */
  readonly returned: readonly number[]
}

const NOTHING_ELSEWHERE: ReturnedElsewhere = { credited: 0, returned: [] }

/** Returns the tokens that were counted in other tables and are due first. */
function returnElsewhere(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  isInUse: readonly boolean[],
  cost: number,
  nowMs: number,
  takenMs: number | undefined,
): ReturnedElsewhere {
  const due = store.limits.map((limit, index) => {
    if (isHistory(limit) || !isInUse[index]) return 0
    const inOrder = tokensToCreditElsewhere(store, row, index, cost, nowMs, takenMs)
    return Math.max(inOrder, excessElsewhere(store, row, index, others, cost, nowMs))
  })
  const startsMs = due.map((tokens, index) => {
    return tokens > 0 ? inUseSinceMs(store, row, index, nowMs) : nowMs
  })
  const inUse = () => due.map((_, index) => tokensInUse(store, row, index, others, nowMs).elsewhere)
  const before = inUse()
  const sinceMs = Math.min(...startsMs)
  const credited = creditOthers(store, others, Math.max(...due), nowMs, takenMs, sinceMs)
  const now = inUse()
  const returned = due.map((tokens, index) => {
    return Math.max(tokens, (before[index] as number) - (now[index] as number))
  })
  return { credited, returned }
}

/**
 * Tokens of a refund for which a window has not counted enough itself. A full window has no room for those
 * that were counted elsewhere.
 */
function excessElsewhere(
  store: KeyStore,
  row: number,
  index: number,
  others: readonly TableRow[],
  cost: number,
  nowMs: number,
): number {
  if ((store.limits[index] as Limit).drainPerMs > 0) return 0
  const { here, elsewhere } = tokensInUse(store, row, index, others, nowMs)
  return Math.max(0, Math.min(elsewhere, cost - here))
}

/**
 * Returns tokens that were counted in other tables of the rule. Says how many are found there. A table may
 * know more tokens for some limits than for others, so each limit finds its own.
 */
function creditOthers(
  { limits }: KeyStore,
  others: readonly TableRow[],
  tokens: number,
  nowMs: number,
  takenMs: number | undefined,
  sinceMs = 0,
): number {
  if (tokens <= 0) return 0
  const left = limits.map(() => tokens)
  const isNewestFirst = !limits.some((limit) => isWindow(limit) && !isHistory(limit))
  for (const { store, row } of inOrder(others, isNewestFirst, nowMs)) {
    const rings = limits.map((limit) => ringFor(limit, store.limits))
    const credited = store.limits.map((_, index) => {
      const due = left.filter((_, at) => rings[at] === index)
      const most = Math.max(...(due.length > 0 ? due : left))
      return creditTokens(store, row, index, most, nowMs, takenMs, isNewestFirst, sinceMs)
    })
    for (const [at, ring] of rings.entries()) {
      left[at] = (left[at] as number) - (credited[ring] as number)
    }
  }
  return tokens - Math.min(...left)
}

/** The tables by the last use of the key there. */
function inOrder(
  others: readonly TableRow[],
  isNewestFirst: boolean,
  nowMs: number,
): readonly TableRow[] {
  const used = others.map((other) => ({ other, atMs: lastUseMs(other.store, other.row, nowMs) }))
  used.sort((a, b) => (isNewestFirst ? b.atMs - a.atMs : a.atMs - b.atMs))
  return used.map(({ other }) => other)
}

/** Units of a limit in use before a refund, and those of them that the counts contain. */
interface UnitsInUse {
  readonly level: number
  readonly counted: number
}

/**
 * Tokens of a penalty that the counts do not contain: usually they are given back first. The extra charge of a
 * partition share is no usage, and the counts must not keep the tokens that it was for.
 */
function uncountedTokens(
  { table }: KeyStore,
  row: number,
  { tokenUnits }: Limit,
  { level, counted }: UnitsInUse,
): number {
  if (table.hasFlag(row, PARTITION_MULTIPLIED)) return 0
  return Math.max(0, Math.floor((level - counted) / tokenUnits))
}

/** Sets the level after a refund. `level`: what was in use before. */
function lowerLevel(
  store: KeyStore,
  row: number,
  index: number,
  level: number,
  cost: number,
  hasOthers: boolean,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  const units = cost * limit.tokenUnits
  const weight = store.partitionMultiplier(row)
  const counted = countedLevel(limit, store, row, index, nowMs)
  // Other limits may have admitted more than a full window has room for. This is given back first.
  const hasExcess = hasOthers && weight === 1 && level >= limit.capacityUnits && isWindow(limit)
  const left = Math.min(
    counted,
    hasExcess && !limit.algorithm.opensOnFirstHit ? level : level - units,
  )
  store.setLevel(row, index, levelAfterReturn(limit, weight, level, units, left), nowMs)
}

/** Gives everything back: the key is in the same state as a new one. */
function reset(store: KeyStore, row: number, others: readonly TableRow[], nowMs: number): void {
  for (const place of [{ store, row }, ...others]) {
    for (let index = 0; index < place.store.limits.length; index++) {
      creditAll(place.store, place.row, index, nowMs)
    }
  }
  store.clearElsewhere(row)
  for (let index = 0; index < store.limits.length; index++) store.setLevel(row, index, 0, nowMs)
  // Until then, other nodes may repeat refusals from before.
  store.markDirty(row)
}
