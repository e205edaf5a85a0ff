import { parentPort, workerData } from 'node:worker_threads'
import type { PrintableError, Problem } from '../../base/documents/diagnostic.ts'
import { RuleBook } from '../book/rule-book.ts'
import type { RulesShape } from '../validation/schema.ts'
import { readRules } from './load.ts'
import { RulesError } from './rules-error.ts'

/** Reads and validates a large rules file in another thread; see `load-in-background.ts`. */

export interface RulesJob {
  readonly rules: string
  readonly nowMs: number
}

export type RulesJobResult =
  | { readonly type: 'invalid'; readonly problems: readonly Problem[] }
  | {
      readonly type: 'valid'
      readonly shape: Omit<RulesShape, 'overrides'>
      /** The overrides as JSON, in parts that are quickly read. */
      readonly overrides: readonly string[]
      /** See `RuleBook.version`. */
      readonly version: string
      readonly warnings: readonly PrintableError[]
    }

/** A part takes about a millisecond. */
const PART_OVERRIDES = 500

async function run({ rules, nowMs }: RulesJob): Promise<RulesJobResult> {
  const warnings: PrintableError[] = []
  try {
    const listener = { nowMs, onWarning: (warning: PrintableError) => warnings.push(warning) }
    const { shape: complete, definition } = await readRules(rules, listener)
    const { overrides = [], ...shape } = complete
    const parts = Math.ceil(overrides.length / PART_OVERRIDES)
    const texts = Array.from({ length: parts }, (_, part) => {
      return JSON.stringify(overrides.slice(part * PART_OVERRIDES, (part + 1) * PART_OVERRIDES))
    })
    const { version } = new RuleBook(definition)
    return { type: 'valid', shape, overrides: texts, version, warnings }
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    return { type: 'invalid', problems: error.problems }
  }
}

parentPort?.postMessage(await run(workerData as RulesJob))
