import { type ClusterQueries, defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import { isNumber, isText, optional, withFields } from '../../../runtime/cluster/node-reports.ts'
import { WINDOWS } from '../top/recent-counts.ts'
import type { TopKeys } from '../top/top-keys.ts'
import { PAUSE_MS, type RefusalHistory } from './refusal-history.ts'
import type { RefusalLog } from './refusal-log.ts'

/** How often a key is refused, and since when. */
export interface RefusalsOfKey {
  /** The number of recent minutes that `count` covers. */
  readonly minutes: number
  /** In shadow mode, the checks that the rule would refuse. */
  readonly count: number
  /**
   * When the last series of refusals began. A pause of five minutes ends a series. Absent if no
   * node remembers a refusal.
   */
  readonly since?: string | undefined
  readonly last?: string | undefined
  /** The `key_hash` of the key in the logs. Without a secret file, each node has another. */
  readonly logHashes: readonly string[]
}

interface Question {
  readonly rule: string
  readonly key: string
}

/** The refusals of a key on one node. Times are in UTC, and absent if the node remembers none. */
interface Report {
  readonly count: number
  /** The time of the last refusal. */
  readonly time?: string | undefined
  readonly since?: string | undefined
  readonly logHash?: string | undefined
}

const REFUSALS_OF_KEY = defineQuery({
  subject: 'refusals of key',
  isQuestion: withFields<Question>({ rule: isText, key: isText }),
  isReport: withFields<Report>({
    count: isNumber,
    time: optional(isText),
    since: optional(isText),
    logHash: optional(isText),
  }),
  timeoutMs: 500,
})

export interface KeyRefusalsDependencies {
  readonly topKeys: Pick<TopKeys, 'refusalsOf'>
  readonly history: Pick<RefusalHistory, 'lastOf'>
  readonly log: Pick<RefusalLog, 'refusedSinceMs' | 'hashOf'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
}

/** Asks all nodes for the refusals of one key. */
export class KeyRefusals {
  readonly #queries: Pick<ClusterQueries, 'ask'>

  constructor({ topKeys, history, log, queries }: KeyRefusalsDependencies) {
    this.#queries = queries
    queries.answer(REFUSALS_OF_KEY, ({ rule, key }) => {
      const logHash = log.hashOf(rule, key)
      const { time, since } = history.lastOf(rule, logHash) ?? {}
      const sinceMs = log.refusedSinceMs(rule, key)
      const starts = [since ?? [], sinceMs ? new Date(sinceMs).toISOString() : []].flat()
      return { count: topKeys.refusalsOf(rule, key), time, since: starts.sort()[0], logHash }
    })
  }

  async find(rule: string, key: string): Promise<RefusalsOfKey> {
    const { reports } = await this.#queries.ask(REFUSALS_OF_KEY, { rule, key })
    const values = reports.map(({ value }) => value)
    const count = Math.round(values.reduce((sum, one) => sum + one.count, 0))
    const logHashes = [...new Set(values.flatMap(({ logHash }) => logHash ?? []))]
    return { minutes: WINDOWS, count, ...spanOf(values), logHashes }
  }
}

/** Leaves out the nodes whose last refusal was more than `PAUSE_MS` before the latest of all. */
function spanOf(reports: readonly Report[]): Pick<RefusalsOfKey, 'since' | 'last'> {
  const spans = reports.flatMap(({ time, since }) => (time && since ? [{ time, since }] : []))
  const last = spans
    .map(({ time }) => time)
    .sort()
    .at(-1)
  if (last === undefined) return {}
  const present = spans.filter(({ time }) => Date.parse(last) - Date.parse(time) <= PAUSE_MS)
  return { last, since: present.map(({ since }) => since).sort()[0] }
}
