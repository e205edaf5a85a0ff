import { type Meter, meterOf, ROUNDING } from '../../checkers/model/meter.ts'
import { getOrCreate, groupBy } from '../../engine/maps.ts'
import { quantile } from '../statistics.ts'
import type { ArchitectureRun } from './architecture.ts'
import { END_MS, LIMIT, type Period, PHASE_NAMES, PHASES, type PhaseName } from './conditions.ts'
import { MeterHistory } from './meter-history.ts'
import { type Arrival, HONEST_KEY, HOT_KEY } from './workload.ts'
import { refusedWithRoom, wronglyRefused } from './wrong-refusals.ts'

/**
 * What clients of one architecture experienced in one period. A check belongs to the period in
 * which it arrived.
 */
export interface RunMetrics {
  /**
   * `1 - Σ|a - i| / Σ i` over all keys, at least 0. `a` are the admitted tokens of a key, `i` those
   * that an ideal bucket would have admitted immediately, given the same checks in the same order.
   * Absolute differences are added, so an excess of one key does not compensate for missing tokens
   * of another one.
   */
  readonly accuracy: number
  /** `Σ a / Σ i`: 1 is correct, 2 is twice as much. */
  readonly admittedOverIdeal: number
  /**
   * The overshoot of the worst key, in tokens: how far the ideal meter of all admissions rises
   * above B, as in `sim/checkers/model/overshoot.ts`. The meter continues from one period to the
   * next, but an excess at the start of a period does not count. So each period shows only its own
   * excess. Admissions count at the time of the decision, not of the arrival.
   */
  readonly overshoot: number
  /**
   * Share of checks that were refused, or failed, and could all have been allowed without exceeding
   * the limit. Each unused token counts once.
   */
  readonly wronglyRefused: number
  /** `admittedOverIdeal` of the hot key alone. */
  readonly hotOverIdeal: number
  /** The number of checks of `HONEST_KEY` that were refused, or failed. */
  readonly honestRefused: number
  /** Share of checks that got an error or no answer. */
  readonly failed: number
  /** Latency of answers in virtual milliseconds. 0 is an immediate local decision. */
  readonly p50Ms: number
  readonly p99Ms: number
  /** All messages on the network per check, including replies and background traffic. */
  readonly messagesPerCheck: number
}

/** The metrics of each phase, and of the whole run. */
export type RunReport = Readonly<Record<PhaseName | 'whole', RunMetrics>>

/** For each check, whether an ideal bucket admits it. */
export function idealDecisions(arrivals: readonly Arrival[]): boolean[] {
  const meters = new Map<string, Meter>()
  return arrivals.map(({ atMs, key, cost }) => {
    const meter = getOrCreate(meters, key, () => meterOf(LIMIT))
    if (meter.levelAt(atMs) + cost > LIMIT.burst + ROUNDING) return false
    meter.admit(atMs, cost)
    return true
  })
}

export function metricsOf(
  arrivals: readonly Arrival[],
  ideal: readonly boolean[],
  { answers, admissions, messages }: ArchitectureRun,
): RunReport {
  const byKey = groupBy(admissions, ({ key }) => key)
  const meters = new Map([...byKey].map(([key, own]) => [key, new MeterHistory(own, LIMIT)]))
  const withRoom = refusedWithRoom(arrivals, answers, meters, LIMIT)
  const wrong = new Set(wronglyRefused(withRoom, admissions, LIMIT).map((one) => one.arrivalIndex))
  const metricsIn = (period: Period, sent: number): RunMetrics => {
    const indexes = [...arrivals.keys()].filter((index) => {
      const { atMs } = arrivals[index] as Arrival
      return atMs >= period.fromMs && atMs < period.toMs
    })
    const share = (count: number) => count / Math.max(1, indexes.length)
    const shareOf = (isCounted: (index: number) => boolean) =>
      share(indexes.filter(isCounted).length)
    const latenciesMs = indexes
      .flatMap((index) => {
        const answer = answers[index]
        return answer === undefined ? [] : [answer.atMs - (arrivals[index] as Arrival).atMs]
      })
      .sort((a, b) => a - b)
    const ofKey = (key: string) => indexes.filter((index) => arrivals[index]?.key === key)
    return {
      ...accuracyOf(arrivals, ideal, answers, indexes),
      hotOverIdeal: accuracyOf(arrivals, ideal, answers, ofKey(HOT_KEY)).admittedOverIdeal,
      honestRefused: ofKey(HONEST_KEY).filter((at) => answers[at]?.result !== 'allowed').length,
      overshoot: Math.max(0, ...[...meters.values()].map((meter) => meter.overshootIn(period))),
      wronglyRefused: shareOf((index) => wrong.has(index)),
      failed: shareOf((index) => (answers[index]?.result ?? 'failed') === 'failed'),
      p50Ms: quantile(latenciesMs, 0.5),
      p99Ms: quantile(latenciesMs, 0.99),
      messagesPerCheck: share(sent),
    }
  }
  const phases = PHASE_NAMES.map((name) => {
    return [name, metricsIn(PHASES[name], messages[name] ?? 0)] as const
  })
  const allMessages = PHASE_NAMES.reduce((sum, name) => sum + (messages[name] ?? 0), 0)
  const whole = metricsIn({ fromMs: 0, toMs: END_MS }, allMessages)
  return { ...(Object.fromEntries(phases) as Record<PhaseName, RunMetrics>), whole }
}

function accuracyOf(
  arrivals: readonly Arrival[],
  ideal: readonly boolean[],
  answers: ArchitectureRun['answers'],
  indexes: readonly number[],
): Pick<RunMetrics, 'accuracy' | 'admittedOverIdeal'> {
  const keys = new Map<string, { admitted: number; ideal: number }>()
  for (const index of indexes) {
    const { key, cost } = arrivals[index] as Arrival
    const tokens = getOrCreate(keys, key, () => ({ admitted: 0, ideal: 0 }))
    if (ideal[index] === true) tokens.ideal += cost
    if (answers[index]?.result === 'allowed') tokens.admitted += cost
  }
  const sum = (of: (tokens: { readonly admitted: number; readonly ideal: number }) => number) =>
    [...keys.values()].reduce((total, tokens) => total + of(tokens), 0)
  const idealTokens = Math.max(
    1,
    sum((tokens) => tokens.ideal),
  )
  const difference = sum((tokens) => Math.abs(tokens.admitted - tokens.ideal))
  return {
    accuracy: Math.max(0, 1 - difference / idealTokens),
    admittedOverIdeal: sum(({ admitted }) => admitted) / idealTokens,
  }
}
