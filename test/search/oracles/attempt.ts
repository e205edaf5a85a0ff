import { vi } from 'vitest'
import { describeError, type Failure, type Oracle, type Outcome } from '../oracle.ts'

/** Turns an exception, such as a failed assertion of the product, into a wrong outcome. */
export async function attempt<Played extends Outcome>(
  play: () => Played | Promise<Played>,
): Promise<Played | Outcome> {
  try {
    return await play()
  } catch (error) {
    // A cluster that fails at its start leaves its virtual time behind.
    vi.useRealTimers()
    return { wrong: describeError(error) }
  }
}

/** Shortens an experiment by taking the first simpler one that fails, until there is none. */
export function bySimplifying<Experiment>(
  play: Oracle<Experiment>['play'],
  simplify: (experiment: Experiment) => readonly Experiment[],
) {
  return async function shorten(
    failure: Failure<Experiment>,
    hasTime: () => boolean,
  ): Promise<Experiment> {
    for (const experiment of simplify(failure.experiment)) {
      if (!hasTime()) break
      const { wrong } = await attempt(() => play(experiment, failure.seed))
      if (wrong.length > 0) return shorten({ ...failure, experiment }, hasTime)
    }
    return failure.experiment
  }
}
