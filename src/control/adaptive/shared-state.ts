import type { Adaptation } from '../../core/limiter/check.ts'
import type { AdaptDefinition } from '../../rules/definition.ts'
import { isNumber, isTimeMs, oneOf, withFields } from '../../runtime/cluster/node-reports.ts'
import { type Factor, FULL } from './factor.ts'

/** An operator's order. `frozen`: the percent stays. `ended`: the full limits apply. */
export interface Hold {
  readonly type: 'frozen' | 'ended'
  readonly atMs: number
  readonly untilMs: number
}

/** What all nodes know about an adaptive rule. It is not stored. */
export interface SharedState {
  readonly factor: Factor
  /** When a leader has last confirmed the factor. */
  readonly atMs: number
  readonly hold: Hold
}

export const NO_STATE: SharedState = {
  factor: FULL,
  atMs: 0,
  hold: { type: 'ended', atMs: 0, untilMs: 0 },
}

/** A factor that no leader confirms expires after this time. A new leader takes over sooner. */
export const FACTOR_EXPIRY_MS = 15_000
/**
 * A time further in the future comes from a wrong clock. It is ignored, because no correct state
 * could replace it.
 */
const AHEAD_MS_MAX = 5_000

export const isSharedState = withFields<SharedState>({
  factor: withFields<Factor>({
    percent: isNumber,
    formerPercent: isNumber,
    servedPerS: isNumber,
    sinceMs: isTimeMs,
    badP95Ms: isNumber,
    badErrorPercent: isNumber,
    decidedMs: isNumber,
    p95Ms: isNumber,
    riseMs: isNumber,
    streak: isNumber,
  }),
  atMs: isTimeMs,
  hold: withFields<Hold>({ type: oneOf(['frozen', 'ended']), atMs: isTimeMs, untilMs: isTimeMs }),
})

/** Takes the later factor and the later hold. Ignores those whose time is too far in the future. */
export function mergeState(own: SharedState, other: SharedState, nowMs: number): SharedState {
  const isLater = (timeMs: number, ownMs: number) =>
    timeMs > ownMs && timeMs <= nowMs + AHEAD_MS_MAX
  const { factor, atMs } = isLater(other.atMs, own.atMs) ? other : own
  const { hold } = isLater(other.hold.atMs, own.hold.atMs) ? other : own
  return { factor, atMs, hold }
}

export function holdOf({ hold }: SharedState, nowMs: number): Hold['type'] | undefined {
  return nowMs < hold.untilMs ? hold.type : undefined
}

/** The factor that applies now: within the range of this node's rules, whatever peers have sent. */
export function factorOf(adapt: AdaptDefinition, state: SharedState, nowMs: number): Factor {
  const { factor, atMs } = state
  if (nowMs - atMs > FACTOR_EXPIRY_MS || holdOf(state, nowMs) === 'ended') return FULL
  return { ...factor, percent: Math.max(adapt.downToPercent, Math.min(100, factor.percent)) }
}

/**
 * The adaptation that answers show. In shadow mode, the percent is 100, and the text says what it
 * would be.
 */
export function adaptationOf(
  adapt: AdaptDefinition,
  state: SharedState,
  nowMs: number,
): Adaptation {
  const factor = factorOf(adapt, state, nowMs)
  const percent = Math.round(factor.percent)
  const hold = holdOf(state, nowMs)
  const texts = [
    ...(percent < 100 ? [loweredText(adapt, factor)] : []),
    ...(hold === undefined ? [] : [holdText(state.hold)]),
  ]
  return {
    percent: adapt.isShadow ? 100 : percent,
    ...(texts.length > 0 && { text: texts.join('; ') }),
  }
}

export function holdText({ type, untilMs }: Hold): string {
  return `${type} until ${timeText(untilMs)}`
}

export function loweredText(adapt: AdaptDefinition, factor: Factor): string {
  const { percent, sinceMs, streak, badP95Ms, badErrorPercent } = factor
  const cause =
    badP95Ms > 0
      ? `p95 ${streak < 0 ? 'is' : 'was'} ${badP95Ms} ms, wanted ${adapt.latencyP95Ms} ms`
      : `errors ${streak < 0 ? 'are' : 'were'} ${badErrorPercent} %, wanted ${adapt.errorsPercent} %`
  const share = `${adapt.isShadow ? 'would be ' : ''}${Math.round(percent)} % of the limit`
  return `${share} since ${timeText(sinceMs)}: ${cause}`
}

function timeText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(11, 16)} UTC`
}
