/** How far the limits of a rule may fall, and above which latency or errors its service struggles. */
export interface AdaptTargets {
  readonly downToPercent: number
  readonly latencyP95Ms?: number | undefined
  readonly errorsPercent?: number | undefined
}

/** How much of a rule's limits applies, and what the next decision needs to know. */
export interface Factor {
  /** From `down_to` to 100. */
  readonly percent: number
  /** When the service was last in trouble: the percent before, and its answers per second. */
  readonly formerPercent: number
  readonly servedPerS: number
  /** Since when the limits are lowered. */
  readonly sinceMs: number
  /** The cause of the last cut: the latency if it was too high, otherwise 0, and the error rate. */
  readonly badP95Ms: number
  readonly badErrorPercent: number
  /** The time of the last decision, its latency, and how much that had risen. */
  readonly decidedMs: number
  readonly p95Ms: number
  readonly riseMs: number
  /** Decisions in a row that were good (above 0) or bad (below 0). */
  readonly streak: number
}

/** What applications have reported since the last decision. */
export interface Load {
  readonly requests: number
  readonly p95Ms: number
  readonly errorShare: number
}

export const FULL: Factor = {
  percent: 100,
  formerPercent: 100,
  servedPerS: 0,
  sinceMs: 0,
  badP95Ms: 0,
  badErrorPercent: 0,
  decidedMs: 0,
  p95Ms: 0,
  riseMs: 0,
  streak: 0,
}

/** With fewer requests, one of them would be the 95th percentile. */
const REQUESTS_MIN = 20
/** After this time without enough reports, each call raises the percent by `SILENT_STEP`. */
export const SILENCE_MS = 15_000
const SILENT_STEP = 10
/** Shares of the limit that one decision takes away. */
const EARLY_CUT_MAX = 0.08
const CUT_MAX = 0.7
const CUT_MIN = 0.05
/** A queue at the service should be gone after this time. */
const DRAIN_MS = 3_000
/**
 * During this many good decisions, the limits rise quickly to most of what the service has served.
 */
const FAST_DECISIONS = 6
const FAST_RISE = 0.25
const SERVED_SHARE = 0.93
/** Decisions for which a rising latency is predicted. */
const LOOK_AHEAD = 8
const SLOW_RISE = 0.01
/** The slow rise doubles after this many good decisions, and again after 4 and after 8 more. */
const PATIENCE = 10

/** Call it about once a second. Undefined: too little is known yet, so keep the reports. */
export function nextFactor(
  adapt: AdaptTargets,
  last: Factor,
  { requests, p95Ms, errorShare }: Load,
  nowMs: number,
): Factor | undefined {
  const load = { requests, p95Ms, errorShare }
  const elapsedMs = nowMs - last.decidedMs
  // A few requests that hang for a minute must not delay the next decision for as long.
  const answerMs = Math.min(last.p95Ms, Math.max(2_000, 3 * (adapt.latencyP95Ms ?? 0)))
  if (load.requests < REQUESTS_MIN) {
    if (elapsedMs < Math.max(SILENCE_MS, 2 * answerMs) || last.percent === 100) return undefined
    return { ...last, percent: Math.min(100, last.percent + SILENT_STEP), streak: 0 }
  }
  // Requests that were admitted by the last decision have not been answered yet.
  if (last.percent < 100 && elapsedMs < answerMs) return undefined
  const riseMs = load.p95Ms - last.p95Ms
  const cause = causeOf(adapt, load)
  const spanMs = Math.max(1_000, elapsedMs)
  const perS = (1_000 * load.requests * (1 - load.errorShare)) / spanMs
  const trend = { ...load, riseMs, growth: riseMs / spanMs, perS }
  const step = cause ? whileBad(adapt, last, trend) : whileGood(adapt, last, trend)
  return {
    ...last,
    ...step,
    percent: Math.max(adapt.downToPercent, Math.min(100, step.percent)),
    sinceMs: last.percent < 100 ? last.sinceMs : nowMs,
    ...cause,
    decidedMs: nowMs,
    p95Ms: load.p95Ms,
    riseMs,
  }
}

/** Undefined if the service is well. */
function causeOf({ latencyP95Ms, errorsPercent }: AdaptTargets, load: Load) {
  const isSlow = latencyP95Ms !== undefined && load.p95Ms > latencyP95Ms
  if (!isSlow && !isFailing(errorsPercent, load)) return undefined
  const badErrorPercent = Math.ceil(1_000 * load.errorShare) / 10
  return { badP95Ms: isSlow ? load.p95Ms : 0, badErrorPercent }
}

function isFailing(errorsPercent: number | undefined, { errorShare }: Load): boolean {
  return errorsPercent !== undefined && 100 * errorShare > errorsPercent
}

interface Trend extends Load {
  readonly riseMs: number
  /**
   * The rise of the latency in each millisecond. If requests queue, it equals the excess load: 0.2
   * means that 20 % more requests arrive than the service answers.
   */
  readonly growth: number
  /** Answers without an error. */
  readonly perS: number
}

type Step = Pick<Factor, 'percent' | 'formerPercent' | 'servedPerS' | 'streak'>

/** Cuts what the service cannot serve, and more, so that its queue drains. */
function whileBad(adapt: AdaptTargets, last: Factor, trend: Trend): Step {
  const { latencyP95Ms: wantedMs = Number.POSITIVE_INFINITY } = adapt
  const isFirst = last.streak >= 0
  const formerPercent = isFirst ? last.percent : last.formerPercent
  const servedPerS = isFirst ? trend.perS : (trend.perS + last.servedPerS) / 2
  const known = { formerPercent, servedPerS, streak: isFirst ? -1 : last.streak - 1 }
  const failing = isFailing(adapt.errorsPercent, trend) ? trend.errorShare : 0
  const isDraining = failing === 0 && trend.p95Ms + trend.growth * DRAIN_MS <= wantedMs
  if (isDraining) return { ...known, percent: last.percent }
  // One bad report may be false, or a short stall.
  if (isFirst) return { ...known, percent: last.percent * (1 - CUT_MIN) }
  const lateMs = Math.max(0, trend.p95Ms - wantedMs)
  const excess = Math.max(failing, lateMs > 0 ? trend.growth : 0)
  const cut = Math.min(CUT_MAX, excess + lateMs / Math.max(DRAIN_MS / 2, 3 * wantedMs) + CUT_MIN)
  // Cuts from the percent before the trouble, because the reports do not show the last cuts yet.
  const percent = Math.min(formerPercent * (1 - cut), last.percent * (1 - 2 * CUT_MIN))
  return { ...known, percent }
}

/** Returns quickly to what the service could serve, and tries slowly whether it can serve more. */
function whileGood({ latencyP95Ms: wantedMs }: AdaptTargets, last: Factor, trend: Trend): Step {
  const { percent, formerPercent, servedPerS } = last
  const isQueueing = wantedMs !== undefined && trend.riseMs > 0 && last.riseMs > 0
  // A small step back now saves a larger one when the service is late.
  if (percent < 100 && isQueueing && trend.p95Ms + LOOK_AHEAD * trend.riseMs > wantedMs) {
    const cut = Math.min(EARLY_CUT_MAX, trend.growth + CUT_MIN / 2)
    return { percent: percent * (1 - cut), formerPercent, servedPerS: 0, streak: 0 }
  }
  const streak = Math.max(0, last.streak) + 1
  const doublings = Math.max(0, Math.min(3, Math.floor((streak - PATIENCE) / 4) + 1))
  const slow = 1 + SLOW_RISE * 2 ** doublings
  const served = streak <= FAST_DECISIONS ? (SERVED_SHARE * servedPerS) / trend.perS : 0
  const fast = Math.min(
    percent * Math.min(1 + FAST_RISE, served || 0),
    formerPercent * SERVED_SHARE,
  )
  return { percent: Math.max(percent * slow, fast), formerPercent, servedPerS, streak }
}
