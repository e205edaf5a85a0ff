/**
 * Exact bucket levels of one rule's keys, from the node that decided these keys, as flat numbers:
 *
 *     entry = hash high, hash low, then for each of the rule's limits: level, counted, time
 *
 * The time is `atMs` for a limit that drains, and `windowAgeMs` for the others. It is 0 if there is none.
 */
export interface LevelsBlock {
  readonly rule: string
  /** For each limit: units of a token, units that drain per millisecond, and units of the burst. */
  readonly meters: readonly number[]
  readonly entries: readonly number[]
}

/** Numbers per limit in an entry, and in `meters`. */
export const LEVEL_FIELDS = 3
export const METER_FIELDS = 3

/** One entry of a block. */
export interface KeyLevels {
  readonly hi: number
  readonly lo: number
  readonly levels: readonly SentLevel[]
}

/** One limit of a key at the sender. */
export interface SentLevel {
  /** Units in use. */
  readonly level: number
  /** Units in use by the sender's counts. A receiver with further counts adds the difference. */
  readonly counted: number
  /** When the bucket had this level. Only a sender with `on_partition: fair` says so. */
  readonly atMs: number | undefined
  /** How long ago the window has opened, if it opens with its first use. Otherwise 0. */
  readonly windowAgeMs: number
}

export function writeEntry(entries: number[], { hi, lo, levels }: KeyLevels): void {
  entries.push(hi, lo)
  for (const { level, counted, atMs, windowAgeMs } of levels)
    entries.push(level, counted, atMs ?? windowAgeMs)
}

export function readEntries({ meters, entries }: LevelsBlock): KeyLevels[] {
  const keys: KeyLevels[] = []
  let at = 0
  const next = () => entries[at++] as number
  while (at < entries.length) {
    const key = { hi: next(), lo: next(), levels: [] as SentLevel[] }
    for (let meter = 0; meter < meters.length; meter += METER_FIELDS) {
      const [level, counted, time] = [next(), next(), next()]
      const drains = meters[meter + 1] !== 0
      const atMs = drains && time > 0 ? time : undefined
      key.levels.push({ level, counted, atMs, windowAgeMs: drains ? 0 : time })
    }
    keys.push(key)
  }
  return keys
}
