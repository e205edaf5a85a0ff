import type { Mode } from '../../rules/definition.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import type { ClusterQueries } from '../../runtime/cluster/cluster-queries.ts'
import { PAIRS, type PairCounts } from './compared-decisions.ts'
import { type DifferingKey, mergeDifferingKeys } from './differing-keys.ts'
import { type NodeComparison, type RuleReport, sumPairs } from './node-comparison.ts'

const SUBJECT = 'comparison'
/** Keys of each rule in a report of one node. */
const COMPARED_KEYS_MAX = 100

interface Question {
  /** Default: all rules. */
  readonly rule?: string | undefined
  /** Keys of each rule, from 0 to `COMPARED_KEYS_MAX`. */
  readonly length: number
}

/** Absent fields: the request has no value for the key. */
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

export interface ClusterComparisonDependencies {
  readonly comparison: Pick<NodeComparison, 'report'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  /** The rules in force. */
  readonly book: () => RuleBook
  /** Whether a reported key is the hash of one. */
  readonly isHash: (key: string) => boolean
}

/** Compares the decisions of the whole cluster with those of another limiter. */
export class ClusterComparison {
  readonly #queries: Pick<ClusterQueries, 'ask'>
  readonly #book: () => RuleBook
  readonly #isHash: (key: string) => boolean

  constructor({ comparison, queries, book, isHash }: ClusterComparisonDependencies) {
    this.#queries = queries
    this.#book = book
    this.#isHash = isHash
    queries.report(SUBJECT, (question) => {
      return isQuestion(question) ? comparison.report(question.rule, question.length) : undefined
    })
  }

  async list({ rule: wanted, length }: Question): Promise<ComparisonList> {
    // The first keys of the cluster may be further down in the list of a node.
    const question = { rule: wanted, length: Math.min(COMPARED_KEYS_MAX, 2 * length) }
    const { reports, missing } = await this.#queries.ask(SUBJECT, question)
    const parts = reports.flatMap(({ value }) => (isReport(value) ? value : []))
    const rules = Array.from(new Set(parts.map(({ rule }) => rule)), (rule): ComparedRule => {
      const ofRule = parts.filter((part) => part.rule === rule)
      const counts = sumPairs(ofRule.map((part) => part.counts))
      const keys = mergeDifferingKeys(
        ofRule.flatMap((part) => part.keys),
        length,
      )
      const mode = this.#book().definitions.find(({ name }) => name === rule)?.mode
      return {
        ...{ rule, ...(mode && { mode }) },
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
    return { ...(this.#isHash(key) ? { key_hash: key } : { key }), ...differences }
  }
}

function isQuestion(question: unknown): question is Question {
  const { rule, length } = Object(question) as Readonly<Record<string, unknown>>
  return (rule === undefined || typeof rule === 'string') && isCount(length, COMPARED_KEYS_MAX)
}

/** Nodes of later releases may report something else. */
function isReport(value: unknown): value is readonly RuleReport[] {
  return (
    Array.isArray(value) &&
    value.every((part) => {
      const { rule, sinceMs, counts, keys } = Object(part) as Readonly<Record<string, unknown>>
      const hasCounts = PAIRS.every((pair) => isCount(Object(counts)[pair]))
      const isRule = typeof rule === 'string' && isCount(sinceMs, TIME_MS_MAX)
      return isRule && hasCounts && Array.isArray(keys) && keys.every(isDifferingKey)
    })
  )
}

/** The latest time that a `Date` can have. */
const TIME_MS_MAX = 8.64e15

function isDifferingKey(value: unknown): value is DifferingKey {
  const { key, onlyWeirDenies, onlyOtherDenies, last } = Object(value) as Partial<DifferingKey>
  const { time, node, reason, limit, remaining } = Object(last) as Partial<DifferingKey['last']>
  const hasTexts = [key, time, node, reason].every((text) => typeof text === 'string')
  return hasTexts && [onlyWeirDenies, onlyOtherDenies, limit, remaining].every((n) => isCount(n))
}

function isCount(value: unknown, max = Number.MAX_SAFE_INTEGER): boolean {
  return typeof value === 'number' && value >= 0 && value <= max
}
