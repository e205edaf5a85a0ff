import type { SlicedCounters, SlicedTokens } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../limit.ts'
import { ELSEWHERE } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { dropReturnedPermits, type HeldPermits } from './returned-permits.ts'
import { type TableRow, usedElsewhere } from './use-elsewhere.ts'

/**
 * Writes what the key has used in other tables into its row of the actor `ELSEWHERE`.
 *
 * A window keeps all tokens: 50 that were used of 100 are 10 above a count of 40. A bucket keeps the
 * tokens that fit, and the others are removed from `elsewhere`.
 *
 * Returns the highest level with which each limit may start. The counts have whole tokens, but the
 * last one may fit only partly.
 */
export function writeElsewhere(
  store: KeyStore,
  row: number,
  elsewhere: readonly SlicedTokens[],
  nowMs: number,
): readonly number[] {
  const isUsed = elsewhere.some(({ tokens }) => tokens.some((used) => used > 0))
  const copyRow = isUsed ? store.ensureActorRow(row, ELSEWHERE, nowMs) : NO_ROW
  if (copyRow === NO_ROW) return []
  return elsewhere.map((used, index) => {
    const isDraining = (store.limits[index] as Limit).drainPerMs > 0
    const levelMax = isDraining
      ? store.replicatedLevel(row, index, nowMs, used)
      : Number.POSITIVE_INFINITY
    const counters = store.counters[index] as SlicedCounters
    for (const [at, tokens] of used.tokens.entries())
      counters.raise(copyRow, used.first + at, tokens)
    return levelMax
  })
}

/**
 * Rewrites the `ELSEWHERE` row after tokens were given back in other tables. It does not change the
 * levels, and returns what `writeElsewhere` does. `permits`: by the index of their limit.
 */
export function updateElsewhere(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  nowMs: number,
  permits: readonly (HeldPermits | undefined)[] = [],
): readonly number[] {
  const elsewhere = store.limits.map((limit, index) => {
    const used = usedElsewhere(limit, others, nowMs)
    const held = permits[index]
    if (held !== undefined) dropReturnedPermits({ store, row }, index, used, held, nowMs)
    return used
  })
  store.clearElsewhere(row)
  return writeElsewhere(store, row, elsewhere, nowMs)
}
