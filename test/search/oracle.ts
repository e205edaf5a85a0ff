/** What the search needs of an oracle. An experiment is plain data, so that it can be saved as JSON. */
export interface Oracle<Experiment = unknown> {
  draw(seed: number): Experiment
  /** An exception is a failure, too. */
  play(experiment: Experiment, seed: number): Outcome | Promise<Outcome>
  /** Returns a shorter experiment that still fails, or the same one. */
  shorten(failure: Failure<Experiment>, hasTime: () => boolean): Experiment | Promise<Experiment>
}

export interface Outcome {
  /** Empty if the experiment has passed. */
  readonly wrong: readonly string[]
  /** What has happened, one line each. */
  readonly steps?: readonly string[]
  /** The largest size of the cluster. Absent if the oracle always has the same size. */
  readonly nodes?: number
}

export interface Failure<Experiment = unknown> extends Outcome {
  readonly seed: number
  readonly experiment: Experiment
}

/** The parts of the time that the search gives to each oracle. */
export const TIME_SHARES = {
  swarm: 4,
  honest: 2,
  sum: 2,
  'sum-periods': 1,
  'equal-runs': 1,
  ledger: 2,
  'billing-months': 1,
  'fleet-day': 2,
  overshoot: 2,
  model: 1,
  properties: 2,
} as const

export type OracleName = keyof typeof TIME_SHARES

export const ORACLE_NAMES = Object.keys(TIME_SHARES) as readonly OracleName[]

/**
 * True for one of the seeds 0 and 1, one of 2 and 3, and so on: the one with an odd number of binary
 * ones. `seed % 2` would not do, because oracles choose the kind of an experiment by such remainders.
 */
export function drawsLargeCluster(seed: number): boolean {
  return seed.toString(2).replaceAll('0', '').length % 2 === 1
}

export function describeError(error: unknown): string[] {
  return `${error instanceof Error ? error.stack : error}`.split('\n')
}
