import { hasConsequences, isAboveBurst } from './check-model.ts'
import type { EnvoyReply } from './client.ts'
import { differenceOf, remainingOf } from './expected-answer.ts'
import { enforced, type KeyStep, retryAfterMsOf, type StepState, statesOf } from './key-model.ts'
import { exactly, least, type Range } from './usage-log.ts'

/** The steps of one descriptor. Each has the hits as its cost. */
export interface DescriptorSteps {
  readonly steps: readonly KeyStep[]
  /** `report`: its hits count even above the limit, because they are its own or above a burst. */
  readonly kind: 'check' | 'report' | 'refund'
}

/**
 * Compares the response to a call of Envoy with the documentation, and logs what the call has
 * changed. `keepsHits`: whether the admitted descriptors of a refused call keep their hits.
 */
export function judgeCall(
  descriptors: readonly DescriptorSteps[],
  reply: EnvoyReply,
  keepsHits: boolean,
): readonly string[] {
  const { atMs, statuses = [], overallCode } = reply
  if (statuses.length !== descriptors.length) return [`expected ${descriptors.length} statuses`]
  const expected = statuses.some(({ code }) => code !== 'OK') ? 'OVER_LIMIT' : 'OK'
  if (overallCode !== expected) return [`overallCode: ${overallCode}, expected ${expected}`]
  return descriptors.flatMap((descriptor, at) => {
    const { code, limitRemaining = 0 } = statuses[at] ?? {}
    const isOver = code !== 'OK'
    const before = statesOf(afterRefund(descriptor, atMs), atMs)
    const wrong = wrongCode(before, isOver)
    if (wrong !== undefined) return [`descriptor ${at + 1}: ${wrong}`]
    const isKept = !isOver && (overallCode === 'OK' || keepsHits)
    const refusing = enforced(before).filter(mayRefuse)
    for (const state of before) {
      const isOnlyRefusal = isOver && refusing.length === 1 && refusing[0] === state
      count(state, descriptor.kind === 'report', isKept, isOver, isOnlyRefusal)
    }
    const after = statesOf(enforced(before), atMs)
    if (after.length === 0) return []
    return differenceOf(
      `descriptor ${at + 1}: limitRemaining`,
      limitRemaining,
      remainingAfter(after, isOver),
    )
  })
}

/** The status of a refund is that of a check with cost 0 afterwards. */
function afterRefund({ steps, kind }: DescriptorSteps, atMs: Range): readonly KeyStep[] {
  if (kind !== 'refund') return steps
  for (const step of steps) step.key.correct(step, -step.cost, atMs)
  return steps.map((step) => ({ ...step, cost: 0 }))
}

function mustRefuse(state: StepState): boolean {
  return isAboveBurst(state) || retryAfterMsOf(state).min > 0
}

function mayRefuse(state: StepState): boolean {
  return isAboveBurst(state) || retryAfterMsOf(state).max > 0
}

function wrongCode(before: readonly StepState[], isOver: boolean): string | undefined {
  if (isOver) return enforced(before).some(mayRefuse) ? undefined : 'OVER_LIMIT, expected OK'
  return enforced(before).some(mustRefuse) ? 'OK, expected OVER_LIMIT' : undefined
}

function count(
  state: StepState,
  isReport: boolean,
  isKept: boolean,
  isOver: boolean,
  isOnlyRefusal: boolean,
): void {
  const { key, atMs } = state
  const mayBeRefused = (isOver || key.isShadow) && mayRefuse(state)
  const lacksRoom = isAboveBurst(state) || state.roomMs.min > 0
  const isOpen = isAboveBurst(state) ? hasConsequences(state) : mayBeRefused && !mustRefuse(state)
  key.isUnknown ||= key.isShadow && isOpen
  if (mayBeRefused && (lacksRoom || state.roomMs.max > 0)) {
    // The documentation does not say if a drain comes before the hits of a report, or after them.
    key.punish(state, lacksRoom || isOnlyRefusal, !isReport)
  }
  if (isKept && !mayBeRefused) key.take(state, atMs)
  else if (isReport) key.charge(state, atMs)
}

/** A refusal may describe any step that refuses, and an admission the one with the fewest tokens. */
function remainingAfter(after: readonly StepState[], isOver: boolean): Range {
  const fewest = least(after.map(({ states, blockMs }) => remainingOf(states, blockMs)))
  if (!isOver) return fewest
  const counters = after.flatMap(({ counters }) => counters)
  const highest = Math.max(...counters.map((states) => remainingOf(states, exactly(0)).max))
  return { min: fewest.min, max: Math.min(highest, Math.max(0, (after[0]?.cost ?? 0) - 1)) }
}
