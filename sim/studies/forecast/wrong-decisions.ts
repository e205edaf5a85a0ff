import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { spreadText } from '../statistics.ts'
import { ExactLimiter } from './exact-limiter.ts'
import type { KeyRequest } from './own-cluster.ts'

/** A request, with the time at which a node admitted it. */
export interface DecidedRequest extends KeyRequest {
  /** Undefined if it was refused. */
  readonly admittedMs: number | undefined
}

/** Numbers of requests. */
export interface WrongDecisions {
  readonly requested: number
  /** The requests that one exact limiter admits instead of the cluster. */
  readonly allowed: number
  readonly admitted: number
  /** Admitted requests that one exact limiter behind the cluster would refuse. */
  readonly aboveLimit: number
  /** How many more requests could have passed within the limit. */
  readonly refusedWrongly: number
}

/**
 * Compares a cluster's decisions with those of one exact limiter. Returns a function that counts the
 * requests of a period. `requests` are in order of time, and each has this `cost`.
 */
export function compareWithExactLimiter(
  requests: readonly DecidedRequest[],
  limits: readonly LimitPolicy[],
  cost: number,
): (fromMs: number, untilMs: number) => WrongDecisions {
  const admitted = requests.filter(({ admittedMs }) => admittedMs !== undefined)
  const decidedMs = ({ admittedMs }: DecidedRequest) => admittedMs as number
  const inOrder = admitted.toSorted((a, b) => decidedMs(a) - decidedMs(b))
  const withinLimit = exactlyAdmitted(inOrder, decidedMs, limits, cost)
  const ideal = exactlyAdmitted(requests, ({ atMs }) => atMs, limits, cost)
  return (fromMs, untilMs) => {
    const count = (some: readonly DecidedRequest[]) =>
      some.reduce((sum, { atMs }) => sum + Number(atMs >= fromMs && atMs < untilMs), 0)
    const [allowed, passed, passedWithinLimit] = [count(ideal), count(admitted), count(withinLimit)]
    return {
      requested: count(requests),
      allowed,
      admitted: passed,
      aboveLimit: passed - passedWithinLimit,
      refusedWrongly: Math.max(0, allowed - passedWithinLimit),
    }
  }
}

function exactlyAdmitted(
  requests: readonly DecidedRequest[],
  timeOf: (request: DecidedRequest) => number,
  limits: readonly LimitPolicy[],
  cost: number,
): DecidedRequest[] {
  const limiter = new ExactLimiter(limits, cost)
  return requests.filter((request) => limiter.decide(request.key, timeOf(request)))
}

/** `29 (27 to 30) requests pass above the limit, and 1 is refused wrongly`, for several runs. */
export function wrongDecisionsText(runs: readonly WrongDecisions[]): string {
  const above = spreadText(runs.map(({ aboveLimit }) => aboveLimit))
  const refused = spreadText(runs.map(({ refusedWrongly }) => refusedWrongly))
  return `${above} ${above === '1' ? 'request passes' : 'requests pass'} above the limit, and ${refused} ${refused === '1' ? 'is' : 'are'} refused wrongly`
}
