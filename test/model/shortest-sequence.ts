import type { Result } from './play.ts'
import type { Sequence, Step } from './sequence.ts'

export interface Failure {
  readonly sequence: Sequence
  readonly result: Result
}

/**
 * Drops steps, and parts of steps, as long as the sequence still fails. `isParallel`: all candidates
 * are played at the same time, because in real time each takes as long as its pauses.
 */
export async function shortestFailure(
  failure: Failure,
  play: (sequence: Sequence) => Promise<Result>,
  isParallel: boolean,
): Promise<Failure> {
  const { rules } = failure.sequence
  // The steps after the wrong answer were not played.
  const steps = failure.sequence.steps.slice(0, failure.result.played)
  const candidates = [
    ...steps.map((_, at) => steps.toSpliced(at, 1)),
    ...steps.flatMap((step, at) => smallerSteps(step).map((smaller) => steps.with(at, smaller))),
  ].map((shorter) => ({ rules, steps: shorter }))
  const results = isParallel ? await Promise.all(candidates.map(play)) : []
  for (const [at, sequence] of candidates.entries()) {
    const result = results[at] ?? (await play(sequence))
    if (result.wrong.length > 0) return shortestFailure({ sequence, result }, play, isParallel)
  }
  return { sequence: { rules, steps }, result: failure.result }
}

function smallerSteps(step: Step): readonly Step[] {
  if ('descriptors' in step && step.descriptors.length > 1) {
    return step.descriptors.map((_, at) => ({
      ...step,
      descriptors: step.descriptors.toSpliced(at, 1),
    }))
  }
  if (!('parts' in step) || step.parts.length <= 2) return []
  return step.parts.map((_, at) => ({ ...step, parts: step.parts.toSpliced(at, 1) }))
}
