import { defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  isNumber,
  isText,
  listOf,
  oneOf,
  orNull,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import type { PresentUsage } from '../tiers-of-key.ts'
import { TOP_ORDERS, type TopOrder } from '../top/top-keys.ts'
import {
  askStoredUsage,
  STORED_USAGE_TIMEOUT_MS,
  type StoredUsageDependencies,
} from './stored-usage.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** A time span of more minutes than this is shown by hour. */
const MINUTES_SHOWN = 180

type Sums = Record<TopOrder, number>

export interface UsageRow {
  /** When the minute or hour began, in UTC. */
  readonly time: string
  /** Tokens of admitted checks and penalties, and what settlements have added. */
  readonly used: number
  /** Refused checks. */
  readonly refused: number
}

export interface UsageList {
  /** The minutes or hours in which the key was among the top keys, the earliest first. */
  readonly rows: readonly UsageRow[]
  /** The sum of the rows. */
  readonly used: number
  /** The rows have no use, although the key may have had some. */
  readonly isUnrecorded?: true
  readonly refused: number
  /**
   * The tokens that the key may have used in addition, because nodes store only the top keys of
   * each minute.
   */
  readonly usedMore: number
  /** The same for refused checks. */
  readonly refusedMore: number
  /** When the stored usage begins, if that is later than asked for. In UTC. */
  readonly storedSince?: string
  /** The nodes that have not answered, or store no usage. Their checks are missing. */
  readonly missing: readonly string[]
}

/** The stored usage of a key, and what its limits count at present. */
export interface KeyReport extends UsageList {
  readonly present?: PresentUsage | undefined
}

/** The last minute is not stored yet. So a key with tokens in use is never reported as unused. */
export function withPresentUsage(stored: UsageList, present: PresentUsage | undefined): KeyReport {
  const isInUse = present?.usage?.some(({ used }) => used > 0) === true
  return { present, ...stored, ...(stored.used === 0 && isInUse && { isUnrecorded: true }) }
}

interface Question {
  readonly rule: string
  readonly key: string
  readonly sinceMs: number
  readonly stepMs: number
}

interface NodeUsage {
  readonly rows: readonly (readonly [startMs: number, used: number, refused: number])[]
  readonly more: Sums
  readonly sinceMs: number
}

const isRow = (row: unknown): row is number[] => listOf(isNumber)(row) && row.length === 3

const USAGE = defineQuery({
  subject: 'usage',
  isQuestion: withFields<Question>({
    rule: isText,
    key: isText,
    sinceMs: isNumber,
    stepMs: oneOf([MINUTE_MS, HOUR_MS]),
  }),
  isReport: orNull(
    withFields<NodeUsage>({
      rows: listOf(isRow),
      more: withFields<Sums>({ used: isNumber, refused: isNumber }),
      sinceMs: isNumber,
    }),
  ),
  timeoutMs: STORED_USAGE_TIMEOUT_MS,
})

/** How much a key has used on all nodes. */
export class ClusterUsage {
  readonly #dependencies: StoredUsageDependencies

  constructor(dependencies: StoredUsageDependencies) {
    this.#dependencies = dependencies
    // Reading fails if a file is removed meanwhile, or belongs to another user.
    dependencies.queries.answer(USAGE, (question) => this.#read(question).catch(() => null))
  }

  async find(rule: string, key: string, forMs: number): Promise<UsageList> {
    const stepMs = forMs > MINUTES_SHOWN * MINUTE_MS ? HOUR_MS : MINUTE_MS
    const question: Question = { rule, key, sinceMs: this.#dependencies.nowMs() - forMs, stepMs }
    const { known, missing } = await askStoredUsage(this.#dependencies, USAGE, question, forMs)
    const rows = new Map<number, Sums>()
    const more: Sums = { used: 0, refused: 0 }
    for (const usage of known) {
      for (const order of TOP_ORDERS) more[order] += usage.more[order]
      for (const [startMs, used, refused] of usage.rows) {
        addTo(rows, startMs, 'used', used)
        addTo(rows, startMs, 'refused', refused)
      }
    }
    const sinceMs = Math.max(0, ...known.map((usage) => usage.sinceMs))
    const sorted = [...rows].sort(([a], [b]) => a - b)
    const used = sorted.reduce((sum, [, row]) => sum + row.used, 0)
    const isComplete = more.used === 0 && missing.length === 0
    return {
      rows: sorted.map(([startMs, sums]) => {
        return { time: new Date(startMs).toISOString(), used: sums.used, refused: sums.refused }
      }),
      used,
      ...(used === 0 && !isComplete && { isUnrecorded: true }),
      refused: sorted.reduce((sum, [, { refused }]) => sum + refused, 0),
      usedMore: more.used,
      refusedMore: more.refused,
      ...(sinceMs > question.sinceMs && { storedSince: new Date(sinceMs).toISOString() }),
      missing,
    }
  }

  /** Null: this node stores no usage. */
  async #read({ rule, key, sinceMs, stepMs }: Question): Promise<NodeUsage | null> {
    const { history, hashOf } = this.#dependencies
    if (history === undefined) return null
    const names = [key, hashOf(rule, key)]
    const rows = new Map<number, Sums>()
    const more: Sums = { used: 0, refused: 0 }
    for await (const { startMs, order, counts, isHour } of history.files.read(rule, sinceMs)) {
      if (order !== 'used' && order !== 'refused') continue
      const listed = counts.keys.find((one) => names.includes(one.key))
      if (listed === undefined || isHour) more[order] += counts.unlisted
      if (listed !== undefined) addTo(rows, startMs - (startMs % stepMs), order, listed.count)
    }
    // A node without files has had no checks yet.
    const storedMs = (await history.files.startMs()) ?? sinceMs
    return {
      rows: Array.from(rows, ([at, { used, refused }]) => [at, used, refused]),
      more,
      sinceMs: Math.max(sinceMs, storedMs),
    }
  }
}

function addTo(rows: Map<number, Sums>, atMs: number, order: TopOrder, count: number): void {
  const sums = rows.get(atMs) ?? { used: 0, refused: 0 }
  rows.set(atMs, { ...sums, [order]: sums[order] + count })
}
