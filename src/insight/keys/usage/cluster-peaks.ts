import {
  counterOf,
  keyLabel,
  type LimitTarget,
  limitTargets,
} from '../../../control/managed/limit-targets.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import { defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  fittingReport,
  isBoolean,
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
import { highestPeaks, type KeyPeak, KeyPeaks, mergePeaks } from './key-peaks.ts'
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
  /** The same for the limits of the rule, or of each tier that it has used. */
  readonly targets: readonly TargetUse[]
}

/** What keys have asked of the limits of a rule or tier. Keys with their own limits are left out. */
export interface TargetUse extends LimitTarget, Pick<PeakList, 'peaks' | 'keys'> {}

interface Question {
  /** A rule, or the counter of one of its tiers. */
  readonly rule: string
  /** Whether the use of a key's own limits is left out. */
  readonly withoutOwn: boolean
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
    withoutOwn: isBoolean,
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
  /** How many keys of a counter this node knows. */
  readonly keysOf: (counter: string) => number
  readonly book: () => RuleBook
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
    const { nowMs, book } = this.#dependencies
    const sinceMs = nowMs() - forMs
    const texts = new Map<string, ReadonlyMap<string, string>>()
    const missing = new Set<string>()
    let lostMs = 0
    const ask: AskPeaks = async (name, tier, withoutOwn) => {
      const question: Question = { rule: counterOf(name, tier), withoutOwn, sinceMs, period }
      const answers = await askStoredUsage(this.#dependencies, USAGE_PEAKS, question, forMs)
      const { known } = answers
      for (const node of answers.missing) missing.add(node)
      lostMs = Math.max(lostMs, ...known.map(({ hoursUntilMs }) => hoursUntilMs))
      const ofRule = texts.get(name) ?? (await this.#recentTexts(name))
      texts.set(name, ofRule)
      const peaks = mergePeaks(
        known.flatMap((one) => one.peaks),
        PEAKS_MAX,
      )
      return {
        peaks: peaks.map((peak) => ({ ...peak, key: ofRule.get(peak.key) ?? peak.key })),
        keys: Math.max(0, ...known.map(({ keys }) => keys)),
      }
    }
    const all = await ask(rule, undefined, false)
    const targets: TargetUse[] = []
    for (const target of limitTargets(book(), rule)) {
      const use = await findUse(target, ask)
      if (use !== undefined) targets.push(use)
    }
    return {
      ...all,
      ...(lostMs > 0 && { storedSince: new Date(lostMs).toISOString() }),
      missing: [...missing],
      targets,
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
  async #read({ rule, withoutOwn, sinceMs, period }: Question): Promise<NodePeaks | null> {
    const { history, keysOf } = this.#dependencies
    if (history === undefined) return null
    const found = new KeyPeaks(PERIODS_MS[period])
    let hoursUntilMs = 0
    for await (const { startMs, order, counts, isHour } of history.files.read(rule, sinceMs)) {
      if (order === 'own' && !withoutOwn) continue
      const sign = order === 'own' ? -1 : 1
      if (isHour && period === 'minute') hoursUntilMs = startMs + PERIODS_MS.hour
      else for (const { key, count } of counts.keys) found.add(key, startMs, sign * count)
    }
    const keys = keysOf(rule)
    return fittingReport(PEAKS_MAX, (most) => ({ peaks: found.highest(most), keys, hoursUntilMs }))
  }
}

type AskPeaks = (
  rule: string,
  tier: string | undefined,
  withoutOwn: boolean,
) => Promise<Pick<PeakList, 'peaks' | 'keys'>>

/** Undefined if the first rule of the target has not used it. */
async function findUse(target: LimitTarget, ask: AskPeaks): Promise<TargetUse | undefined> {
  const peaks: KeyPeak[] = []
  let keys = 0
  for (const rule of target.rules) {
    const found = await ask(rule, target.tier, true)
    for (const peak of found.peaks) peaks.push({ ...peak, key: keyLabel(target, rule, peak.key) })
    if (peaks.length === 0) return undefined
    keys += Math.max(found.keys, found.peaks.length)
  }
  return { ...target, peaks: highestPeaks(peaks, PEAKS_MAX), keys }
}
