import { type GroupCounts, type GroupProblem, type RolloutCounts, SLOW_MS } from './group-counts.ts'
import type { Rollout, RolloutVerdict } from './rollout.ts'

/**
 * New limits are harmful if a problem is more than this many times as frequent as for other keys.
 */
const RATIO_MAX = 2
/** The problem must also be at least this many percentage points more frequent. */
const POINTS_MIN = 1
/**
 * A group with fewer checks is not compared. Refusals of the keys with new limits are an exception:
 * a very low limit refuses almost all their checks, and `RefusalCap` lets only a few of those
 * count.
 */
export const CHECKS_MIN = 100
/** Fewer problems than this may be chance, so they never revert a rollout. */
export const PROBLEMS_MIN = 20

const DESCRIPTIONS: Readonly<Record<GroupProblem, string>> = {
  refused: 'were refused',
  failed: 'were not decided by the owner of the key',
  slow: `took longer than ${SLOW_MS} ms`,
}

/**
 * Decides whether a running rollout ends now. Undefined: it continues. `duration`: that of the
 * observation, as operators read it.
 */
export function judge(
  { startMs, observeMs }: Pick<Rollout, 'startMs' | 'observeMs'>,
  { canaries, others }: RolloutCounts,
  duration: string,
  nowMs: number,
): RolloutVerdict | undefined {
  for (const problem of Object.keys(DESCRIPTIONS) as GroupProblem[]) {
    if (!isHarmful(problem, canaries, others)) continue
    const [canary, other] = [canaries, others].map((group) => percentText(group, problem))
    const why = `${canary} of the checks with the new limits ${DESCRIPTIONS[problem]}, and ${other} of the others`
    return { state: 'reverted', why }
  }
  if (nowMs < startMs + observeMs) return undefined
  const time = `after ${duration}`
  const isCompared = Math.min(canaries.checks, others.checks) >= CHECKS_MIN
  const why = isCompared
    ? `no problem ${time}`
    : `${time}, with too few checks to compare: ${canaries.checks} with the new limits, ${others.checks} others`
  return { state: 'promoted', why }
}

function isHarmful(problem: GroupProblem, canaries: GroupCounts, others: GroupCounts): boolean {
  const checksMin = problem === 'refused' ? 0 : CHECKS_MIN
  if (canaries.checks < checksMin || others.checks < CHECKS_MIN) return false
  if (canaries[problem] < PROBLEMS_MIN) return false
  const [percent, otherPercent] = [percentOf(canaries, problem), percentOf(others, problem)]
  return percent > RATIO_MAX * otherPercent && percent - otherPercent >= POINTS_MIN
}

/** 0 without checks. */
export function percentOf(counts: GroupCounts, problem: GroupProblem): number {
  return (100 * counts[problem]) / Math.max(1, counts.checks)
}

export function percentText(counts: GroupCounts, problem: GroupProblem): string {
  return `${percentOf(counts, problem).toFixed(1)} %`
}
