import type { RuleBook } from '../../../rules/book/rule-book.ts'
import type { Mode } from '../../../rules/definition.ts'
import { type ClusterQueries, defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  isCount,
  isText,
  listOf,
  oneOf,
  optional,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import { errorOf, type KeyCount, mergeCounts } from './key-counts.ts'
import { WINDOW_MS, WINDOWS } from './recent-counts.ts'
import {
  type CountsOfRule,
  REPORTED_KEYS_MAX,
  TOP_ORDERS,
  type TopKeys,
  type TopQuestion,
} from './top-keys.ts'

export interface TopKey {
  readonly key?: string
  /** Instead of the key, if the node hashes keys. */
  readonly key_hash?: string
  readonly count: number
  /** In 95 % of cases, the true number is within this distance. */
  readonly error: number
}

export interface TopOfRule {
  readonly rule: string
  /** In shadow mode, refusals are those that the rule would make. */
  readonly mode?: Mode
  readonly total: number
  readonly keys: readonly TopKey[]
}

export interface TopList {
  readonly minutes: number
  readonly rules: readonly TopOfRule[]
  /** The nodes that have not answered. Their checks are not counted. */
  readonly missing: readonly string[]
}

const TOP_KEYS = defineQuery({
  subject: 'top keys',
  isQuestion: withFields<TopQuestion>({
    order: oneOf(TOP_ORDERS),
    rule: optional(isText),
    length: (length) => Number.isInteger(length) && isCount(length) && length <= REPORTED_KEYS_MAX,
  }),
  isReport: listOf(
    withFields<CountsOfRule>({
      rule: isText,
      total: isCount,
      unlisted: isCount,
      keys: listOf(withFields<KeyCount>({ key: isText, count: isCount, variance: isCount })),
    }),
  ),
})

export interface ClusterTopKeysDependencies {
  readonly topKeys: Pick<TopKeys, 'report'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The names of nodes that have stopped or failed in this time. */
  readonly goneWithin: (forMs: number) => readonly string[]
  /** The rules in force. */
  readonly book: () => RuleBook
  /** Whether a reported key is the hash of one. */
  readonly isHash: (key: string) => boolean
}

/** Finds the keys of the whole cluster that are refused most or have used most. */
export class ClusterTopKeys {
  readonly #dependencies: ClusterTopKeysDependencies

  constructor(dependencies: ClusterTopKeysDependencies) {
    this.#dependencies = dependencies
    const { topKeys, queries } = dependencies
    queries.answer(TOP_KEYS, (question) => topKeys.report(question))
  }

  async list({ order, rule: wanted, length }: TopQuestion): Promise<TopList> {
    const { queries, book, goneWithin } = this.#dependencies
    // Asks for more keys than wanted, because a top key of the cluster may rank lower on one node.
    const question = { order, rule: wanted, length: Math.min(REPORTED_KEYS_MAX, 2 * length) }
    const { reports, missing } = await queries.ask(TOP_KEYS, question)
    const reported = reports.flatMap(({ value }) => value)
    const rules = Array.from(new Set(reported.map(({ rule }) => rule)), (rule): TopOfRule => {
      const ofRule = reported.filter((one) => one.rule === rule)
      const { total, keys } = mergeCounts(ofRule, length)
      const mode = book().definitions.find(({ name }) => name === rule)?.mode
      return { rule, ...(mode && { mode }), total, keys: keys.map((key) => this.#toTopKey(key)) }
    })
    rules.sort((a, b) => b.total - a.total)
    const gone = goneWithin(WINDOWS * WINDOW_MS)
    return { minutes: WINDOWS, rules, missing: [...new Set([...missing, ...gone])] }
  }

  #toTopKey(counted: KeyCount): TopKey {
    const { key, count } = counted
    const name = this.#dependencies.isHash(key) ? { key_hash: key } : { key }
    return { ...name, count, error: errorOf(counted) }
  }
}
