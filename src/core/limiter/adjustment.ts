import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { currentDecision, unusedKeyDecision } from './admission.ts'
import { countedLevel } from './algorithms/counted-level.ts'
import { isHistory } from './algorithms/history.ts'
import { countedUnits, uncountedTokens } from './changes/derived-level.ts'
import { decideFromNowOn, isOverfilled, updateElsewhere } from './changes/limit-change.ts'
import {
  isWindow,
  lastUseMs,
  neededMs,
  ringOfKey,
  type TableRow,
  tokensInUse,
} from './changes/use-elsewhere.ts'
import type { CounterAdjustment } from './check.ts'
import type { Decision } from './decision.ts'
import { drain } from './drain.ts'
import type { KeyHash } from './key-hash.ts'
import type { Limit } from './limit.ts'
import { penalise } from './penalty.ts'
import { countsPermits, hasPermitsAndTokens, returnsOnlyPermits } from './permits.ts'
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

/**
 * Applies an adjustment, which no limit refuses. `others`: the key in the other tables of its rule.
 * Returns the state of the key afterwards.
 */
export function adjust(
  store: KeyStore,
  others: readonly TableRow[],
  action: CounterAdjustment,
  key: KeyHash,
  cost: number,
  nowMs: number,
  ageMs = 0,
  isSettlement = false,
): Decision {
  if (action === 'penalise') return penalise(store, key, cost, nowMs)
  const row = store.table.find(key.hi, key.lo)
  if (row === NO_ROW) return unusedKeyDecision(store.limits)
  decideFromNowOn(store, row, nowMs)
  if (action === 'reset') reset(store, row, others, nowMs)
  else if (action === 'drain') drain(store, row, cost, nowMs)
  else if (cost > 0) {
    const takenMs = action === 'undo' ? nowMs - ageMs : undefined
    const isForPermits = returnsOnlyPermits(store.limits, action, isSettlement)
    refund(store, row, others, cost, nowMs, takenMs, isForPermits ? countsPermits : anyLimit)
  }
  return currentDecision(store, row, nowMs)
}

/** Selects the limits that get tokens back. */
type LimitFilter = (limit: Limit) => boolean

const anyLimit: LimitFilter = () => true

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
  takenMs: number | undefined,
  isRefunded: LimitFilter,
): void {
  const before = store.limits.map((_, index): UnitsInUse => {
    const counted = countedUnits(store, row, index, nowMs)
    // With a partition multiplier, the level is above the counts because of the extra charge.
    const isMultiplied = store.table.hasFlag(row, PARTITION_MULTIPLIED)
    const uncounted = isMultiplied ? 0 : uncountedTokens({ store, row }, index, others, nowMs)
    return { level: store.level(row, index, nowMs), counted, uncounted }
  })
  const isInUse = store.limits.map((limit, index) => {
    if (!isRefunded(limit)) return false
    return takenMs === undefined || mayBeInUse(store, row, index, takenMs, nowMs)
  })
  const isFromExcess = takenMs !== undefined && wasOverfilledSince(store, row, takenMs, nowMs)
  const copiedTokens = (index: number) => {
    return others.length > 0 ? tokensInUse(store, row, index, others, nowMs).elsewhere : 0
  }
  const copied = isInUse.map((mayBe, index) => (mayBe ? 0 : copiedTokens(index)))
  // A permit is not credited to limits without permits.
  const alike = others.filter((other) => {
    return other.store.limits.some((limit) => isRefunded(limit) && !isHistory(limit))
  })
  const elsewhere =
    alike.length > 0
      ? returnElsewhere(store, row, alike, isInUse, cost, nowMs, takenMs, isRefunded)
      : NOTHING_ELSEWHERE
  const credited = store.limits.map((limit, index) => {
    if (!isRefunded(limit)) return 0
    if (!isInUse[index]) {
      const left = cost - elsewhere.credited
      return creditEndedWindow(store, row, index, left, nowMs, takenMs as number)
    }
    const left = Math.max(0, cost - (elsewhere.returned[index] ?? 0))
    const { level, uncounted } = before[index] as UnitsInUse
    const isEmptied = level <= cost * limit.tokenUnits
    // In a sliding window, the uncounted tokens of a penalty stay in use for a whole window.
    // Counted tokens from before the penalty are older, so they are given back first.
    const isOldestFirst = limit.algorithm.derivesLevelFromCounts && others.length === 0
    const older = isOldestFirst && uncounted > 0 ? tokensUntilAddition(store, row, index, nowMs) : 0
    // If the refund empties the limit, as many counted tokens as possible are credited. The counts
    // would otherwise keep tokens that a limit with a longer memory still sees.
    const isDue = isEmptied || isHistory(limit)
    const due = isDue ? left : Math.min(left, Math.max(older, cost - uncounted))
    return creditTokens(store, row, index, due, nowMs, takenMs) + uncounted
  })
  if (others.length > 0) {
    // The rest may be in use by former limits.
    const left = cost - elsewhere.credited - Math.max(...credited)
    creditOthers(store, alike, left, nowMs, takenMs, isRefunded)
    const permits = store.limits.map((limit, index) => {
      const isBesideTokens = !isHistory(limit) && hasPermitsAndTokens(store.limits)
      if (!countsPermits(limit) || !isBesideTokens) return undefined
      const { counted } = before[index] as UnitsInUse
      return { held: Math.max(0, counted - (isInUse[index] ? cost : 0)), takenMs }
    })
    updateElsewhere(store, row, others, nowMs, permits)
  }
  for (const [index, { level }] of before.entries()) {
    const limit = store.limits[index] as Limit
    if (isHistory(limit) || !isRefunded(limit)) continue
    if (!isInUse[index]) {
      // Use under former limits may count later than it happened, and thus in the present window.
      const returned = (copied[index] as number) - copiedTokens(index)
      if (returned > 0 && !limit.algorithm.derivesLevelFromCounts)
        lowerWindow(store, row, index, level, returned, nowMs)
      continue
    }
    lowerLevel(store, row, index, level, cost, nowMs)
    if (!isFromExcess || limit.drainPerMs === 0) continue
    const counted = Math.min(level, store.replicatedLevel(row, index, nowMs))
    if (counted > store.level(row, index, nowMs)) store.setLevel(row, index, counted, nowMs)
  }
}

/**
 * Whether tokens from `takenMs` are among those that former limits have admitted, of which not all
 * fit into the buckets. Those that do not fit are given back first: after 11,000 were reserved and the
 * burst was lowered to 5,000, settling 4,500 leaves 500.
 */
function wasOverfilledSince(store: KeyStore, row: number, takenMs: number, nowMs: number): boolean {
  const changedMs = store.overfilledKeys.changedMs(row)
  if (changedMs > 0) return takenMs < changedMs
  const isEarlier = store.limits.some(
    ({ sinceMs = 0 }) => takenMs < sinceMs && Number.isFinite(sinceMs),
  )
  return isEarlier && isOverfilled(store, row, nowMs)
}

/**
 * Tokens in a sliding window that were counted up to the last penalty that did not fit into the
 * counts.
 */
function tokensUntilAddition(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const last = sliceAt(limit, store.bucketTimeMs(row, index))
  let tokens = 0
  let slice = limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
  for (; slice <= last; slice++) tokens += store.netCount(row, index, slice)
  return tokens
}

/** The tokens of a refund that were credited in other tables of the rule. */
interface ReturnedElsewhere {
  readonly credited: number
  /** For each limit, the tokens that therefore need no credit in this table. */
  readonly returned: readonly number[]
}

const NOTHING_ELSEWHERE: ReturnedElsewhere = { credited: 0, returned: [] }

/**
 * A refund gives tokens back in a fixed order: see `creditTokens`. This function credits those of
 * them that were counted in other tables, when the key had other limits.
 */
function returnElsewhere(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  isInUse: readonly boolean[],
  cost: number,
  nowMs: number,
  takenMs: number | undefined,
  isRefunded: LimitFilter,
): ReturnedElsewhere {
  const due = store.limits.map((limit, index) => {
    if (isHistory(limit) || !isInUse[index]) return 0
    return tokensToCreditElsewhere(store, row, index, cost, nowMs, takenMs)
  })
  const startsMs = due.map((tokens, index) => {
    return tokens > 0 ? inUseSinceMs(store, row, index, nowMs) : nowMs
  })
  const inUse = () => due.map((_, index) => tokensInUse(store, row, index, others, nowMs).elsewhere)
  const before = inUse()
  const sinceMs = Math.min(...startsMs)
  const credited = creditOthers(
    store,
    others,
    Math.max(...due),
    nowMs,
    takenMs,
    isRefunded,
    sinceMs,
  )
  const now = inUse()
  const returned = due.map((tokens, index) => {
    return Math.max(tokens, (before[index] as number) - (now[index] as number))
  })
  return { credited, returned }
}

/**
 * Credits tokens in the other tables of the rule, and returns how many it has found there. A table
 * may remember more tokens for one limit than for another, so the search is separate for each
 * limit.
 */
function creditOthers(
  present: KeyStore,
  others: readonly TableRow[],
  tokens: number,
  nowMs: number,
  takenMs: number | undefined,
  isRefunded: LimitFilter,
  sinceMs = 0,
): number {
  if (tokens <= 0) return 0
  const limits = present.limits.filter(isRefunded).sort((a, b) => neededMs(b) - neededMs(a))
  const left = limits.map(() => tokens)
  const isNewestFirst = !limits.some((limit) => isWindow(limit) && !isHistory(limit))
  for (const { store, row } of inOrder(others, isNewestFirst, nowMs)) {
    const rings = limits.map((limit) => ringOfKey(limit, { store, row }, nowMs))
    const credited = store.limits.map((limit, index) => {
      const due = left.filter((_, at) => rings[at] === index)
      if (due.length === 0 && !isRefunded(limit)) return 0
      // Of several limits that read these counts, the longest knows best what is still to return.
      const rest = Math.max(0, due[0] ?? left[0] ?? 0)
      return creditTokens(store, row, index, rest, nowMs, takenMs, isNewestFirst, sinceMs)
    })
    for (const [at, ring] of rings.entries()) {
      left[at] = (left[at] as number) - (credited[ring] as number)
    }
  }
  return tokens - Math.min(...left)
}

/** Sorts the tables by the time at which the key was last used in them. */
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
  /** In tokens. A refund usually gives them back first, and needs no credit for them. */
  readonly uncounted: number
}

/** Sets the level after a refund. `level`: what was in use before. */
function lowerLevel(
  store: KeyStore,
  row: number,
  index: number,
  level: number,
  cost: number,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  const units = cost * limit.tokenUnits
  const weight = store.partitionMultiplier(row)
  const counted = countedLevel(limit, store, row, index, nowMs)
  const left = Math.min(counted, level - units)
  store.setLevel(row, index, levelAfterReturn(limit, weight, level, units, left), nowMs)
}

/** Takes tokens from a window only as far as it has them: its counts may include earlier ones. */
function lowerWindow(
  store: KeyStore,
  row: number,
  index: number,
  level: number,
  tokens: number,
  nowMs: number,
): void {
  const counted = countedLevel(store.limits[index] as Limit, store, row, index, nowMs)
  if (counted < level) store.setLevel(row, index, Math.max(counted, level - tokens), nowMs)
}

/** Gives everything back: the key is in the same state as a new one. */
function reset(store: KeyStore, row: number, others: readonly TableRow[], nowMs: number): void {
  for (const place of [{ store, row }, ...others]) {
    for (let index = 0; index < place.store.limits.length; index++) {
      creditAll(place.store, place.row, index, nowMs)
    }
  }
  store.clearElsewhere(row)
  store.loweredLevels?.remove(row)
  for (let index = 0; index < store.limits.length; index++) store.setLevel(row, index, 0, nowMs)
  // Sends the credits at once. Until they arrive, other nodes may repeat cached refusals.
  store.markDirty(row)
}
