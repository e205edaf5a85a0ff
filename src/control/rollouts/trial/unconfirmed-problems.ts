import {
  countingGroups,
  type GroupProblem,
  NO_GROUP_COUNTS,
  type RolloutCounts,
} from './group-counts.ts'

/** After this time a node knows that another one has failed. */
const DETECTION_MS = 2_500

/**
 * Slow and failed checks that do not count yet. When a node fails, its keys are slow whatever their
 * limits are, and by chance most of them may belong to one group. So these checks count only when it
 * is clear that no node had failed.
 */
export class UnconfirmedProblems {
  #older = countingGroups()
  #newer = countingGroups()
  /** Since when `#newer` is filled. */
  #sinceMs = 0

  add(group: keyof RolloutCounts, problem: Exclude<GroupProblem, 'refused'>): void {
    this.#newer[group][problem]++
  }

  /** Returns what counts now. `isHealthy`: whether no member fails or has failed just before. */
  review(isHealthy: boolean, nowMs: number): RolloutCounts {
    if (isHealthy && nowMs < this.#sinceMs + DETECTION_MS) return NO_GROUP_COUNTS
    const confirmed = isHealthy ? this.#older : NO_GROUP_COUNTS
    this.#older = isHealthy ? this.#newer : countingGroups()
    this.#newer = countingGroups()
    this.#sinceMs = nowMs
    return confirmed
  }
}

/** Whether the members were healthy for so long that all unconfirmed problems have another cause. */
export function isHealthySince(changedMs: number, nowMs: number): boolean {
  return nowMs >= changedMs + 2 * DETECTION_MS
}
