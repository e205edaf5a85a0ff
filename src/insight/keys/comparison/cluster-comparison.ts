import type { RuleBook } from '../../../rules/book/rule-book.ts'
import type { Mode } from '../../../rules/definition.ts'
import { type ClusterQueries, defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  isCount,
  isText,
  isTimeMs,
  listOf,
  optional,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import { PAIRS, type PairCounts } from '../../../telemetry/metrics/comparison-metrics.ts'
import { type DifferingKey, mergeDifferingKeys } from './differing-keys.ts'
import { type NodeComparison, type RuleReport, sumPairs } from './node-comparison.ts'

/** Maximum number of keys for each rule in the report of one node. */
const COMPARED_KEYS_MAX = 100

interface Question {
  /** Default: all rules. */
  readonly rule?: string | undefined
  /** Keys of each rule, from 0 to `COMPARED_KEYS_MAX`. */
  readonly length: number
}

/** Has neither `key` nor `key_hash` if the request has no value for the key. */
export interface ComparedKey extends Omit<DifferingKey, 'key'> {
  readonly key?: string
  /** Instead of the key, if the node hashes keys. */
  readonly key_hash?: string
}

export interface ComparedRule extends Readonly<PairCounts> {
  /** Empty for requests that match no rule. */
  readonly rule: string
  readonly mode?: Mode
  /** When the first check was compared, in UTC. */
  readonly since: string
  readonly checks: number
  /** Those with most differences come first. */
  readonly keys: readonly ComparedKey[]
}

export interface ComparisonList {
  /** Those with most checks come first. */
  readonly rules: readonly ComparedRule[]
  /** The nodes that have not answered. Their checks are not counted. */
  readonly missing: readonly string[]
}

const isSafeCount = (value: unknown): boolean => isCount(value) && value <= Number.MAX_SAFE_INTEGER

const isDifferingKey = withFields<DifferingKey>({
  key: isText,
  onlyWeirDenies: isSafeCount,
  onlyOtherDenies: isSafeCount,
  last: withFields<DifferingKey['last']>({
    time: isText,
    node: isText,
    reason: isText,
    limit: isSafeCount,
    remaining: isSafeCount,
  }),
})

const COMPARISON = defineQuery({
  subject: 'comparison',
  isQuestion: withFields<Question>({
    rule: optional(isText),
    length: (length) => isCount(length) && length <= COMPARED_KEYS_MAX,
  }),
  isReport: listOf(
    withFields<RuleReport>({
      rule: isText,
      sinceMs: isTimeMs,
      counts: withFields<PairCounts>({
        bothAllow: isSafeCount,
        bothDeny: isSafeCount,
        onlyWeirDenies: isSafeCount,
        onlyOtherDenies: isSafeCount,
      }),
      keys: listOf(isDifferingKey),
    }),
  ),
})

export interface ClusterComparisonDependencies {
  readonly comparison: Pick<NodeComparison, 'report'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The rules in force. */
  readonly book: () => RuleBook
  /** Whether a reported key is the hash of one. */
  readonly isHash: (key: string) => boolean
}

/** Compares the decisions of the whole cluster with those of another limiter. */
export class ClusterComparison {
  readonly #dependencies: ClusterComparisonDependencies

  constructor(dependencies: ClusterComparisonDependencies) {
    this.#dependencies = dependencies
    const { comparison, queries } = dependencies
    queries.answer(COMPARISON, ({ rule, length }) => comparison.report(rule, length))
  }

  async list({ rule: wanted, length }: Question): Promise<ComparisonList> {
    const { queries, book } = this.#dependencies
    // Asks for more keys than wanted, because a top key of the cluster may rank lower on one node.
    const question = { rule: wanted, length: Math.min(COMPARED_KEYS_MAX, 2 * length) }
    const { reports, missing } = await queries.ask(COMPARISON, question)
    const reported = reports.flatMap(({ value }) => value)
    const rules = Array.from(new Set(reported.map(({ rule }) => rule)), (rule): ComparedRule => {
      const ofRule = reported.filter((one) => one.rule === rule)
      const counts = sumPairs(ofRule.map((one) => one.counts))
      const keys = mergeDifferingKeys(
        ofRule.flatMap((one) => one.keys),
        length,
      )
      const mode = book().definitions.find(({ name }) => name === rule)?.mode
      return {
        rule,
        ...(mode && { mode }),
        since: new Date(Math.min(...ofRule.map(({ sinceMs }) => sinceMs))).toISOString(),
        checks: PAIRS.reduce((sum, pair) => sum + counts[pair], 0),
        ...counts,
        keys: keys.map((one) => this.#toComparedKey(one)),
      }
    })
    return { rules: rules.sort((a, b) => b.checks - a.checks), missing }
  }

  #toComparedKey({ key, ...differences }: DifferingKey): ComparedKey {
    if (key === '') return differences
    return { ...(this.#dependencies.isHash(key) ? { key_hash: key } : { key }), ...differences }
  }
}
