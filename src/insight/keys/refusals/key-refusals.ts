import type { ClusterQueries } from '../../../runtime/cluster/cluster-queries.ts'
import { isText, withFields } from '../../../runtime/cluster/node-reports.ts'
import { WINDOWS } from '../top/recent-counts.ts'
import type { TopKeys } from '../top/top-keys.ts'
import type { Refusal } from './refusal.ts'
import { PAUSE_MS, type RefusalHistory } from './refusal-history.ts'
import type { RefusalLog } from './refusal-log.ts'

const SUBJECT = 'refusals of key'
const TIMEOUT_MS = 500

/** How often a key is refused, and since when. */
export interface RefusalsOfKey {
  /** `count` is about the last minutes. */
  readonly minutes: number
  /** In shadow mode, the checks that the rule would refuse. */
  readonly count: number
  /** When the last refusals began, without a pause of five minutes. Absent: none is remembered. */
  readonly since?: string | undefined
  readonly last?: string | undefined
}

type LastRefusal = Pick<Refusal, 'time' | 'since'>

export interface KeyRefusalsDependencies {
  readonly topKeys: Pick<TopKeys, 'refusalsOf'>
  readonly history: Pick<RefusalHistory, 'lastOf'>
  readonly log: Pick<RefusalLog, 'refusedSinceMs'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  readonly hashOf: (rule: string, key: string) => string
}

/** Asks all nodes for the refusals of one key. */
export class KeyRefusals {
  readonly #queries: Pick<ClusterQueries, 'ask'>

  constructor({ topKeys, history, log, queries, hashOf }: KeyRefusalsDependencies) {
    this.#queries = queries
    queries.report(SUBJECT, (question) => {
      if (!isQuestion(question)) return undefined
      const { rule, key } = question
      const { time, since } = history.lastOf(rule, hashOf(rule, key)) ?? {}
      const sinceMs = log.refusedSinceMs(rule, key)
      const starts = [since, sinceMs && new Date(sinceMs).toISOString()].filter(Boolean)
      return { count: topKeys.refusalsOf(rule, key), time, since: starts.sort()[0] }
    })
  }

  async find(rule: string, key: string): Promise<RefusalsOfKey> {
    const { reports } = await this.#queries.ask(SUBJECT, { rule, key }, TIMEOUT_MS)
    const values = reports.map(({ value }) => Object(value) as Readonly<Record<string, unknown>>)
    const counts = values.map(({ count }) => (typeof count === 'number' ? count : 0))
    const count = Math.round(counts.reduce((sum, one) => sum + one, 0))
    return { minutes: WINDOWS, count, ...spanOf(values.filter(isLastRefusal)) }
  }
}

function spanOf(refusals: readonly LastRefusal[]): Pick<RefusalsOfKey, 'since' | 'last'> {
  const last = refusals
    .map(({ time }) => time)
    .sort()
    .at(-1)
  if (last === undefined) return {}
  const present = refusals.filter(({ time }) => Date.parse(last) - Date.parse(time) <= PAUSE_MS)
  return { last, since: present.map(({ since, time }) => since ?? time).sort()[0] }
}

const isQuestion = withFields<{ rule: string; key: string }>({ rule: isText, key: isText })
const isLastRefusal = withFields<LastRefusal>({ time: isText, since: isText })
