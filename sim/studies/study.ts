import type { OnPartition } from '../../src/core/limiter/policy.ts'
import type { Report } from '../charts/report.ts'
import type { OwnCluster } from './forecast/own-cluster.ts'

/** A set of runs that answers one question about Weir with tables and charts. */
export interface Study {
  /** One word. `npm run sim -- <name>` runs the study. */
  readonly name: string
  /** The question in a few words. */
  readonly summary: string
  /** The smallest cluster that the study can use. */
  readonly nodesMin: number
  /** Its largest cluster without `--nodes`. Needed only if that is above the supported size. */
  readonly defaultNodesMax?: number
  /** The options that have an effect, in addition to seed and nodes. */
  readonly supportedOptions: readonly ('seeds' | 'onPartition' | 'nodesFrom' | 'keysPerS')[]
  run(options: StudyOptions, progress: StudyProgress): StudyReport
  /** Absent if the study only runs its own examples. */
  readonly forecast?: Forecast
}

/** Answers the question of a study for the user's own cluster. */
export interface Forecast {
  /** How long a fault lasts by default. */
  readonly splitMs: number
  /** Whether nothing fails. `splitMs` is then the length of the demand. */
  readonly isHealthy?: boolean
  /** Whether it also forecasts a deployment; see `OwnCluster.fleet`. */
  readonly playsFleets?: boolean
  /** How many checks one run has, at most. */
  checksPerRun(cluster: OwnCluster): number
  run(cluster: OwnCluster, options: StudyOptions, progress: StudyProgress): StudyReport
}

/** The command adds the line that repeats the study. */
export type StudyReport = Omit<Report, 'command'>

/** The user's options. The study has defaults for missing ones. */
export interface StudyOptions {
  readonly seed: number
  readonly seeds?: number | undefined
  readonly nodes?: number | undefined
  /** The smallest size of a cluster that scales. `nodes` is then the largest. */
  readonly nodesFrom?: number | undefined
  /** New keys per second, which send one request each. */
  readonly keysPerS?: number | undefined
  /** One partition policy instead of all, for a study that compares them. */
  readonly onPartition?: OnPartition | undefined
}

/** Called before each step, with its name and the completed share of the study, in [0, 1]. */
export type StudyProgress = (name: string, share: number) => void

/** Measures the grids of a study, one point after the other. */
export class GridRunner {
  readonly #steps: number
  readonly #progress: StudyProgress
  #done = 0

  /** `steps`: the number of points of all grids. They are assumed to take equally long. */
  constructor(steps: number, progress: StudyProgress) {
    this.#steps = steps
    this.#progress = progress
  }

  measure<Point, Result>(
    points: readonly Point[],
    nameOf: (point: Point) => string,
    resultOf: (point: Point) => Result,
  ): Result[] {
    return points.map((point) => {
      this.#progress(
        `${this.#done + 1} of ${this.#steps}: ${nameOf(point)}`,
        this.#done / this.#steps,
      )
      this.#done += 1
      return resultOf(point)
    })
  }
}
