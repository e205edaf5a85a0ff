import { oldestLive, sliceAt } from '../../../crdt/sliced-counter.ts'
import { unitsInUse } from '../../core/limiter/key-usage.ts'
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
    // An idle counter only keeps its counts, possibly of a rule that is gone.
    if (!rule.isInternal && !rule.isIdle) ratios.set(rule.name, highestRatio(store, nowMs))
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
    const ofKey = store.ofKey(row)
    for (const [index, { capacityUnits }] of ofKey.limits.entries()) {
      highest = Math.max(highest, usedUnits(ofKey, row, index, nowMs) / capacityUnits)
    }
  }
  return highest
}

/**
 * The level of a bucket is made for safe decisions, and can be above the use: a new decider assumes that
 * tokens were taken as late as possible. So the counts must prove every excess.
 */
function usedUnits(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const level = unitsInUse(store, row, index, nowMs)
  if (level <= limit.capacityUnits || limit.drainPerMs === 0) return level
  const lowest = lowestLevel(store, row, index, nowMs)
  if (lowest <= limit.capacityUnits) return limit.capacityUnits
  // The tokens may have been taken up to one slice later.
  return Math.min(level, lowest + limit.drainPerMs * limit.sliceMs)
}

/** The level of a bucket whose counted tokens were all taken at the start of their slices. */
function lowestLevel(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const current = sliceAt(limit, nowMs)
  let level = 0
  for (let slice = oldestLive(limit, current); slice <= current; slice++) {
    const drained = limit.drainPerMs * Math.min(limit.sliceMs, nowMs - slice * limit.sliceMs)
    level = Math.max(0, level + store.netCount(row, index, slice) * limit.tokenUnits - drained)
  }
  return level
}
