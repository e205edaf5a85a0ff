import type { Rejection } from '../../core/limiter/check.ts'
import type { MetadataValue } from '../../rules/envoy/descriptor-tree.ts'
import { applyShadowMode } from '../../rules/evaluation/multi-rule-check.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { CountingNode } from '../../runtime/node-api.ts'
import type {
  DecisionPath,
  RequestStrategy,
  Strategy,
} from '../../telemetry/metrics/check-counters.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { DescriptorCheck } from './descriptor-check.ts'
import type { LimitStatus } from './response.ts'

/** The answer of the node. Undefined if no limit applies. */
export type DescriptorDecision = RuleAnswer | Rejection | undefined

/** Counts the descriptors of a call, and the time of their decisions. */
export function countDecisions(
  metrics: Metrics,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
  path: DecisionPath,
  seconds: number,
): void {
  let strategy: RequestStrategy | undefined
  for (let index = 0; index < checks.length; index++) {
    const one = countDecision(metrics, checks[index] as DescriptorCheck, decisions[index])
    strategy = strategy === undefined || strategy === one ? one : 'mixed'
  }
  metrics.checks.observeLatency(strategy ?? 'none', path, seconds)
}

/** Counts hits under the names of envoyproxy/ratelimit, which has no metrics for other checks. */
export function countHits(
  { gateways }: Metrics,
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
    // A node can also refuse for other reasons than the count.
    const before = isAdmitted ? used - hits : Math.max(used, used + hits > limit ? 0 : limit)
    const isShadow = counted.mode === 'shadow'
    gateways.countHits(domain, configured.path, { hits, limit, before, isShadow })
  }
}

function countDecision(
  metrics: Metrics,
  { check, isRefund }: DescriptorCheck,
  decision: DescriptorDecision,
): Strategy {
  if (decision === undefined) return metrics.checks.countCheck('', 'none', UNCOUNTED)
  if (decision.type === 'rejected') return metrics.checks.countRejection(check?.rule ?? '')
  if (!isRefund) return metrics.checks.countAnswer(decision)
  metrics.checks.countAdjustment('refund', decision.rule)
  return 'none'
}

const UNCOUNTED = { allowed: true, reason: 'no_rule' } as const

/**
 * Shows the decisions to the observer. `isShadow`: whether the gateway never refuses a call.
 * `isUndone`: whether admissions are given back.
 */
export function reportDecisions(
  { observer }: CountingNode,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
  { isShadow, isUndone }: { readonly isShadow: boolean; readonly isUndone: boolean },
): void {
  if (observer === undefined) return
  for (let index = 0; index < checks.length; index++) {
    const { check, hits, isRefund } = checks[index] as DescriptorCheck
    const decision = decisions[index]
    if (isRefund || decision?.type !== 'answer') continue
    if (isUndone && isAdmission(decision)) continue
    const answer = isShadow && !decision.allowed ? applyShadowMode(decision) : decision
    observer.observe(answer, { key: check?.key ?? '' }, hits)
  }
}

function isAdmission({ allowed, reason }: RuleAnswer): boolean {
  return allowed && reason !== 'shadow'
}

/**
 * Hits above the limit count in full: a gateway reports the cost of a request after it has answered
 * it, and asks without hits before the next one, which is then refused.
 */
export function chargeExcess(
  node: CountingNode,
  checks: readonly DescriptorCheck[],
  decisions: readonly DescriptorDecision[],
): void {
  for (let index = 0; index < checks.length; index++) {
    const { check, hits, countsExcess } = checks[index] as DescriptorCheck
    const decision = decisions[index]
    if (decision?.type !== 'answer' || hits === 0 || !countsExcess) continue
    for (const one of decision.each ?? [decision]) {
      // A refusal from memory follows one that has exceeded the window.
      const isKnown = check !== undefined && one.decidedBy === 'cache'
      if (isOverLimit(one) && !isKnown) adjust(node, 'penalise', one, check?.key ?? '', hits)
    }
  }
}

function isOverLimit({ reason, shadowed }: RuleAnswer): boolean {
  return (shadowed ?? reason) === 'over_limit'
}

/** Gives back what a refused call has taken. Returns the statuses as they are then. */
export function undoAdmissions(
  node: CountingNode,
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
      if (one.reason === 'under_limit') adjust(node, 'undo', one, key, hits, ageMs)
    }
    const isCounted = status.currentLimit !== undefined
    return isCounted ? { ...status, limitRemaining: status.limitRemaining + hits } : status
  })
}

/** Does not wait for the result: the adjustment is sent before any later check. */
function adjust(
  { backend }: CountingNode,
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
