import { hasBillingDay, SAME_PERIOD_SLICES } from '../algorithms/billing-window.ts'
import { isHistory } from '../algorithms/history.ts'
import { updateElsewhere } from '../changes/copied-use.ts'
import { isDated } from '../changes/dated-use.ts'
import { countedUnits } from '../changes/derived-level.ts'
import type { HeldPermits } from '../changes/returned-permits.ts'
import { isWindow, neededMs } from '../changes/source-limit.ts'
import {
  forEachUse,
  lastUseMs,
  sourceIndexOfKey,
  type TableRow,
  tokensInUse,
} from '../changes/use-elsewhere.ts'
import { type LimitUse, lowerLevel, lowerNextWindow } from '../level/refund.ts'
import type { Limit } from '../limit.ts'
import {
  creditEndedWindow,
  creditTokens,
  inUseSinceMs,
  tokensToCreditElsewhere,
} from '../store/credit.ts'
import { countsPermits, hasPermitsAndTokens, hasSameUnit, isMonthOrYear } from './permits.ts'
import { type Refund, refundedLimits, tokensToCredit } from './refund.ts'

/**
 * A refund for a key that had other limits before, and still has counts in their tables (`others`).
 * Each token is credited in the table that has counted it.
 */
export function refundAcrossTables(
  place: TableRow,
  others: readonly TableRow[],
  refund: Refund,
): void {
  const { nowMs } = refund
  const uses = refundedLimits(place, others, refund)
  const permits = permitsAfter(place, uses, refund)
  const endedWindows = uses
    .filter((use) => use.hasWindowEnded)
    .map((use) => ({ use, before: tokensElsewhere(use, others, nowMs) }))

  writeCredits(place, uses, others, refund)
  updateElsewhere(place.store, place.row, others, nowMs, permits)

  for (const use of uses) if (!use.hasWindowEnded) lowerLevel(use, refund.cost, nowMs)
  for (const { use, before } of endedWindows) {
    lowerNextWindow(use, before - tokensElsewhere(use, others, nowMs), nowMs)
  }
}

/**
 * Credits in three steps: tokens of other tables that the present limits count, tokens of this table,
 * and then the rest, which only former limits may still count.
 */
function writeCredits(
  place: TableRow,
  uses: readonly LimitUse[],
  others: readonly TableRow[],
  refund: Refund,
): void {
  const { store, row } = place
  const { cost, nowMs, takenMs, appliesTo } = refund
  // A permit is not credited in a table without permits.
  const tables = others.filter((other) => {
    return other.store.limits.some((limit) => appliesTo(limit) && !isHistory(limit))
  })
  const elsewhere = creditUseElsewhere(place, uses, tables, refund)
  const rest = cost - elsewhere.total
  const returnedHere = uses.map((use, at) => {
    if (use.hasWindowEnded)
      return creditEndedWindow(
        store,
        row,
        use.index,
        rest,
        nowMs,
        takenMs as number,
        isHistory(use.limit) ? [] : tables,
      )
    const restOfLimit = Math.max(0, cost - (elsewhere.byLimit[at] ?? 0))
    const tokens = Math.min(restOfLimit, tokensToCredit(use, cost))
    return creditTokens(store, row, use.index, tokens, nowMs, takenMs) + use.uncounted
  })
  creditTables(place, tables, rest - Math.max(...returnedHere), refund)
}

/**
 * Each limit returns its tokens in a fixed order: see `creditTokens`. This function credits the
 * tokens in that order that other tables have counted. Returns how many it has credited, and for
 * each of `uses` how many tokens therefore need no credit in the present table.
 */
function creditUseElsewhere(
  place: TableRow,
  uses: readonly LimitUse[],
  tables: readonly TableRow[],
  refund: Refund,
): { readonly total: number; readonly byLimit: readonly number[] } {
  if (tables.length === 0) return { total: 0, byLimit: [] }
  const { store, row } = place
  const { cost, nowMs, takenMs } = refund
  const parts = uses.map((use) => {
    const isFree = isHistory(use.limit) || use.hasWindowEnded
    const tokens = isFree ? 0 : tokensToCreditElsewhere(store, row, use.index, cost, nowMs, takenMs)
    const sinceMs = tokens > 0 ? inUseSinceMs(store, row, use.index, nowMs) : nowMs
    return { use, tokens, sinceMs, before: tokensElsewhere(use, tables, nowMs) }
  })
  const most = Math.max(...parts.map(({ tokens }) => tokens))
  const earliestMs = Math.min(...parts.map(({ sinceMs }) => sinceMs))
  const total = creditTables(place, tables, most, refund, earliestMs)
  const byLimit = parts.map(({ use, tokens, before }) => {
    return Math.max(tokens, before - tokensElsewhere(use, tables, nowMs))
  })
  return { total, byLimit }
}

/**
 * Credits tokens in the other tables of the rule, and returns how many it has found there. A table
 * may remember more tokens for one limit than for another, so the search is separate for each
 * limit.
 */
function creditTables(
  present: TableRow,
  others: readonly TableRow[],
  tokens: number,
  { nowMs, takenMs, appliesTo }: Refund,
  sinceMs = 0,
): number {
  if (tokens <= 0) return 0
  const limits = present.store.limits.filter(appliesTo).sort((a, b) => neededMs(b) - neededMs(a))
  const left = limits.map(() => tokens)
  const isNewestFirst = !limits.some((limit) => isWindow(limit) && !isHistory(limit))
  const readsDates = !limits.some((limit) => hasBillingDay(limit) && !isHistory(limit))
  for (const { store, row } of byLastUse(others, isNewestFirst, nowMs)) {
    const sources = limits.map((limit) => sourceIndexOfKey(limit, { store, row }, nowMs))
    const startsMs = store.limits.map((limit, index) => {
      const reader = limits[sources.indexOf(index)]
      // A week may still count use of a month that has ended. The history of months does not prevent its refund.
      const isStillCounted = sinceMs > 0 && reader !== undefined && isHistory(reader)
      if (takenMs !== undefined || isStillCounted) return sinceMs
      return Math.max(sinceMs, runningSinceMs(present, reader, limit, nowMs))
    })
    // The present limits may count only the newest tokens of a calendar's slice.
    const dated = startsMs.map((startMs, index) => {
      if (!readsDates || !isDated(store, index)) return undefined
      return tokensUsedSince({ store, row }, index, startMs, nowMs)
    })
    const credited = store.limits.map((limit, index) => {
      const leftOfReaders = left.filter((_, at) => sources[at] === index)
      if (leftOfReaders.length === 0 && !appliesTo(limit)) return 0
      // Of several limits that read these counts, the longest knows best what is still to return.
      const rest = Math.max(0, leftOfReaders[0] ?? left[0] ?? 0)
      const readers = limits.filter((_, at) => sources[at] === index)
      const most = Math.min(rest, dated[index] ?? rest)
      const isByDate = dated[index] !== undefined && takenMs === undefined
      const fromMs = readFromMs(
        { store, row },
        index,
        readers,
        isByDate,
        startsMs[index] as number,
        nowMs,
      )
      return creditTokens(
        store,
        row,
        index,
        most,
        nowMs,
        takenMs,
        isNewestFirst || isByDate,
        fromMs,
      )
    })
    for (const [at, source] of sources.entries()) {
      left[at] = (left[at] as number) - (credited[source] ?? 0)
    }
  }
  return tokens - Math.min(...left)
}

function tokensUsedSince(place: TableRow, index: number, sinceMs: number, nowMs: number): number {
  let sum = 0
  forEachUse(place, index, nowMs, (tokens, usedMs) => {
    if (usedMs >= sinceMs) sum += tokens
  })
  return sum
}

/**
 * A time in the oldest slice of a source that its readers count, if they count use from `sinceMs` on.
 * With a billing day, a slice is the start of a period, and not the time of its use:
 *
 * - Other limits count such a source by its dates, in any slice. The rest of a refund stays in the running period.
 * - Such a reader counts the month that begins in its slice, although the slice may begin the day before.
 * - In another time zone, the same period may have begun in an earlier slice.
 */
function readFromMs(
  { store, row }: TableRow,
  index: number,
  readers: readonly Limit[],
  isByDate: boolean,
  sinceMs: number,
  nowMs: number,
): number {
  const reader = readers.find((limit) => hasBillingDay(limit) && !isHistory(limit))
  const unitMs = reader?.calendar?.billing?.unitMs ?? 0
  if (!hasBillingDay(store.limits[index] as Limit)) return sinceMs + unitMs
  if (reader !== undefined) return Math.max(0, sinceMs - (SAME_PERIOD_SLICES - 1) * unitMs)
  return sinceMs > 0 && isByDate ? 0 : inUseSinceMs(store, row, index, nowMs)
}

/** The start of the running month or year if both limits count by it, or else 0. Ended ones are invoiced. */
function runningSinceMs(
  { store, row }: TableRow,
  reader: Limit | undefined,
  source: Limit,
  nowMs: number,
): number {
  if (reader === undefined || !isMonthOrYear(reader) || !hasSameUnit(source, reader)) return 0
  return inUseSinceMs(store, row, store.limits.indexOf(reader), nowMs)
}

/** Sorts the tables by the time at which the key was last used in them. */
function byLastUse(
  others: readonly TableRow[],
  isNewestFirst: boolean,
  nowMs: number,
): readonly TableRow[] {
  const used = others.map((other) => ({ other, atMs: lastUseMs(other.store, other.row, nowMs) }))
  used.sort((a, b) => (isNewestFirst ? b.atMs - a.atMs : a.atMs - b.atMs))
  return used.map(({ other }) => other)
}

/** The tokens of other tables that a limit counts. */
function tokensElsewhere(use: LimitUse, others: readonly TableRow[], nowMs: number): number {
  return tokensInUse(use.store, use.row, use.index, others, nowMs).elsewhere
}

/** The permits that the key holds after the refund, by the index of their limit: see `returned-permits.ts`. */
function permitsAfter(
  { store, row }: TableRow,
  uses: readonly LimitUse[],
  { cost, nowMs, takenMs }: Refund,
): readonly (HeldPermits | undefined)[] {
  if (!hasPermitsAndTokens(store.limits)) return []
  return store.limits.map((limit, index) => {
    if (!countsPermits(limit) || isHistory(limit)) return undefined
    const isReturned = uses.some((use) => use.index === index && !use.hasWindowEnded)
    const held = countedUnits(store, row, index, nowMs) - (isReturned ? cost : 0)
    return { held: Math.max(0, held), takenMs }
  })
}
