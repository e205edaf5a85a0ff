import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import { admittedSince, tokensSince } from '../../../../crdt/window-fold.ts'
import type { Limit, LimitAlgorithm } from './limit-algorithm.ts'

/**
 * Windows that follow each other from 1970 on, or the units of a calendar. Each window is one slice
 * of the counts, so a replica knows exactly what was admitted, as far as it has received the
 * counts. The bucket holds the tokens of a window and the time of its last use.
 *
 * Two adjacent windows may each admit a full burst within a moment. This is what a fixed window
 * promises.
 */
export const alignedWindow: LimitAlgorithm = {
  derivesLevelFromCounts: false,
  opensOnFirstHit: false,
  hasBucketTime: true,
  fold(limit, counters, { debits, credits }, nowMs, elsewhere) {
    const current = sliceAt(limit, nowMs)
    const admitted = admittedSince(counters, debits, credits, current, current)
    return (admitted + tokensSince(elsewhere, current)) * limit.tokenUnits
  },
  oldestActiveSlice: (limit, _, _key, _at, nowMs) => sliceAt(limit, nowMs),
  lastUseMs: (_, buckets, key, index) => buckets.bucketTimeMs(key, index),
  level(limit, buckets, key, index, nowMs) {
    // If the clock goes back into an earlier window, the later window stays in use.
    return buckets.bucketTimeMs(key, index) >= windowStartMs(limit, nowMs)
      ? buckets.bucketLevel(key, index)
      : 0
  },
  setLevel(limit, buckets, key, index, level, nowMs) {
    const usedMs = buckets.bucketTimeMs(key, index)
    // A refund does not change the time of the last use.
    const isLess = level < buckets.bucketLevel(key, index) && usedMs >= windowStartMs(limit, nowMs)
    buckets.setBucket(key, index, level, isLess ? usedMs : Math.max(nowMs, usedMs))
  },
  initialiseBucket(limit, buckets, key, index, nowMs) {
    const level = buckets.replicatedLevel(key, index, nowMs)
    const lastUseMs = buckets.bucketTimeMs(key, index) || nowMs
    const startMs = level > 0 ? windowStartMs(limit, nowMs) : 0
    buckets.setBucket(key, index, level, Math.max(lastUseMs, startMs))
  },
  timeToFreeMs(limit, buckets, key, index, units, nowMs) {
    return units > 0
      ? windowEndMs(limit, Math.max(nowMs, buckets.bucketTimeMs(key, index))) - nowMs
      : 0
  },
}

function windowStartMs({ calendar, sliceMs }: Limit, atMs: number): number {
  return calendar === undefined ? Math.floor(atMs / sliceMs) * sliceMs : calendar.at(atMs).startMs
}

export function windowEndMs(limit: Limit, atMs: number): number {
  const { calendar, sliceMs } = limit
  return calendar === undefined ? windowStartMs(limit, atMs) + sliceMs : calendar.at(atMs).endMs
}
