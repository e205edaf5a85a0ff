import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit, LimitAlgorithm } from './limit-algorithm.ts'

/**
 * A history is a limit that only records what was used, and never refuses.
 *
 * Example: a rule allows 1,000 per day, and one key gets 10 per second for a while. The counts of
 * that limit expire within seconds. So the key has a history as a second limit, and when the daily
 * limit applies again, it knows everything that the key has used.
 */
const history: LimitAlgorithm = {
  derivesLevelFromCounts: false,
  opensOnFirstHit: false,
  hasBucketTime: false,
  fold: () => 0,
  oldestActiveSlice: (limit, _, _key, _at, nowMs) => oldestLive(limit, sliceAt(limit, nowMs)),
  lastUseMs: () => 0,
  level: () => 0,
  setLevel: () => undefined,
  initialiseBucket: () => undefined,
  timeToFreeMs: () => 0,
}

/** A history with the slices of `limit`, which accepts any count. */
export function historyOf(limit: Limit): Limit {
  return { ...limit, algorithm: history, receivedRole: undefined }
}

export function isHistory({ algorithm }: Limit): boolean {
  return algorithm === history
}
