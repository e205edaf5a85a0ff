/** The checks of a group of keys, and how many of them are signs of a problem. */
export interface GroupCounts {
  readonly checks: number
  /** Refusals that exceed the `RefusalCap` count neither here nor in `checks`. */
  readonly refused: number
  readonly failed: number
  /** Took longer than `SLOW_MS`. */
  readonly slow: number
}

export type GroupProblem = Exclude<keyof GroupCounts, 'checks'>

/** The counts of both groups of a rollout. */
export interface RolloutCounts {
  /** The keys that have the new limits. */
  readonly canaries: GroupCounts
  readonly others: GroupCounts
}

/** A healthy node answers within a few milliseconds, also if another node owns the key. */
export const SLOW_MS = 10

export const NO_CHECKS: GroupCounts = { checks: 0, refused: 0, failed: 0, slow: 0 }
export const NO_GROUP_COUNTS: RolloutCounts = { canaries: NO_CHECKS, others: NO_CHECKS }

/** A mutable form of `RolloutCounts`. */
export type CountingGroups = {
  readonly [Group in keyof RolloutCounts]: { -readonly [Name in keyof GroupCounts]: number }
}

/** A copy that can change. */
export function countingGroups({
  canaries,
  others,
}: RolloutCounts = NO_GROUP_COUNTS): CountingGroups {
  return { canaries: { ...canaries }, others: { ...others } }
}

export function sumCounts(all: readonly RolloutCounts[]): RolloutCounts {
  return all.reduce(
    (sum, { canaries, others }) => ({
      canaries: addGroups(sum.canaries, canaries),
      others: addGroups(sum.others, others),
    }),
    NO_GROUP_COUNTS,
  )
}

function addGroups(a: GroupCounts, b: GroupCounts): GroupCounts {
  return {
    checks: a.checks + b.checks,
    refused: a.refused + b.refused,
    failed: a.failed + b.failed,
    slow: a.slow + b.slow,
  }
}

/** Whether counts of another node can be added. */
export function areCounts(value: unknown): value is RolloutCounts {
  const { canaries, others } = Object(value) as Partial<RolloutCounts>
  return [canaries, others].every((group) => {
    const counts = Object(group) as Partial<GroupCounts>
    return [counts.checks, counts.refused, counts.failed, counts.slow].every(Number.isSafeInteger)
  })
}
