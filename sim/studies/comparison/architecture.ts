import type { PhaseName } from './conditions.ts'
import type { Arrival } from './workload.ts'

/** A rate limiting architecture that can run the comparison. */
export interface Architecture {
  readonly name: string
  /** How it works and which products use it, in one sentence. */
  readonly description: string
  /** What it does when its servers cannot reach each other, in one sentence. */
  readonly splitBehaviour: string
  run(input: ComparisonInput): ArchitectureRun
}

export interface ComparisonInput {
  readonly seed: number
  /** Servers that check requests. */
  readonly nodes: number
  readonly arrivals: readonly Arrival[]
}

/** `failed`: the client got an error or no answer. */
export type ClientResult = 'allowed' | 'refused' | 'failed'

export interface TimedResult {
  readonly result: ClientResult
  readonly atMs: number
}

/** Admitted tokens, at the time of the decision, whether or not the client got the answer. */
export interface ModelAdmission {
  readonly atMs: number
  readonly key: string
  readonly cost: number
}

/** The result of a run. All times count from the start of the workload, in milliseconds. */
export interface ArchitectureRun {
  /** One entry for each arrival. Undefined if there was no answer. */
  readonly answers: readonly (TimedResult | undefined)[]
  /** In order of time. */
  readonly admissions: readonly ModelAdmission[]
  /** All messages on the network, including replies and relays. */
  readonly messages: Readonly<Partial<Record<PhaseName, number>>>
}
