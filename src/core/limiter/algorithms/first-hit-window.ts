import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Buckets, Limit, LimitAlgorithm } from './limit-algorithm.ts'
import { firstSliceInWindow, slidingWindow } from './sliding-window.ts'

/**
 * A window that opens with the first admission after the previous one has closed. The bucket holds
 * the tokens of the open window and the time when it opened. The time of the last use is stored in
 * the fraction of the level: 7.25 means 7 tokens, last used after a quarter of the window.
 *
 * The counts do not separate the windows. A replica counts what was admitted within the last window
 * length, which is never less than the tokens of the open window. A new decider assumes that the
 * window opened at the end of the oldest of these slices. That is less than one slice too late,
 * unless windows followed each other without a pause.
 */
export const firstHitWindow: LimitAlgorithm = {
  derivesLevelFromCounts: false,
  opensOnFirstHit: true,
  hasBucketTime: true,
  fold: slidingWindow.fold,
  /**
   * Excludes the previous window. Otherwise credits would cancel its admissions instead of current
   * ones, and replicas would count the current ones for too long.
   */
  oldestActiveSlice(limit, buckets, key, index, nowMs) {
    return firstSliceSinceOpening(limit, buckets.bucketTimeMs(key, index), nowMs)
  },
  lastUseMs({ policy }, buckets, key, index) {
    const passed = buckets.bucketLevel(key, index) % 1
    return buckets.bucketTimeMs(key, index) + Math.ceil(passed * policy.rate.periodMs)
  },
  level(limit, buckets, key, index, nowMs) {
    return nowMs < windowEndMs(limit, buckets.bucketTimeMs(key, index))
      ? Math.floor(buckets.bucketLevel(key, index))
      : 0
  },
  setLevel(limit, buckets, key, index, level, nowMs) {
    const openedMs = buckets.bucketTimeMs(key, index)
    const isOpen = buckets.bucketLevel(key, index) >= 1 && nowMs < windowEndMs(limit, openedMs)
    if (!isOpen) return buckets.setBucket(key, index, level, nowMs)
    const usedMs = level === 0 ? openedMs : nowMs
    setWindow(limit, buckets, key, index, level, { openedMs, usedMs })
  },
  initialiseBucket(limit, buckets, key, index, nowMs) {
    const first = firstSliceInWindow(limit, nowMs)
    let slice = first
    while (slice < first + limit.slices && buckets.netCount(key, index, slice) === 0) slice += 1
    const usedMs = Math.min(nowMs, buckets.bucketTimeMs(key, index) || nowMs)
    const openedMs = Math.min(usedMs, (slice + 1) * limit.sliceMs)
    const level = buckets.replicatedLevel(key, index, nowMs)
    setWindow(limit, buckets, key, index, level, { openedMs, usedMs })
  },
  timeToFreeMs(limit, buckets, key, index, units, nowMs) {
    if (units <= 0) return 0
    return Math.max(0, windowEndMs(limit, buckets.bucketTimeMs(key, index)) - nowMs)
  },
}

/** The oldest slice that can hold tokens of a window that has opened at `openedMs`. */
export function firstSliceSinceOpening(limit: Limit, openedMs: number, nowMs: number): number {
  return Math.max(firstSliceInWindow(limit, nowMs), sliceAt(limit, Math.max(0, openedMs - 1)))
}

/** Sets the tokens of a window, also of one that has ended. */
export function setWindow(
  { policy }: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  level: number,
  { openedMs, usedMs }: { readonly openedMs: number; readonly usedMs: number },
): void {
  const passed = Math.max(0, usedMs - openedMs) / policy.rate.periodMs
  buckets.setBucket(key, index, level + roundedUp(passed), openedMs)
}

/**
 * Rounds up to a multiple of 2^-20 below 1, so that one double holds both the level and the
 * fraction.
 */
function roundedUp(fraction: number): number {
  return Math.min(FRACTION_STEPS - 1, Math.ceil(fraction * FRACTION_STEPS)) / FRACTION_STEPS
}
const FRACTION_STEPS = 2 ** 20

function windowEndMs({ policy }: Limit, openedMs: number): number {
  return openedMs + policy.rate.periodMs
}
