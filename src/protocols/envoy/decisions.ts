import type { Rejection } from '../../core/limiter/check.ts'
import type { MetadataValue } from '../../rules/envoy/descriptor-tree.ts'
import type { LimiterBackend } from '../../rules/evaluation/multi-rule-check.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { EnvoyMetrics } from '../../telemetry/metrics/envoy-metrics.ts'
import type { DescriptorCheck } from './descriptor-check.ts'
import type { LimitStatus } from './response.ts'

/** The answer of the node. Undefined if no limit applies. */
export type DescriptorDecision = RuleAnswer | Rejection | undefined

/** Counts hits under the names of envoyproxy/ratelimit, which has no metrics for other checks. */
export function countHits(
  metrics: EnvoyMetrics,
  domain: string,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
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
    const before = isAdmitted ? used - hits : Math.max(used, used + hits > limit ? 0 : limit)
    const isShadow = counted.mode === 'shadow'
    metrics.countHits(domain, configured.path, { hits, limit, before, isShadow })
  }
}

function isAdmission({ allowed, reason }: RuleAnswer): boolean {
  return allowed && reason !== 'shadow'
}

/**
 * Counts the hits of descriptors that were over their limit. Envoy can report the cost of a request
 * after it has answered the request, so that cost must count even if it exceeds the limit. Envoy
 * asks without hits before the next request, which is then refused.
 */
export function chargeExcess(
  backend: LimiterBackend,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
): void {
  for (let index = 0; index < checks.length; index++) {
    const { check, hits, countsExcess } = checks[index] as DescriptorCheck
    const decision = decisions[index]
    if (decision?.type !== 'answer' || hits === 0 || !countsExcess) continue
    for (const one of decision.each ?? [decision]) {
      // A cached refusal repeats an earlier one, whose hits have already filled the window. For a
      // configured limit, counting more would change nothing.
      const isKnown = check !== undefined && one.decidedBy === 'cache'
      if (isOverLimit(one) && !isKnown) adjust(backend, 'penalise', one, check?.key ?? '', hits)
    }
  }
}

function isOverLimit({ reason, shadowed }: RuleAnswer): boolean {
  return (shadowed ?? reason) === 'over_limit'
}

/** Gives back what a refused call has taken. Returns the statuses as they are then. */
export function undoAdmissions(
  backend: LimiterBackend,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
  statuses: readonly LimitStatus[],
  ageMs: number,
): LimitStatus[] {
  return statuses.map((status, index) => {
    const { check, hits, isRefund } = checks[index] as DescriptorCheck
    const decision = decisions[index]
    if (decision?.type !== 'answer' || hits === 0 || isRefund) return status
    if (!isAdmission(decision)) return status
    const key = check?.key ?? ''
    for (const one of decision.each ?? [decision]) {
      if (one.reason === 'under_limit') adjust(backend, 'undo', one, key, hits, ageMs)
    }
    const isCounted = status.currentLimit !== undefined
    return isCounted ? { ...status, limitRemaining: status.limitRemaining + hits } : status
  })
}

/** Does not wait for the result: the adjustment is sent before any later check. */
function adjust(
  backend: LimiterBackend,
  action: 'undo' | 'penalise',
  { rule, matched }: RuleAnswer,
  key: string,
  cost: number,
  ageMs?: number,
): void {
  // A plain rule counts under its own name.
  const { counter, ...counted } = matched ?? { counter: rule, key, limits: undefined }
  if (counter === undefined) return
  const { limits } = counted
  void backend.adjust(action, { rule: counter, key: counted.key, cost, limits, ageMs })
}

/** Describes the least reliable decision. Undefined if all are exact, unless `isWanted`. */
export function describeDecisions(
  decisions: readonly DescriptorDecision[],
  isWanted: boolean,
): MetadataValue | undefined {
  let described: RuleAnswer | undefined
  for (const decision of decisions) {
    if (decision?.type !== 'answer' || (!isWanted && decision.consistency === 'exact')) continue
    const isWorse = described === undefined || decision.overshootBound > described.overshootBound
    if (isWorse || described?.consistency === 'exact') described = decision
  }
  if (described === undefined) return undefined
  const { decidedBy, consistency, overshootBound, node, owner } = described
  return { decidedBy, consistency, overshootBound, node, owner }
}
