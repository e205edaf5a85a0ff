import type { Result } from './play.ts'
import type { Sequence, Step } from './sequence.ts'

export interface HasSteps {
  readonly steps: readonly unknown[]
}

interface Failure<Played> {
  readonly sequence: Played
  readonly result: Result
}

interface Search<Played> {
  play(sequence: Played): Promise<Result>
  simplify(sequence: Played): readonly Played[]
  /** All candidates are played at the same time, because in real time each takes as long as its pauses. */
  readonly isParallel: boolean
}

/**
 * Drops steps, and simplifies the rest, as long as the sequence still fails. `first`: the candidates
 * before it have just passed, so they are played last.
 */
export async function shortestFailure<Played extends HasSteps>(
  failure: Failure<Played>,
  search: Search<Played>,
  first = 0,
): Promise<Failure<Played>> {
  const { play, simplify, isParallel } = search
  // The steps after the wrong answer were not played.
  const steps = failure.sequence.steps.slice(0, failure.result.played)
  const played = { ...failure.sequence, steps }
  const candidates = [
    ...steps.map((_, at) => ({ ...played, steps: steps.toSpliced(at, 1) })),
    ...simplify(played),
  ]
  const results = isParallel ? await Promise.all(candidates.map(play)) : []
  for (const offset of candidates.keys()) {
    const at = (first + offset) % candidates.length
    const sequence = candidates[at] as Played
    const result = results[at] ?? (await play(sequence))
    if (result.wrong.length > 0) return shortestFailure({ sequence, result }, search, at)
  }
  return { sequence: played, result: failure.result }
}

export function withSmallerSteps({ rules, steps }: Sequence): readonly Sequence[] {
  return steps.flatMap((step, at) => {
    return smallerSteps(step).map((smaller) => ({ rules, steps: steps.with(at, smaller) }))
  })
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
