import type { Rejection } from '../../core/limiter/check.ts'
import { type LimitSet, overshootOf } from '../../rules/definition.ts'
import type { CheckGroup, PreparedCheck } from '../../rules/evaluation/verdict-maker.ts'

// Some checks must not be admitted at once, although the core cannot tell them from ordinary ones.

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
 * Whether the limits in a request may serve as a counter of hits. The store for express-rate-limit of
 * every release sends a huge first-hit window, and takes `limit - remaining` for the hits. With an
 * estimate of `remaining`, the application would refuse every request.
 */
export function mayCountHits(limits: LimitSet | undefined): boolean {
  const algorithm = typeof limits === 'object' && limits.length === 1 && limits[0]?.algorithm
  return !!algorithm && algorithm.type === 'fixed-window' && algorithm.opens === 'first-hit'
}
