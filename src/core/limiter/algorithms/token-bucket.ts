import { fold } from '../../../../crdt/fold.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countedTokens } from './counted-level.ts'
import type { LimitAlgorithm } from './limit-algorithm.ts'

/**
 * The token bucket and the leaky bucket, as one meter whose level drains at the rate (Turner 1986;
 * the arithmetic of GCRA, ITU-T I.371, in its leaky-bucket form). The bucket holds the level and
 * its time.
 */
export const tokenBucket: LimitAlgorithm = {
  derivesLevelFromCounts: false,
  opensOnFirstHit: false,
  hasBucketTime: true,
  fold(limit, counters, { debits, credits, debts }, nowMs, elsewhere) {
    return fold(counters, debits, limit, nowMs, credits, elsewhere, debts)
  },
  oldestActiveSlice: (limit, _, _key, _at, nowMs) => oldestLive(limit, sliceAt(limit, nowMs)),
  lastUseMs: (_, buckets, key, index) => buckets.bucketTimeMs(key, index),
  level({ drainPerMs }, buckets, key, index, nowMs) {
    const elapsedMs = Math.max(0, nowMs - buckets.bucketTimeMs(key, index))
    return Math.max(0, buckets.bucketLevel(key, index) - elapsedMs * drainPerMs)
  },
  setLevel(_, buckets, key, index, level, nowMs) {
    buckets.setBucket(key, index, level, Math.max(nowMs, buckets.bucketTimeMs(key, index)))
  },
  /** If the time of the last use is known, all tokens have drained since then. */
  initialiseBucket(limit, buckets, key, index, nowMs) {
    const level = Math.min(buckets.replicatedLevel(key, index, nowMs), limit.debtUnitsMax)
    const lastUseMs = buckets.bucketTimeMs(key, index)
    if (lastUseMs === 0) return buckets.setBucket(key, index, level, nowMs)
    let used = countedTokens(limit, buckets, key, index, nowMs) * limit.tokenUnits
    const owed = buckets.owedCount(key, index, nowMs) * limit.tokenUnits
    if (lastUseMs <= (limit.sinceMs ?? 0)) used = Math.min(used, limit.capacityUnits + owed)
    used = Math.min(used, limit.debtUnitsMax)
    const drained = Math.max(0, nowMs - lastUseMs) * limit.drainPerMs
    buckets.setBucket(key, index, Math.min(level + drained, used), lastUseMs)
  },
  /** If the clock has gone back, nothing drains until it reaches the bucket's time again. */
  timeToFreeMs({ drainPerMs }, buckets, key, index, units, nowMs) {
    const behindMs = Math.max(0, buckets.bucketTimeMs(key, index) - nowMs)
    return behindMs + Math.ceil(units / drainPerMs)
  },
}
