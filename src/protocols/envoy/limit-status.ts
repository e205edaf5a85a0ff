import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import {
  type CountedLimit,
  DESCRIPTOR_UNITS,
  periodMsOf,
} from '../../rules/envoy/descriptor-tree.ts'
import { enforcedAnswer } from '../../rules/evaluation/combined-answer.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import { parseCalendarName } from '../../rules/values/calendar-unit.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { DescriptorDecision } from './decisions.ts'
import type { DescriptorCheck } from './descriptor-check.ts'
import { type DescriptorStatus, RATE_LIMIT_UNITS, type RateLimitUnit } from './protocol.ts'
import type { LimitStatus } from './response.ts'

const UNMATCHED: DescriptorStatus = { code: 'OK', limitRemaining: 0 }
const UNLIMITED: DescriptorStatus = { code: 'OK', limitRemaining: 0xffff_ffff }
const REJECTED: DescriptorStatus = { code: 'OVER_LIMIT', limitRemaining: 0 }
const SECOND_MS = 1_000

/** @param areAllQuotas Whether all limits are in quota mode. */
export function describeLimit(
  rules: Pick<Status, 'rule'>,
  { counted, isUnlimited, countsExcess }: DescriptorCheck,
  decision: DescriptorDecision,
  areAllQuotas: boolean,
  nowMs: number,
): LimitStatus {
  if (decision === undefined) return isUnlimited ? UNLIMITED : UNMATCHED
  if (decision.type === 'rejected') return REJECTED
  // A rule in shadow mode does not change the status that other rules give.
  const answer = decision.each === undefined ? decision : enforcedAnswer(decision.each)
  const { allowed, reason, remaining } = answer
  const isOver = !allowed || reason === 'shadow'
  const mode = counted?.mode ?? (reason === 'shadow' ? 'shadow' : 'enforce')
  const code = isOver ? codeOf(mode, areAllQuotas) : 'OK'
  const limit = limitOf(rules, answer, counted, nowMs)
  if (limit === undefined) {
    return reason === 'override' || reason === 'under_limit' ? UNLIMITED : { ...UNMATCHED, code }
  }
  const hasRemaining = !isOver || (code === 'OVER_LIMIT' && !countsExcess)
  const limitRemaining = hasRemaining ? Math.min(remaining, COUNT_MAX) : 0
  return { code, limitRemaining, ...limit }
}

/** The code for an exceeded limit. */
function codeOf(mode: CountedLimit['mode'], areAllQuotas: boolean): LimitStatus['code'] {
  if (mode === 'shadow') return 'OK'
  return mode === 'quota' || areAllQuotas ? 'OVER_QUOTA' : 'OVER_LIMIT'
}

/**
 * The limit that an answer describes. It differs from the configured one if the key has other
 * limits now, for example by an override.
 */
function limitOf(
  rules: Pick<Status, 'rule'>,
  { allowed, rule, limit, matched, limitIndex, resetMs, retryAfterMs }: RuleAnswer,
  counted: CountedLimit | undefined,
  nowMs: number,
): Pick<DescriptorStatus, 'currentLimit' | 'durationUntilResetMs'> | undefined {
  const counter = matched === undefined ? rule : matched.counter
  const policy =
    counter === undefined
      ? undefined
      : (matched?.limits ?? rules.rule(counter)?.limits)?.[limitIndex]
  if (policy === undefined) {
    // The key is blocked, unlimited or unknown.
    if (limit !== 0 || counted === undefined) return undefined
    const { currentLimit } = counted
    return {
      currentLimit: { ...currentLimit, requestsPerUnit: 0 },
      durationUntilResetMs: untilNextWindow(periodMsOf(currentLimit), nowMs),
    }
  }
  const { rate, algorithm } = policy
  const isAligned = algorithm?.type === 'fixed-window' && algorithm.opens === 'aligned'
  // After a refusal, Envoy gives this time to its client as the time to wait.
  const waitMs = allowed ? resetMs : retryAfterMs
  return {
    currentLimit: isConfigured(policy, counted)
      ? counted.currentLimit
      : { requestsPerUnit: rate.count, unit: unitOf(policy) },
    durationUntilResetMs:
      isAligned && allowed
        ? untilNextWindow(rate.periodMs, nowMs)
        : Math.max(1, Math.ceil(waitMs / SECOND_MS)) * SECOND_MS,
  }
}

function isConfigured(
  { rate }: LimitPolicy,
  counted: CountedLimit | undefined,
): counted is CountedLimit {
  if (counted === undefined) return false
  const { requestsPerUnit } = counted.currentLimit
  return requestsPerUnit === rate.count && periodMsOf(counted.currentLimit) === rate.periodMs
}

function untilNextWindow(periodMs: number, nowMs: number): number {
  return periodMs - ((nowMs - (nowMs % SECOND_MS)) % periodMs)
}

const UNITS = Object.keys(DESCRIPTOR_UNITS) as (keyof typeof DESCRIPTOR_UNITS)[]

/** The protocol has no other periods than its units. */
function unitOf({ rate, algorithm }: LimitPolicy): RateLimitUnit {
  if (algorithm?.type === 'calendar-window') {
    const unit = parseCalendarName(algorithm.calendar.name).unit.toUpperCase()
    return unit in RATE_LIMIT_UNITS ? (unit as RateLimitUnit) : 'UNKNOWN'
  }
  return UNITS.find((unit) => DESCRIPTOR_UNITS[unit].periodMs === rate.periodMs) ?? 'UNKNOWN'
}
