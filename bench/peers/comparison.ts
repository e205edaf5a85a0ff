import type { Rounds } from '../results/interleave.ts'
import type { AccuracyScale } from './accuracy.ts'

export interface ComparisonScale extends Rounds, AccuracyScale {}

/** Compares Weir with services for one kind of client, which has a table of its own. */
export interface Comparison {
  /** In `--only`, in JSON, and at the place of its table in a document. */
  readonly name: string
  /** What it compares, in words. */
  readonly subject: string
  /** Returns the results, or the reason why nothing can be measured. */
  measure(scale: ComparisonScale): Promise<ComparisonResult | string>
}

export interface ComparisonResult {
  /** For JSON. */
  readonly findings: unknown
  /** Describes the load. It is written at the markers `NAME-method`, beside the benchmarks. */
  readonly about: string
  /** Lines of Markdown. */
  readonly table: readonly string[]
  /** Further tables, such as targets and verdicts. They follow `about`. */
  readonly details?: readonly string[]
}
