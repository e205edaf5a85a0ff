import type { SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { excessUnits, hasRoom } from '../admission.ts'
import { sliceToCount } from '../algorithms/billing-window.ts'
import { isHistory } from '../algorithms/history.ts'
import { neededMs } from '../changes/source-limit.ts'
import { charge } from '../level/own-use.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/**
 * Takes the whole tokens that are left in each limit that has no room for the refused check. A limit
 * may have room by now, for example in a new window.
 */
export function drain(store: KeyStore, key: number, refusedCost: number, nowMs: number): void {
  const weight = store.partitionMultiplier(key)
  const share = { type: 'share', share: { reached: 1, members: weight } } as const
  if (hasRoom(store.limits, store.levels(key, nowMs), refusedCost, share)) return
  const row = store.ensureActorRow(key, SELF, nowMs)
  let most = 0
  let longest = { forMs: 0, tokens: 0 }
  for (const [index, limit] of store.limits.entries()) {
    const level = store.level(key, index, nowMs)
    // The least that a check can be charged.
    const unitsPerToken = Math.floor(limit.tokenUnits * weight)
    // A history has no capacity of its own. It is listed after the other limits, and records what
    // the longest one has taken: a short limit may lack use that the long ones have counted.
    const left = excessUnits(limit, level, refusedCost, share) > 0 ? limit.capacityUnits - level : 0
    const tokens = isHistory(limit) ? longest.tokens : Math.floor(left / unitsPerToken)
    const forMs = isHistory(limit) ? 0 : neededMs(limit)
    if (forMs > longest.forMs) longest = { forMs, tokens }
    if (tokens <= 0) continue
    if (row !== NO_ROW) {
      const slice = sliceToCount(limit, store, key, index, nowMs)
      const counted = (store.counters[index] as SlicedCounters).count(row, slice)
      store.raiseCount(row, index, slice, counted + tokens, nowMs)
    }
    charge(store, key, index, level, tokens * unitsPerToken, nowMs)
    most = Math.max(most, tokens)
  }
  if (most > 0) store.markDirty(key, most)
}
