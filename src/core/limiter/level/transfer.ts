import type { SentLevel } from '../../../../crdt/levels.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { countedUnits } from '../changes/derived-level.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ESTIMATED, PARTITION_MULTIPLIED } from '../store/key-table.ts'
import { isFairBucket, type KeyLimit, lowestLevel, windowTokensMax } from './estimate.ts'
import { levelWithoutShare } from './share.ts'
import { decideFromNowOn } from './take-over.ts'

/**
 * Maximum level in a frame. Without it, one such debt, with an enormous burst, would make the whole
 * frame malformed.
 */
const LEVEL_MAX = Number.MAX_SAFE_INTEGER

type SentLevels = readonly SentLevel[]

/** The levels of a key that this node decides, for its next owner. */
export function levelsToSend(
  store: KeyStore,
  row: number,
  hasOvershoot: boolean,
  nowMs: number,
): SentLevel[] {
  return store.limits.map(({ algorithm, drainPerMs }, index) => {
    const isFair = isFairBucket(store, index)
    // The next owner would take the extra charges of a share for a debt, and keep them after the split.
    const isCharged =
      (hasOvershoot || isFair) && drainPerMs > 0 && store.chargedMultiplier(row) !== 1
    const level = isCharged
      ? levelWithoutShare({ store, row, index }, nowMs)
      : store.level(row, index, nowMs)
    const ageMs = algorithm.opensOnFirstHit ? nowMs - store.bucketTimeMs(row, index) : 0
    return {
      level: Math.min(Math.ceil(level), LEVEL_MAX),
      counted: Math.min(countedUnits(store, row, index, nowMs), LEVEL_MAX),
      atMs: isFair ? Math.ceil(nowMs) : undefined,
      windowAgeMs: Math.max(0, ageMs),
    }
  })
}

/**
 * From now on this node decides the key, by the levels of its former owner. Counts that only this node has
 * raise a level by as much as they raise the fold. It never exceeds the maximum that the counts allow.
 */
export function takeLevels(
  { store, row }: TableRow,
  levels: SentLevels,
  transitMs: number,
  nowMs: number,
): void {
  for (const [index, limit] of store.limits.entries()) {
    const sent = levels[index] as SentLevel
    if (isFairBucket(store, index)) {
      takeHigherLevel({ store, row, index }, levelLeft(limit, sent, nowMs), nowMs)
      continue
    }
    const counted = countedUnits(store, row, index, nowMs) + limit.drainPerMs * transitMs
    // Negative while counts of the sender are on their way. They raise the level when they arrive.
    const unknownToSender = counted - sent.counted
    const own = store.conservativeLevel(row, index, nowMs)
    // The fold assumes that the bucket was at most full, so it may lack the debt of an overshoot.
    const debtMax = limit.drainPerMs > 0 ? store.overshoot * limit.tokenUnits : 0
    const levelMax = Math.min(own + debtMax, Math.max(own, sent.level + unknownToSender))
    store.setLevel(row, index, Math.min(levelMax, sent.level + Math.max(0, unknownToSender)), nowMs)
    if (!limit.algorithm.opensOnFirstHit) continue
    const openedMs = nowMs - sent.windowAgeMs
    const inUseMax = windowTokensMax({ store, row, index }, sent.level, openedMs, nowMs)
    const inUse = Math.min(inUseMax, Math.floor(store.bucketLevel(row, index)))
    setWindow(limit, store, row, index, inUse, { openedMs, usedMs: nowMs })
  }
  store.table.setFlag(row, ACTING)
  store.table.clearFlag(row, ESTIMATED)
}

/** Whether one of the levels is of use even without the counts of its key. */
export function hasLowerBound(store: KeyStore, levels: SentLevels, nowMs: number): boolean {
  return store.limits.some((_, index) => lowerBound(store, index, levels, nowMs) > 0)
}

/** From now on this node decides the key, with at least these levels. */
export function takeLowerBounds({ store, row }: TableRow, levels: SentLevels, nowMs: number): void {
  decideFromNowOn(store, row, nowMs)
  for (const index of levels.keys()) {
    const level = lowerBound(store, index, levels, nowMs)
    if (level > 0) takeHigherLevel({ store, row, index }, level, nowMs)
  }
}

/** 0 unless both nodes have the bucket under `on_partition: fair`. */
function lowerBound(store: KeyStore, index: number, levels: SentLevels, nowMs: number): number {
  const sent = levels[index]
  if (!isFairBucket(store, index) || sent?.atMs === undefined) return 0
  return levelLeft(store.limits[index] as Limit, sent, nowMs)
}

function levelLeft({ drainPerMs }: Limit, { level, atMs }: SentLevel, nowMs: number): number {
  return level - drainPerMs * Math.max(0, nowMs - (atMs ?? nowMs))
}

/** Under `on_partition: fair`, no node assumes more than the true level of a bucket. So the highest one is best. */
function takeHigherLevel({ store, row, index }: KeyLimit, sent: number, nowMs: number): void {
  const { debtUnitsMax, tokenUnits } = store.limits[index] as Limit
  const own = store.table.hasFlag(row, ACTING)
    ? store.level(row, index, nowMs)
    : lowestLevel(store, row, index, nowMs)
  const levelMax = debtUnitsMax + store.overshoot * tokenUnits
  store.setLevel(row, index, Math.max(own, Math.min(sent, levelMax)), nowMs)
}

/** How long the part of a bucket's level drains that late reports have added, and the counts do not show. */
export function uncountedMsOf({ store, row, index }: KeyLimit, nowMs: number): number {
  if (store.table.hasFlag(row, PARTITION_MULTIPLIED)) return 0
  const uncounted = store.level(row, index, nowMs) - unitsByCounts(store, row, index, nowMs)
  return Math.max(0, Math.ceil(uncounted / (store.limits[index] as Limit).drainPerMs))
}

/** Takes the former owner's `uncountedMsOf`, and returns the new level. Later counts raise it themselves. */
export function takeUncounted(
  { store, row, index }: KeyLimit,
  uncountedMs: number,
  nowMs: number,
): number {
  const { drainPerMs } = store.limits[index] as Limit
  const owed = unitsByCounts(store, row, index, nowMs) + uncountedMs * drainPerMs
  const level = Math.max(owed, store.level(row, index, nowMs))
  store.setLevel(row, index, level, nowMs)
  return level
}

/** The level with which a new owner begins if it has only the counts. */
function unitsByCounts(store: KeyStore, row: number, index: number, nowMs: number): number {
  const { debtUnitsMax } = store.limits[index] as Limit
  return Math.min(debtUnitsMax, countedUnits(store, row, index, nowMs))
}
