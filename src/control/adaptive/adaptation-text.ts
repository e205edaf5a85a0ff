import type { Adaptation } from '../../core/limiter/check.ts'
import type { AdaptDefinition } from '../../rules/definition.ts'
import type { Factor } from './controller/factor.ts'
import { factorOf, type Hold, holdOf, type SharedState } from './controller/shared-state.ts'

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
