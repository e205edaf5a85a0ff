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
 *
 * Without an addition, the bucket has the time of the last use. The slice of that use leaves the
 * window exactly one period after it: see `expiredTokens`.
 */
export const slidingWindow: LimitAlgorithm = {
  derivesLevelFromCounts: true,
  opensOnFirstHit: false,
  hasBucketTime: true,
  fold(limit, counters, { debits, credits }, nowMs, elsewhere) {
    const first = firstSliceInWindow(limit, nowMs)
    const admitted = admittedSince(counters, debits, credits, first, sliceAt(limit, nowMs))
    return (admitted + tokensSince(elsewhere, first)) * limit.tokenUnits
  },
  oldestActiveSlice(limit, buckets, key, index, nowMs) {
    const first = firstSliceInWindow(limit, nowMs)
    const expired = expiredTokens(limit, buckets, key, index, nowMs)
    return expired > 0 && expired === buckets.netCount(key, index, first) ? first + 1 : first
  },
  lastUseMs(_, buckets, key, index) {
    return buckets.bucketLevel(key, index) <= 0 ? buckets.bucketTimeMs(key, index) : 0
  },
  level(limit, buckets, key, index, nowMs) {
    const expired = expiredTokens(limit, buckets, key, index, nowMs) * limit.tokenUnits
    const added = addedLevel(limit, buckets, key, index, nowMs)
    return buckets.replicatedLevel(key, index, nowMs) - expired + added
  },
  /**
   * The addition is what the bucket holds beyond the counts. It expires one window after it was
   * last raised. Without an addition, the bucket's time is that of the last use, also if the
   * clock goes back.
   */
  setLevel(limit, buckets, key, index, level, nowMs) {
    const added = level - buckets.replicatedLevel(key, index, nowMs)
    const formerMs = buckets.bucketTimeMs(key, index)
    if (added <= 0) {
      const expired = expiredTokens(limit, buckets, key, index, nowMs) * limit.tokenUnits
      return buckets.setBucket(key, index, Math.max(added, 0 - expired), Math.max(nowMs, formerMs))
    }
    const isHigher = added > addedLevel(limit, buckets, key, index, nowMs)
    buckets.setBucket(key, index, added, isHigher ? nowMs : formerMs)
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
    const expired = expiredTokens(limit, buckets, key, index, nowMs)
    let freed = 0
    let freeMs = nowMs
    // Counts of a node whose time is ahead lie up to one ring further.
    for (let slice = first; slice <= first + 2 * limit.slices; slice++) {
      const counted = buckets.netCount(key, index, slice) - (slice === first ? expired : 0)
      if (counted === 0) continue
      const countedUntilMs = sliceExpiryMs(limit, buckets, key, index, slice)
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
  return isOver ? 0 : Math.max(0, buckets.bucketLevel(key, index))
}

/**
 * Tokens of the oldest slice that have certainly left the window. With 1/s, a token that was taken
 * at 0.010 s is free at 1.010 s, although its slice overlaps the window until 1.049 s.
 *
 * The next use replaces the time that proves this. So `setLevel` keeps these tokens as a negative
 * level of the bucket, which applies for as long as the oldest slice is the same.
 */
function expiredTokens(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): number {
  const first = firstSliceInWindow(limit, nowMs)
  const isOver = nowMs >= sliceExpiryMs(limit, buckets, key, index, first)
  if (isOver) return buckets.netCount(key, index, first)
  const kept = -buckets.bucketLevel(key, index) / limit.tokenUnits
  if (kept <= 0 || !usesLastUse(limit, buckets, key, index)) return 0
  const isSameSlice = first === firstSliceInWindow(limit, buckets.bucketTimeMs(key, index))
  return isSameSlice ? Math.min(kept, buckets.netCount(key, index, first)) : 0
}

/**
 * When all tokens of a slice have left the window. This is never within the slice itself, because
 * peers reject a slice with more tokens than the limit.
 */
function sliceExpiryMs(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  slice: number,
): number {
  const endMs = (slice + 1) * limit.sliceMs
  const usedMs = buckets.bucketTimeMs(key, index)
  return sliceAt(limit, usedMs) === slice && usesLastUse(limit, buckets, key, index)
    ? Math.max(endMs, usedMs + windowLengthMs(limit))
    : endMs - 1 + windowLengthMs(limit)
}

/**
 * A bucket has room for either expired tokens or an addition, such as that of a partition share. While
 * a key has leases, its last use may still come.
 */
function usesLastUse({ policy }: Limit, buckets: Buckets, key: number, index: number): boolean {
  return (
    policy.algorithm?.type === 'sliding-window' &&
    policy.keepsWholeSlices !== true &&
    buckets.bucketLevel(key, index) <= 0 &&
    buckets.partitionShare(key) === undefined &&
    buckets.issuedLeases.tokens(key) === 0
  )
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
