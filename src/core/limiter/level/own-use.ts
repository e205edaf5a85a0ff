import type { Buckets, Limit } from '../algorithms/limit-algorithm.ts'

/** The levels of a `KeyStore`, or of `LoweredMeters`. */
export interface Levels {
  readonly limits: readonly Limit[]
  level(row: number, index: number, nowMs: number): number
  setLevel(row: number, index: number, level: number, nowMs: number): void
  replicatedLevel(row: number, index: number, nowMs: number): number
}

/**
 * This node has taken `units` for a check, slot, lease or drain, and has counted them. Returns the new level.
 * `before` is the level before the counting, because the level of a sliding window rises with its counts.
 */
export function charge(
  levels: Levels,
  row: number,
  index: number,
  before: number,
  units: number,
  nowMs: number,
): number {
  levels.setLevel(row, index, before + units, nowMs)
  return before + units
}

/**
 * From `atMs` on, the leased tokens are in the buckets and drain like the others. Windows contain them
 * already, but must know that they may have been used until then.
 */
export function addExpiredLeases(
  store: Buckets & Pick<Levels, 'limits'>,
  key: number,
  tokens: number,
  atMs: number,
): void {
  for (const [index, limit] of store.limits.entries()) {
    const { algorithm, drainPerMs, tokenUnits } = limit
    const usedMs = drainPerMs > 0 ? atMs : atMs - 1
    const leased = drainPerMs > 0 ? tokens * tokenUnits : 0
    const level = algorithm.level(limit, store, key, index, usedMs) + leased
    algorithm.setLevel(limit, store, key, index, level, usedMs)
  }
}

/**
 * The slots of a key have changed elsewhere or under other limits: see `slots.ts`. They need `least` units, and
 * now hold `units` where they may have held `former`.
 */
export function matchSlots(
  levels: Levels,
  row: number,
  index: number,
  { least, units, former }: Readonly<Record<'least' | 'units' | 'former', number>>,
  nowMs: number,
): void {
  const level = levels.level(row, index, nowMs)
  if (level < least) levels.setLevel(row, index, least, nowMs)
  else if (units < former) {
    // What the level has above `former` is not from slots, but from a penalty, for example.
    const counted = levels.replicatedLevel(row, index, nowMs)
    const left = Math.max(units + Math.max(0, level - former), counted)
    levels.setLevel(row, index, Math.min(level, left), nowMs)
  }
}
