import type { Core } from '../harness/cores.ts'
import type { TestBed } from '../harness/test-bed.ts'
import type { Limit } from '../load/workload.ts'

/**
 * A limiter that a user would pick. All are asked the same, by the same bytes where they take them,
 * and set so that they answer 2xx when they allow and 429 when they refuse; anything else is a
 * failed answer.
 */
export interface Competitor {
  /** As `--only` takes it. */
  readonly name: string
  readonly title: string
  /** What has to be installed. */
  readonly programs: readonly Program[]
  /** Whether instances talk to each other, so that what one costs depends on there being others. */
  readonly isLinked: boolean
  start(stand: TestBed, deployment: Deployment): Promise<Deployed>
}

export interface Program {
  readonly name: string
  readonly versionFlag: string
}

export interface Deployment {
  readonly limit: Limit
  /** The core of each instance. */
  readonly places: readonly Core[]
}

export interface Deployed {
  readonly instances: readonly Instance[]
  /** The process that all instances ask, if there is one. */
  readonly storePid?: number
  /** The sets of keys for which the speed of the first instance is measured. Default: one set. */
  ways?(): Promise<readonly RequestVariant[]>
}

export interface Instance {
  readonly to: string
  readonly pid: number
}

export interface RequestVariant {
  readonly title: string
  readonly to: string
  readonly keys: readonly string[]
}
