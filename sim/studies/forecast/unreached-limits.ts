import type { Finding } from '../../charts/report.ts'
import { CHECKS_PER_LIMIT } from '../fleet/customers.ts'
import { allowedPerS } from './demand.ts'
import { FLEET_CHECKS_PER_S_MAX, type OwnCluster } from './own-cluster.ts'

/** No fault of a forecast lasts longer, so what a key has used before matters for such a limit. */
const QUOTA_PERIOD_MS_MIN = 3_600_000

/** The limits of the user's rule that the demand has reached in no run. */
export interface UnreachedLimits {
  /** Such as `5000/month UTC`. */
  readonly texts: readonly string[]
  /** Whether these are all limits of the rule. */
  readonly areAll: boolean
  /** What that means, and what to change. Empty if the demand reaches every limit. */
  readonly findings: readonly Finding[]
}

/** `runs`: the `reachedLimits` of an exact limiter, for each run. */
export function unreachedLimitsOf(
  cluster: OwnCluster,
  runs: readonly ReadonlySet<number>[],
): UnreachedLimits {
  const { limitTexts, counter } = cluster.rule
  const isUnreached = (_: unknown, index: number) => runs.every((reached) => !reached.has(index))
  const texts = limitTexts.filter(isUnreached)
  const areAll = texts.length === limitTexts.length
  if (texts.length === 0) return { texts, areAll, findings: [] }
  const limits = counter.limits.filter(isUnreached)
  const [these, one] =
    texts.length === 1 ? ['this limit', 'this limit'] : ['these limits', 'one of them']
  const sentences = [
    `No key reaches ${texts.join(' or ')}, so the results do not show how well ${these} ${texts.length === 1 ? 'holds' : 'hold'}.`,
    limits.some(({ rate }) => rate.periodMs >= QUOTA_PERIOD_MS_MIN) &&
      'In a simulation, every key begins with unused limits, but a real key may have little left.',
    areAll
      ? `To reach a limit, ${moreDemand(cluster)}.`
      : `To see that, simulate a copy of the rule that has only ${one}.`,
  ]
  const text = sentences.filter(Boolean).join(' ')
  return { texts, areAll, findings: [{ subject: 'limit not reached', text }] }
}

function moreDemand(cluster: OwnCluster): string {
  if (cluster.fleet === undefined)
    return cluster.demand.type === 'log' ? 'replace --log with --demand 3x' : 'use --demand 3x'
  const checksPerS = Math.ceil(CHECKS_PER_LIMIT * allowedPerS(cluster))
  return checksPerS <= FLEET_CHECKS_PER_S_MAX
    ? `use --checks ${checksPerS}/s`
    : 'simulate a copy of the rule with a lower limit'
}
