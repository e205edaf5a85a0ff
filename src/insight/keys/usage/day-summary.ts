import { Pacer } from '../../../base/pacer.ts'
import { encodeHeader, type Header } from './usage-format.ts'
import { encodeWindow, HOUR_MS, KEYS, type UsageWindow } from './usage-window.ts'

/** The numbers of keys per rule and hour that are tried, before the earliest hours are left out. */
const KEY_COUNTS = [KEYS, 10, 5]
/** The same if not even the last hour fits. */
const LAST_KEY_COUNTS = [2, 1]

/** The content of a file of hours. */
export interface DaySummary {
  readonly parts: readonly string[]
  readonly bytes: number
  readonly header: Header
  /** What was left out to make it fit. */
  readonly omitted: 'nothing' | 'keys' | 'hours'
}

interface EncodedHour {
  readonly startMs: number
  readonly text: string
}

/** Encodes the sums of a day in at most `bytesMax`: with fewer keys, and then with fewer hours. */
export async function summarizeDay(
  windows: readonly UsageWindow[],
  header: Header,
  { bytesMax, nowMs }: { readonly bytesMax: number; readonly nowMs: number },
): Promise<DaySummary> {
  let hours: readonly EncodedHour[] = []
  for (const keys of KEY_COUNTS) {
    hours = await encodeHours(windows, keys)
    const summary = summaryOf(header, hours, keys === KEYS ? 'nothing' : 'keys')
    if (summary.bytes <= bytesMax) return summary
  }
  const since = (sinceMs: number) => ({
    ...header,
    sinceMs: Math.max(sinceMs, header.sinceMs ?? 0),
  })
  for (const [at, { startMs }] of hours.entries()) {
    const summary = summaryOf(since(startMs), hours.slice(at), 'hours')
    if (summary.bytes <= bytesMax) return summary
  }
  const lastMs = hours.at(-1)?.startMs ?? nowMs
  const last = windows.filter(({ startMs }) => startMs === lastMs)
  for (const keys of LAST_KEY_COUNTS) {
    const summary = summaryOf(since(lastMs), await encodeHours(last, keys), 'hours')
    if (summary.bytes <= bytesMax) return summary
  }
  return summaryOf(since(Math.min(nowMs, lastMs + HOUR_MS)), [], 'hours')
}

function summaryOf(
  header: Header,
  hours: readonly EncodedHour[],
  omitted: DaySummary['omitted'],
): DaySummary {
  const parts = [encodeHeader(header), ...hours.map(({ text }) => text)]
  const bytes = parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0)
  return { parts, bytes, header, omitted }
}

/** The earliest hour comes first. Pauses, so that the node can answer checks. */
async function encodeHours(windows: readonly UsageWindow[], keys: number): Promise<EncodedHour[]> {
  const texts = new Map<number, string>()
  const pacer = new Pacer('urgent')
  for (const window of windows) {
    if (pacer.isPauseDue) await pacer.pause()
    const line = encodeWindow(withFirstKeys(window, keys))
    texts.set(window.startMs, (texts.get(window.startMs) ?? '') + line)
  }
  return Array.from(texts, ([startMs, text]) => ({ startMs, text })).sort(
    (a, b) => a.startMs - b.startMs,
  )
}

/**
 * A key that is left out may have been left out of earlier sums, too. So its count is added to what
 * an unlisted key may have used.
 */
function withFirstKeys(window: UsageWindow, length: number): UsageWindow {
  const { total, unlisted, keys } = window.counts
  const sorted = keys.toSorted((a, b) => b.count - a.count)
  const more = sorted[length]?.count ?? 0
  return { ...window, counts: { total, unlisted: unlisted + more, keys: sorted.slice(0, length) } }
}
