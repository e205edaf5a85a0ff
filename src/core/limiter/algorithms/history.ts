import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit, LimitAlgorithm } from './limit-algorithm.ts'

/**
 * Only records what was used, and never refuses. Keys whose own limits remember a shorter time than
 * those of their rule have such a limit in addition. So the limits of the rule know everything that
 * was used when they apply again.
 */
const history: LimitAlgorithm = {
  derivesLevelFromCounts: false,
  opensOnFirstHit: false,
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
  return { ...limit, algorithm: history }
}

export function isHistory({ algorithm }: Limit): boolean {
  return algorithm === history
}
