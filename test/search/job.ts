import type { OracleName } from './oracle.ts'

// What the command and its workers tell each other.

export interface SearchJob {
  readonly oracles: readonly OracleName[]
  /** Each oracle plays this seed and the following ones. */
  readonly firstSeed: number
  /** The most seeds of each oracle. */
  readonly seeds: number
  readonly seconds: number
  /** The folder for failures. */
  readonly save: string
}

export type Job = SearchJob | { readonly replay: string }

export interface Played {
  readonly type: 'played'
  readonly oracle: OracleName
  readonly seed: number
  readonly nodes: number | undefined
  readonly seconds: number
  /** The text for the terminal, if the experiment has failed. */
  readonly failure: string | undefined
}

/** If a worker hangs or crashes, its last `started` says which experiment is the cause. */
export type Progress =
  { readonly type: 'started'; readonly oracle: OracleName; readonly seed: number } | Played
