import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import { admittedSince, tokensSince } from '../../../../crdt/window-fold.ts'
import type { Buckets, Limit, LimitAlgorithm } from './limit-algorithm.ts'

/**
 * At most this many tokens in any period of the window's length. Counts the tokens of all slices
 * that overlap the window ending now, including the full oldest slice. This is an upper bound, not
 * an estimate: it never admits too much, and at most one slice's tokens too little.
 *
 * The level comes from the counts. The bucket holds only what checks charge in addition: the extra
 * charge of a partition share, and tokens that could not be counted for lack of room. It expires
 * after one window without an addition.
 */
export const slidingWindow: LimitAlgorithm = {
  derivesLevelFromCounts: true,
  opensOnFirstHit: false,
  fold(limit, counters, { debits, credits }, nowMs, elsewhere) {
    const first = firstSliceInWindow(limit, nowMs)
    const admitted = admittedSince(counters, debits, credits, first, sliceAt(limit, nowMs))
    return (admitted + tokensSince(elsewhere, first)) * limit.tokenUnits
  },
  oldestActiveSlice: (limit, _, _key, _at, nowMs) => firstSliceInWindow(limit, nowMs),
  lastUseMs(_, buckets, key, index) {
    return buckets.bucketLevel(key, index) === 0 ? buckets.bucketTimeMs(key, index) : 0
  },
  level(limit, buckets, key, index, nowMs) {
    return (
      buckets.replicatedLevel(key, index, nowMs) + addedLevel(limit, buckets, key, index, nowMs)
    )
  },
  /**
   * The addition is what the bucket holds beyond the counts. It expires one window after it was
   * last raised. Without an addition, the bucket's time is that of the last use.
   */
  setLevel(limit, buckets, key, index, level, nowMs) {
    const added = Math.max(0, level - buckets.replicatedLevel(key, index, nowMs))
    const isHigher = added === 0 || added > addedLevel(limit, buckets, key, index, nowMs)
    buckets.setBucket(key, index, added, isHigher ? nowMs : buckets.bucketTimeMs(key, index))
  },
  initialiseBucket(_, buckets, key, index, nowMs) {
    buckets.setBucket(key, index, 0, buckets.bucketTimeMs(key, index) || nowMs)
  },
  /** Slices expire one by one, oldest first. The addition in the bucket expires between them. */
  timeToFreeMs(limit, buckets, key, index, units, nowMs) {
    if (units <= 0) return 0
    const first = firstSliceInWindow(limit, nowMs)
    const addedUntilMs = buckets.bucketTimeMs(key, index) + windowLengthMs(limit)
    let added = addedLevel(limit, buckets, key, index, nowMs)
    let freed = 0
    let freeMs = nowMs
    for (let slice = first; slice < first + limit.slices; slice++) {
      const counted = buckets.netCount(key, index, slice)
      if (counted === 0) continue
      const countedUntilMs = (slice + 1) * limit.sliceMs - 1 + windowLengthMs(limit)
      if (addedUntilMs <= countedUntilMs) {
        freed += added
        added = 0
        if (freed >= units) return addedUntilMs - nowMs
      }
      freed += counted * limit.tokenUnits
      freeMs = countedUntilMs
      if (freed >= units) return freeMs - nowMs
    }
    return Math.max(freeMs, addedUntilMs) - nowMs
  },
}

/** What checks have charged in addition to the counts. */
function addedLevel(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): number {
  const isOver = nowMs - buckets.bucketTimeMs(key, index) >= windowLengthMs(limit)
  return isOver ? 0 : buckets.bucketLevel(key, index)
}

/**
 * The slice in which the window that ends now begins. Times are whole milliseconds, and a window is
 * `(now - length, now]`: an admission exactly one length ago is outside.
 */
export function firstSliceInWindow(limit: Limit, nowMs: number): number {
  return Math.max(0, Math.floor((nowMs - windowLengthMs(limit) + 1) / limit.sliceMs))
}

function windowLengthMs({ policy }: Limit): number {
  return policy.rate.periodMs
}
