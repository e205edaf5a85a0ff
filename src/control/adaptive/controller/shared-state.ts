import { type AdaptTargets, type Factor, FULL } from './factor.ts'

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
export function factorOf(adapt: AdaptTargets, state: SharedState, nowMs: number): Factor {
  const { factor, atMs } = state
  if (nowMs - atMs > FACTOR_EXPIRY_MS || holdOf(state, nowMs) === 'ended') return FULL
  return { ...factor, percent: Math.max(adapt.downToPercent, Math.min(100, factor.percent)) }
}
