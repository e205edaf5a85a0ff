import type { Limit } from '../../core/limiter/limit.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import type { KeyStore } from '../../core/limiter/store/key-store.ts'
import { ACTING } from '../../core/limiter/store/key-table.ts'

/** Maximum number of table rows that are sampled for each rule. */
const SAMPLE_ROWS = 1_000

/**
 * The highest share of a limit that is in use, by rule, for a sample of the keys that this node
 * decides. It includes what other nodes have admitted. A ratio above 1 means that more than the
 * limit was admitted, or that a key is in debt.
 */
export function usedRatios({ rules }: Limiter, nowMs: number): ReadonlyMap<string, number> {
  const ratios = new Map<string, number>()
  for (const { rule, store } of rules) {
    if (!rule.isInternal) ratios.set(rule.name, highestRatio(store, nowMs))
  }
  return ratios
}

function highestRatio(store: KeyStore, nowMs: number): number {
  const { highWaterRow } = store.table
  const rows = Math.min(SAMPLE_ROWS, highWaterRow)
  const first = Math.floor(Math.random() * highWaterRow)
  let highest = 0
  for (let step = 0; step < rows; step++) {
    const row = (first + step) % highWaterRow
    if (!store.table.hasFlag(row, ACTING)) continue
    for (const [index, { capacityUnits }] of (store.limits as readonly Limit[]).entries()) {
      highest = Math.max(highest, store.level(row, index, nowMs) / capacityUnits)
    }
  }
  return highest
}
