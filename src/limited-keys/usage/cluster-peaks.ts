import { QUERY_BODY_BYTES_MAX } from '../../../cluster/resource-limits.ts'
import type { ClusterQueries } from '../../runtime/cluster/cluster-queries.ts'
import type { ClusterTopKeys } from '../top/cluster-top-keys.ts'
import { REPORTED_KEYS_MAX, TOP_ORDERS } from '../top/top-keys.ts'
import { type KeyPeak, KeyPeaks, mergePeaks } from './key-peaks.ts'
import type { UsageHistory } from './usage-history.ts'

const SUBJECT = 'usage peaks'
/** A node reads up to a month from its disk. */
const TIMEOUT_MS = 5_000
const PEAKS_MAX = 500

/** The periods in which the use of keys is compared, in milliseconds. */
export const PERIODS_MS = { minute: 60_000, hour: 3_600_000, day: 86_400_000 } as const
export type PeakPeriod = keyof typeof PERIODS_MS

export interface PeakList {
  /** The keys that have used most in one period, refused checks included. */
  readonly peaks: readonly KeyPeak[]
  /** About as many keys of the rule are in use. */
  readonly keys: number
  /** Before this time only hours are stored, so minutes cannot be compared. In UTC. */
  readonly storedSince?: string
  /** The nodes that have not answered, or store no usage. */
  readonly missing: readonly string[]
}

interface Question {
  readonly rule: string
  readonly sinceMs: number
  readonly period: PeakPeriod
}

interface NodePeaks extends Pick<PeakList, 'peaks' | 'keys'> {
  /** The end of the last hour that was left out; 0 if none was. */
  readonly hoursUntilMs: number
}

export interface ClusterPeaksDependencies {
  /** Undefined if this node stores no usage. */
  readonly history: Pick<UsageHistory, 'files'> | undefined
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  /** The names of nodes that have stopped or failed in this time. */
  readonly goneWithin: (forMs: number) => readonly string[]
  /** Has the texts of keys that were used lately. The history has only hashes. */
  readonly top: Pick<ClusterTopKeys, 'list'>
  readonly hashOf: (rule: string, key: string) => string
  /** How many keys of a rule this node knows. */
  readonly keysOf: (rule: string) => number
  readonly nowMs: () => number
}

/** Which keys have used most in a minute, an hour or a day, on all nodes. */
export class ClusterPeaks {
  readonly #dependencies: ClusterPeaksDependencies

  constructor(dependencies: ClusterPeaksDependencies) {
    this.#dependencies = dependencies
    dependencies.queries.report(SUBJECT, (question) => {
      // A file may be removed while it is read, or belong to another user.
      return isQuestion(question) ? this.#read(question).catch(() => null) : undefined
    })
  }

  async find(rule: string, forMs: number, period: PeakPeriod): Promise<PeakList> {
    const { queries, goneWithin, nowMs } = this.#dependencies
    const question: Question = { rule, sinceMs: nowMs() - forMs, period }
    const { reports, missing } = await queries.ask(SUBJECT, question, TIMEOUT_MS)
    const known = reports.flatMap(({ value }) => (isReport(value) ? value : []))
    const without = reports.flatMap(({ node, value }) => (isReport(value) ? [] : [node]))
    const lostMs = Math.max(0, ...known.map(({ hoursUntilMs }) => hoursUntilMs))
    const texts = await this.#recentTexts(rule)
    const peaks = known.flatMap((one) => one.peaks)
    return {
      peaks: mergePeaks(peaks, PEAKS_MAX).map((peak) => {
        return { ...peak, key: texts.get(peak.key) ?? peak.key }
      }),
      keys: Math.max(0, ...known.map(({ keys }) => keys)),
      ...(lostMs > 0 && { storedSince: new Date(lostMs).toISOString() }),
      missing: [...new Set([...missing, ...without, ...goneWithin(forMs)])],
    }
  }

  /** By hash. */
  async #recentTexts(rule: string): Promise<ReadonlyMap<string, string>> {
    const { top, hashOf } = this.#dependencies
    const lists = await Promise.all(
      TOP_ORDERS.map((order) => top.list({ order, rule, length: REPORTED_KEYS_MAX })),
    )
    const keys = lists.flatMap(({ rules }) => rules.flatMap((one) => one.keys))
    return new Map(keys.flatMap(({ key }) => (key === undefined ? [] : [[hashOf(rule, key), key]])))
  }

  /** Null: this node stores no usage. */
  async #read({ rule, sinceMs, period }: Question): Promise<NodePeaks | null> {
    const { history, keysOf } = this.#dependencies
    if (history === undefined) return null
    const found = new KeyPeaks(PERIODS_MS[period])
    let hoursUntilMs = 0
    for await (const { startMs, counts, isHour } of history.files.read(rule, sinceMs)) {
      if (isHour && period === 'minute') hoursUntilMs = startMs + PERIODS_MS.hour
      else for (const { key, count } of counts.keys) found.add(key, startMs, count)
    }
    for (let length = PEAKS_MAX; ; length = Math.floor(length / 2)) {
      const report = { peaks: found.highest(length), keys: keysOf(rule), hoursUntilMs }
      if (length === 0 || Buffer.byteLength(JSON.stringify(report)) <= QUERY_BODY_BYTES_MAX)
        return report
    }
  }
}

function isQuestion(question: unknown): question is Question {
  const { rule, sinceMs, period } = Object(question) as Readonly<Record<string, unknown>>
  return typeof rule === 'string' && Number.isFinite(sinceMs) && `${period}` in PERIODS_MS
}

/** Nodes of later releases may report something else. */
function isReport(value: unknown): value is NodePeaks {
  const { peaks, keys, hoursUntilMs } = Object(value) as Readonly<Record<string, unknown>>
  return [keys, hoursUntilMs].every(Number.isFinite) && Array.isArray(peaks) && peaks.every(isPeak)
}

function isPeak(value: unknown): boolean {
  const { key, most, startMs, usual } = Object(value) as Readonly<Record<string, unknown>>
  return typeof key === 'string' && [most, startMs, usual].every(Number.isFinite)
}
