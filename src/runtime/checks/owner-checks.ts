import type { Rejection } from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { type LimitSet, overshootOf } from '../../rules/definition.ts'
import type { CheckGroup, PreparedCheck } from '../../rules/evaluation/verdict-maker.ts'

// Under `overshoot`, three kinds of checks still ask the owner, although they look ordinary to the core:
// reservations, held checks, and checks that bring a first-hit window.

/** For reservations and held checks. */
export function askingOwners(group: CheckGroup | Rejection): CheckGroup | Rejection {
  if ('code' in group) return group
  const { checks, listsRules, countsExcess } = group
  return { checks: checks.map(askingOwner), listsRules, countsExcess }
}

/** A rule without `overshoot` is left as it is, and so keeps its cached refusals. */
export function askingOwner(check: PreparedCheck): PreparedCheck {
  if (check.type !== 'counted' || overshootOf(check.matched.rule) === undefined) return check
  const request = Object.assign({}, check.request, { needsOwner: true })
  return { type: 'counted', matched: check.matched, request }
}

/**
 * A first-hit window in the `limits` of a check is a counter, like `INCR` with `EXPIRE` in Redis: callers
 * may read `limit - remaining` as its count. Only the owner knows that number, so it decides the check.
 */
export function hasFirstHitWindow(limits: LimitSet | undefined): boolean {
  return typeof limits === 'object' && limits.some(isFirstHitWindow)
}

function isFirstHitWindow({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit'
}
