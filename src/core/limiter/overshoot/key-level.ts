import { alignedWindow, windowEndMs } from '../algorithms/aligned-window.ts'
import { hasBillingDay } from '../algorithms/billing-window.ts'
import { usedElsewhere } from '../changes/use-elsewhere.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { usageOf } from '../key-usage.ts'
import type { Limit } from '../limit.ts'
import type { LimitPolicy } from '../policy.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { isWindow, smallestBurst, takeOverTokens } from './overshoot-limits.ts'

/**
 * The numbers in an answer that is given at once. They describe the shown limit, which is the one with the
 * smallest burst. A key is near its limits before another one can have fewer tokens left.
 *
 * | shown limit                     | each node has all counts | otherwise |
 * | ------------------------------- | ------------------------ | --------- |
 * | window below an hour            | counts                   | list      |
 * | bucket below an hour            | list                     | list      |
 * | longer window, or quota         | counts                   | owner     |
 * | longer bucket, first-hit window | list                     | owner     |
 *
 * Counts give the level of a window exactly, but that of a bucket only roughly. So the owner's list has
 * the level of each busy key, and any other key counts as unused.
 */
export type LevelSource = 'counts' | 'list' | 'owner'

/** What a key has used of its shown limit. */
export interface KeyLevel {
  readonly used: number
  /** When all tokens are free again. */
  readonly freeAtMs: number
}

export const UNUSED: KeyLevel = { used: 0, freeAtMs: 0 }

const HOUR_MS = 3_600_000
/** Under a limit below an hour, a key is busy if it has used more than this part of the burst. */
const BUSY_SHARE = 1 / 4
/** A small cluster has few peers to inform. There a bucket is also busy if it needs longer than this to refill. */
const BUSY_MS = 2_000

export function shownLimit({ store, shownIndex }: RuleState): Limit {
  return store.limits[shownIndex] as Limit
}

export function levelSourceOf(state: RuleState, hasAllCounts: boolean): LevelSource {
  if (hasAllCounts && isCounted(shownLimit(state))) return 'counts'
  return Number.isFinite(quietTokens(state, hasAllCounts)) ? 'list' : 'owner'
}

/** Whether only the owner knows the level of this shown limit in a large cluster. */
export function needsAllCounts(limit: LimitPolicy): boolean {
  return opensOnFirstHit(limit) || limit.rate.periodMs >= HOUR_MS
}

function opensOnFirstHit({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit'
}

/** A key that has used more is busy. Infinite if the list has no levels for these limits. */
export function quietTokens(state: RuleState, hasAllCounts: boolean): number {
  const limit = shownLimit(state)
  const { rate, burst } = limit.policy
  if (state.rule.hasNoHeaders) return Number.POSITIVE_INFINITY
  const isListedExactly = hasAllCounts && !isCounted(limit)
  if (needsAllCounts(limit.policy)) return isListedExactly ? 0 : Number.POSITIVE_INFINITY
  // Also for a window whose counts would do, because a peer may already take the cluster for large.
  if (!isListedExactly || isNearWhenBusy(state)) return burst * BUSY_SHARE
  return Math.min(burst * BUSY_SHARE, (BUSY_MS * rate.count) / rate.periodMs)
}

/** As with `25%`, in a cluster of any size. The list then needs no levels. */
function isNearWhenBusy(state: RuleState): boolean {
  const isTotal = state.overshootLimits.perNode === Number.POSITIVE_INFINITY
  return isTotal && takeOverTokens(state, 1) >= state.costMax * (1 - BUSY_SHARE)
}

function isCounted({ drainPerMs, algorithm }: Limit): boolean {
  return drainPerMs === 0 && !algorithm.opensOnFirstHit
}

/** For a key that this node decides by `store`. Undefined unless it is busy. */
export function busyLevel(
  state: RuleState,
  store: KeyStore,
  { hi, lo }: KeyHash,
  hasAllCounts: boolean,
  nowMs: number,
): KeyLevel | undefined {
  const { drainPerMs, tokenUnits } = shownLimit(state)
  const row = store.table.find(hi, lo)
  const units = store.level(row, state.shownIndex, nowMs)
  if (units / tokenUnits <= quietTokens(state, hasAllCounts)) return undefined
  const freeInMs =
    drainPerMs > 0 ? units / drainPerMs : store.timeToFreeMs(row, state.shownIndex, units, nowMs)
  return { used: Math.ceil(units / tokenUnits), freeAtMs: nowMs + Math.floor(freeInMs) }
}

/**
 * For the source `list`, and a key that is not listed. Under a long limit, that usually means an unused key. But
 * the owner lists no level for a window that the counts give, and the key may have had such limits until now.
 */
export function bringsUnlistedUse(state: RuleState, key: KeyHash, nowMs: number): boolean {
  const { store, tables, shownIndex } = state
  if (tables === undefined || quietTokens(state, true) > 0) return false
  // Two tiers can share a table, and the counts do not show which of them has admitted a token.
  if (state.rule.tierLimits?.every(listsAllUse) === false)
    return (state.exactUseOf(key, nowMs)[shownIndex] as number) > 0
  const others = tables
    .otherRows(store, key)
    .filter((other) => !mayAddHistories(other.store, store))
  const used = others.length > 0 && usedElsewhere(shownLimit(state), others, nowMs)
  return used && store.replicatedLevel(NO_ROW, shownIndex, nowMs, used) > 0
}

/** Whether the shown one of these limits is a long bucket or a first-hit window. */
function listsAllUse(limits: readonly LimitPolicy[]): boolean {
  const burst = smallestBurst(limits)
  const shown = limits.find((limit) => limit.burst === burst) as LimitPolicy
  return opensOnFirstHit(shown) || (needsAllCounts(shown) && !isWindow(shown))
}

/** Like `addsHistories`, for a replica, which knows only the slices. Shared tables have up to twice as long ones. */
function mayAddHistories(variant: KeyStore, { limits }: KeyStore): boolean {
  if (variant.limits.length <= limits.length) return false
  return limits.every(({ sliceMs }, index) => {
    return Math.floor((variant.limits[index] as Limit).sliceMs / sliceMs) === 1
  })
}

/** For the source `counts`. */
export function levelByCounts(
  state: RuleState,
  key: KeyHash,
  billingDay: number | undefined,
  nowMs: number,
): KeyLevel {
  const limit = shownLimit(state)
  state.tables?.completeCopy(key, nowMs)
  const usage = hasBillingDay(limit) && usageOf(state, key, nowMs, billingDay)[state.shownIndex]
  if (usage) return { used: usage.used, freeAtMs: usage.renewsMs }
  const used = state.exactUseOf(key, nowMs)[state.shownIndex] as number
  return { used, freeAtMs: periodEndMs(limit, billingDay, nowMs) }
}

export function usedAt({ drainPerMs, tokenUnits }: Limit, level: KeyLevel, nowMs: number): number {
  if (nowMs >= level.freeAtMs) return 0
  return drainPerMs > 0 ? ((level.freeAtMs - nowMs) * drainPerMs) / tokenUnits : level.used
}

/** The level after the key has taken further tokens at `atMs`. */
export function levelAfter(
  limit: Limit,
  level: KeyLevel,
  tokens: number,
  billingDay: number | undefined,
  atMs: number,
): KeyLevel {
  const before = level === UNUSED ? 0 : usedAt(limit, level, atMs)
  const used = before + tokens
  if (limit.drainPerMs > 0)
    return { used, freeAtMs: atMs + (used * limit.tokenUnits) / limit.drainPerMs }
  const keepsEnd = before > 0 && limit.policy.algorithm?.type !== 'sliding-window'
  return { used, freeAtMs: keepsEnd ? level.freeAtMs : periodEndMs(limit, billingDay, atMs) }
}

/** When a window frees a token that an unused key takes at `atMs`. */
export function periodEndMs(limit: Limit, billingDay: number | undefined, atMs: number): number {
  if (limit.algorithm === alignedWindow) return windowEndMs(limit, atMs)
  const period = limit.calendar?.billing?.periodAt(billingDay, atMs)
  return period?.endMs ?? atMs + limit.policy.rate.periodMs
}

/** `level` includes the check. `remaining` is negative if it does not fit. */
export function decisionAt(state: RuleState, level: KeyLevel, nowMs: number): Decision {
  const remaining = Math.floor(state.costMax - level.used + ROUNDING)
  const resetMs = Math.ceil(level.freeAtMs - nowMs)
  return { type: 'allowed', limit: state.shownIndex, remaining, resetMs, delayMs: 0 }
}

/** Times with fractions of a millisecond are not exact, which must not cost a whole token. */
const ROUNDING = 1e-3
