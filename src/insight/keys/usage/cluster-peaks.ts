import { defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  fittingReport,
  isNumber,
  isText,
  isTimeMs,
  listOf,
  oneOf,
  orNull,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import type { ClusterTopKeys } from '../top/cluster-top-keys.ts'
import { REPORTED_KEYS_MAX, TOP_ORDERS } from '../top/top-keys.ts'
import { type KeyPeak, KeyPeaks, mergePeaks } from './key-peaks.ts'
import {
  askStoredUsage,
  STORED_USAGE_TIMEOUT_MS,
  type StoredUsageDependencies,
} from './stored-usage.ts'

const PEAKS_MAX = 500

/** The periods in which the use of keys is compared, in milliseconds. */
export const PERIODS_MS = { minute: 60_000, hour: 3_600_000, day: 86_400_000 } as const
export type PeakPeriod = keyof typeof PERIODS_MS

export interface PeakList {
  /** The keys that have used most in one period, refused checks included. */
  readonly peaks: readonly KeyPeak[]
  /** An estimate of the number of keys that the rule has in use. */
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

const isPeak = withFields<KeyPeak>({
  key: isText,
  most: isNumber,
  startMs: isNumber,
  usual: isNumber,
})

const USAGE_PEAKS = defineQuery({
  subject: 'usage peaks',
  isQuestion: withFields<Question>({
    rule: isText,
    sinceMs: isNumber,
    period: oneOf(Object.keys(PERIODS_MS)),
  }),
  isReport: orNull(
    withFields<NodePeaks>({ peaks: listOf(isPeak), keys: isNumber, hoursUntilMs: isTimeMs }),
  ),
  timeoutMs: STORED_USAGE_TIMEOUT_MS,
})

export interface ClusterPeaksDependencies extends StoredUsageDependencies {
  /** Has the texts of keys that were used lately. The history has only hashes. */
  readonly top: Pick<ClusterTopKeys, 'list'>
  /** How many keys of a rule this node knows. */
  readonly keysOf: (rule: string) => number
}

/** Which keys have used most in a minute, an hour or a day, on all nodes. */
export class ClusterPeaks {
  readonly #dependencies: ClusterPeaksDependencies

  constructor(dependencies: ClusterPeaksDependencies) {
    this.#dependencies = dependencies
    // Reading fails if a file is removed meanwhile, or belongs to another user.
    dependencies.queries.answer(USAGE_PEAKS, (question) => this.#read(question).catch(() => null))
  }

  async find(rule: string, forMs: number, period: PeakPeriod): Promise<PeakList> {
    const question: Question = { rule, sinceMs: this.#dependencies.nowMs() - forMs, period }
    const { known, missing } = await askStoredUsage(
      this.#dependencies,
      USAGE_PEAKS,
      question,
      forMs,
    )
    const lostMs = Math.max(0, ...known.map(({ hoursUntilMs }) => hoursUntilMs))
    const texts = await this.#recentTexts(rule)
    const peaks = known.flatMap((one) => one.peaks)
    return {
      peaks: mergePeaks(peaks, PEAKS_MAX).map((peak) => {
        return { ...peak, key: texts.get(peak.key) ?? peak.key }
      }),
      keys: Math.max(0, ...known.map(({ keys }) => keys)),
      ...(lostMs > 0 && { storedSince: new Date(lostMs).toISOString() }),
      missing,
    }
  }

  /** Returns the texts of recently used keys, by their hash. */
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
    const keys = keysOf(rule)
    return fittingReport(PEAKS_MAX, (most) => ({ peaks: found.highest(most), keys, hoursUntilMs }))
  }
}
