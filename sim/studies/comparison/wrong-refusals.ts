import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { type Meter, meterOf } from '../../checkers/model/meter.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { ModelAdmission, TimedResult } from './architecture.ts'
import type { MeterHistory } from './meter-history.ts'
import type { Arrival } from './workload.ts'

/** A check that was not allowed although the limit had room for it. */
export interface AvoidableRefusal {
  /** The index of the arrival. */
  readonly arrivalIndex: number
  readonly key: string
  readonly cost: number
  readonly answeredMs: number
}

/**
 * Finds checks that were refused, or failed, although there was room for them. An ideal meter of
 * all admissions in the cluster must have had room during the whole time from request to answer,
 * and by more than drains in 1 ms, the resolution of clocks.
 */
export function refusedWithRoom(
  arrivals: readonly Arrival[],
  answers: readonly (TimedResult | undefined)[],
  meters: ReadonlyMap<string, MeterHistory>,
  { rate, burst }: LimitPolicy,
): AvoidableRefusal[] {
  const tolerance = rate.count / rate.periodMs
  const refusals: AvoidableRefusal[] = []
  arrivals.forEach(({ atMs, key, cost }, arrivalIndex) => {
    const answer = answers[arrivalIndex]
    if (answer?.result === 'allowed') return
    const answeredMs = answer?.atMs ?? atMs
    const highest = meters.get(key)?.highestIn(atMs, answeredMs) ?? 0
    if (highest + cost + tolerance <= burst) refusals.push({ arrivalIndex, key, cost, answeredMs })
  })
  return refusals
}

/**
 * Selects those refusals that could all have been allowed without exceeding the limit. If one token
 * is unused for a second, every refusal of that second had room, but only one check could have been
 * allowed. Therefore each selected check is added to the meter as if it had been allowed, and later
 * ones need additional room.
 */
export function wronglyRefused(
  refusals: readonly AvoidableRefusal[],
  allAdmissions: readonly ModelAdmission[],
  limit: LimitPolicy,
): AvoidableRefusal[] {
  const tolerance = limit.rate.count / limit.rate.periodMs
  const meters = new Map<string, Meter>()
  const meterOfKey = (key: string) => getOrCreate(meters, key, () => meterOf(limit))
  const inOrder = [...refusals].sort((a, b) => a.answeredMs - b.answeredMs)
  const admissions = [...allAdmissions].sort((a, b) => a.atMs - b.atMs)
  let next = 0
  return inOrder.filter(({ key, cost, answeredMs }) => {
    for (; (admissions[next]?.atMs ?? Number.POSITIVE_INFINITY) <= answeredMs; next++) {
      const admitted = admissions[next]
      if (admitted !== undefined) meterOfKey(admitted.key).admit(admitted.atMs, admitted.cost)
    }
    const meter = meterOfKey(key)
    if (meter.levelAt(answeredMs) + cost + tolerance > limit.burst) return false
    meter.admit(answeredMs, cost)
    return true
  })
}
