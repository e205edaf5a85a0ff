import type { RuleCheckResult } from './rule-answer.ts'

/**
 * Calls `decide`, and reports each answer to the group of its key in a rollout: the canaries or the
 * other keys. See `CanaryLimits`.
 */
export function observeGroups<Now extends RuleCheckResult, Later extends RuleCheckResult>(
  decide: () => Now | Promise<Later>,
): Now | Promise<Later> {
  const startMs = performance.now()
  const result = decide()
  if (result instanceof Promise) return result.then((answer) => reportToGroups(answer, startMs))
  return reportToGroups(result, startMs)
}

/** `startMs`: when the check began, in the time of `performance.now`. */
export function reportToGroups<Result extends RuleCheckResult>(
  result: Result,
  startMs: number,
): Result {
  if (result.type === 'rejected') return result
  const elapsedMs = performance.now() - startMs
  for (const { allowed, reason, decidedBy, matched } of result.each ?? [result]) {
    if (matched?.group === undefined) continue
    const isRefused = !allowed || reason === 'shadow'
    const isFailed = decidedBy === 'replica' || reason === 'overloaded'
    matched.group.observe({ key: matched.key, isRefused, isFailed, elapsedMs })
  }
  return result
}
