import type { UsageList, UsageRow } from '../../src/insight/keys/usage/cluster-usage.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, setText, svgElement } from '../dom/element.ts'
import { dateAndTime, dayAndTime, nodesText, plural, wholeNumber } from '../dom/numbers.ts'
import type { TimeRange } from '../dom/time-range.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** After a change of the nodes. A node that comes and goes does not cause a question each second. */
const SETTLE_MS = 3_000
/** A longer time has several hours in each bar. */
const BARS_MAX = 60
/** The chart is 100 units wide and high. */
const SIZE = 100

/** What a key has used in the selected time, and when it was refused. */
export class UsageView {
  readonly #api: ApiClient
  readonly #range: TimeRange
  #path = ''
  #askedMs = 0
  #nodes = ''

  constructor(api: ApiClient, range: TimeRange) {
    this.#api = api
    this.#range = range
  }

  /** If other nodes answer than before, the usage is out of date. */
  setAnsweringNodes(ids: readonly string[]): void {
    const nodes = ids.toSorted().join()
    if (nodes !== this.#nodes)
      this.#askedMs = Math.min(this.#askedMs, Date.now() - MINUTE_MS + SETTLE_MS)
    this.#nodes = nodes
  }

  /** Nodes read their disks for this, so the same is asked only once a minute. Never rejects. */
  async refresh(rule: string, key: string): Promise<void> {
    const path = `usage?${new URLSearchParams({ rule, key, since: this.#range.since })}`
    if (path === this.#path && Date.now() - this.#askedMs < MINUTE_MS) return
    if (path !== this.#path) this.#showText('')
    this.#path = path
    this.#askedMs = Date.now()
    try {
      const usage = await this.#api.request<UsageList>(path)
      if (path === this.#path) this.#show(usage)
    } catch (error) {
      if (path === this.#path) this.#showText(errorText(error))
    }
  }

  #showText(text: string): void {
    setText(byId('usage-text'), text)
    byId('usage').hidden = true
  }

  #show(usage: UsageList): void {
    this.#showText(usageText(usage, this.#range.text, this.#askedMs))
    if (usage.rows.length === 0) return
    const bars = usageBars(usage.rows, this.#range.lengthMs, Date.now())
    const scale = Math.max(1, ...bars.map(({ used, refused }) => used + refused))
    const width = SIZE / bars.length
    const shapes = bars.flatMap(({ time, used, refused }, index) => {
      const bar = (name: string, from: number, to: number) => {
        const [bottom, top] = [from, to].map((count) => SIZE * (1 - count / scale))
        const d = `M${index * width} ${bottom}V${top}h${width * 0.85}V${bottom}Z`
        const title = `${dateAndTime(time)}: ${wholeNumber(used)} used, ${wholeNumber(refused)} refused`
        return svgElement('path', { class: name, d }, svgElement('title', {}, title))
      }
      return used + refused === 0 ? [] : [bar('', 0, used), bar('refused', used, used + refused)]
    })
    byId('usage-bars').replaceChildren(...shapes)
    setText(
      byId('usage-scale'),
      `highest bar: ${wholeNumber(scale)} used tokens and refused checks (red)`,
    )
    setText(byId('usage-start'), dayAndTime(bars[0]?.time ?? ''))
    byId('usage').hidden = false
  }
}

/** Adds up the rows to bars of equal length. The last one contains `nowMs`. */
export function usageBars(
  rows: readonly UsageRow[],
  lengthMs: number,
  nowMs: number,
): readonly UsageRow[] {
  const unitMs = lengthMs > HOUR_MS ? HOUR_MS : MINUTE_MS
  const barMs = unitMs * Math.ceil(lengthMs / unitMs / BARS_MAX)
  const first = Math.floor((nowMs - lengthMs) / barMs)
  const bars = Array.from({ length: Math.floor(nowMs / barMs) - first + 1 }, (_, index) => {
    return { time: new Date((first + index) * barMs).toISOString(), used: 0, refused: 0 }
  })
  for (const { time, used, refused } of rows) {
    // The clock of a node may differ from that of the browser.
    const index = Math.floor(Date.parse(time) / barMs) - first
    const bar = bars[Math.max(0, Math.min(bars.length - 1, index))] as (typeof bars)[number]
    bar.used += used
    bar.refused += refused
  }
  return bars
}

/**
 * Nodes store whole minutes, so the sum ends with the last one before `askedMs`. The refusals are
 * only in the chart: their sum would be lower than that of the last five minutes, which is above it.
 */
export function usageText(usage: UsageList, range: string, askedMs: number): string {
  const { used, refused, usedMore, refusedMore, missing } = usage
  const end = new Date(askedMs).toISOString().slice(11, 16)
  const time = `for the ${range}, up to ${end} UTC, without the current minute`
  const least = usedMore === 0 ? '' : `${wholeNumber(used)} to `
  const sum = `Stored ${time}: ${least}${plural(used + usedMore, 'token')} used.`
  const isEmpty = used + refused + usedMore + refusedMore === 0
  if (missing.length === 0)
    return isEmpty ? `Nothing is stored ${time}. Nodes store each minute when it ends.` : sum
  const why = `Usage is missing from ${nodesText(missing)}: not reachable, or no --data-dir.`
  return isEmpty ? why : `${sum} ${why}`
}
