import type { Rejection } from '../../core/limiter/check.ts'
import type { MetadataValue } from '../../rules/envoy/descriptor-tree.ts'
import { isInexact } from '../../rules/evaluation/consistency.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { CallVerdict } from '../../runtime/checks/envoy-calls.ts'
import type { EnvoyMetrics } from '../../telemetry/metrics/envoy-metrics.ts'
import type { DescriptorCheck } from './descriptor-check.ts'

/** The answer of the node. Undefined if no limit applies. */
export type DescriptorDecision = RuleAnswer | Rejection | undefined

/** Counts hits under the names of envoyproxy/ratelimit, which has no metrics for other checks. */
export function countHits(
  metrics: EnvoyMetrics,
  domain: string,
  checks: readonly DescriptorCheck[],
  { results: decisions, isUndone }: CallVerdict,
  nearRatio: number,
): void {
  for (let index = 0; index < checks.length; index++) {
    const { counted, limit: configured, hits, isRefund } = checks[index] as DescriptorCheck
    const decision = decisions[index]
    if (counted === undefined || isRefund || decision?.type !== 'answer') continue
    const { allowed, reason, limit, remaining } = decision
    if (reason === 'override' || reason === 'no_rule') continue
    const isAdmitted = allowed && reason !== 'shadow'
    const used = limit - remaining
    // If the node has refused although the hits would fit, for example during a split, the window
    // counts as full, so that the hits appear as over the limit.
    const before = isAdmitted
      ? used - (isUndone ? 0 : hits)
      : Math.max(used, used + hits > limit ? 0 : limit)
    const isShadow = counted.mode === 'shadow'
    metrics.countHits(domain, configured.path, { hits, limit, before, isShadow, nearRatio })
  }
}

/** Describes the least reliable decision. Undefined if all are exact or bounded, unless `isWanted`. */
export function describeDecisions(
  decisions: readonly DescriptorDecision[],
  isWanted: boolean,
): MetadataValue | undefined {
  let described: RuleAnswer | undefined
  for (const decision of decisions) {
    if (decision?.type !== 'answer' || (!isWanted && !isInexact(decision.consistency))) continue
    if (described === undefined || isLessReliable(decision, described)) described = decision
  }
  if (described === undefined) return undefined
  const { decidedBy, consistency, overshootBound, node, owner } = described
  return { decidedBy, consistency, overshootBound, node, owner }
}

function isLessReliable(one: RuleAnswer, other: RuleAnswer): boolean {
  if (isInexact(one.consistency) !== isInexact(other.consistency)) return isInexact(one.consistency)
  return other.consistency === 'exact' || one.overshootBound > other.overshootBound
}
