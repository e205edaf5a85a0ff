import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { RuleState } from '../tables/rule-state.ts'
import type { RuleTables } from '../tables/rule-tables.ts'
import { quietTokens } from './key-level.ts'
import { takeOverTokens } from './overshoot-limits.ts'

/** A key is near a window or a quota if less than this part of it is left. The bound holds with any value. */
const NEAR_SHARE = 1 / 5
/** A bucket pays its excess back, so its owner can take over later. */
const BUCKET_NEAR_SHARE = 1 / 20

/**
 * A key with fewer tokens is near this limit, whatever its bound is. It is also near if an answer may
 * have to show this limit in place of the usual one, for example when a quota has less left than the burst
 * of the rate.
 */
function leastNearTokens({ store, shownIndex, costMax, rule }: RuleState, index: number): number {
  const { drainPerMs, policy } = store.limits[index] as Limit
  const least = index === shownIndex || rule.hasNoHeaders ? 1 : costMax
  return Math.max(least, policy.burst * (drainPerMs > 0 ? BUCKET_NEAR_SHARE : NEAR_SHARE))
}

/** Whether a key that this node decides by `store` is near one of its limits. `others`: the other nodes. */
export function isNear(
  state: RuleState,
  store: KeyStore,
  key: KeyHash,
  others: number,
  nowMs: number,
): boolean {
  const row = store.table.find(key.hi, key.lo)
  // Other nodes would admit it by the whole limit, and its owner would take the silence for a recovery.
  if (state.isFair && store.partitionMultiplier(row) > 1) return true
  for (let index = 0; index < state.rule.limits.length; index++) {
    const used = store.level(row, index, nowMs) / (store.limits[index] as Limit).tokenUnits
    if (leavesLittle(state, index, used, others)) return true
  }
  return false
}

/** Whether the key would be near a limit or busy if it had the limits of `state`. */
export function mayBeBusy(
  state: RuleState,
  key: KeyHash,
  hasAllCounts: boolean,
  others: number,
  nowMs: number,
): boolean {
  const used = state.exactUseOf(key, nowMs)
  const isBusy = (used[state.shownIndex] as number) > quietTokens(state, hasAllCounts)
  return isBusy || isNearByCounts(state, key, others, nowMs, used)
}

/** The limits that many keys have: those of the rule, and of its tiers. */
export function commonStates(tables: RuleTables): readonly RuleState[] {
  const { tierLimits = [] } = tables.own.rule
  return [tables.own, ...tierLimits.flatMap((limits) => tables.state(limits) ?? [])]
}

/** Whether the key would be near a limit if it had those of `state`. */
export function isNearByCounts(
  state: RuleState,
  key: KeyHash,
  others: number,
  nowMs: number,
  usage = state.exactUseOf(key, nowMs),
): boolean {
  return usage.some((used, index) => {
    const limit = state.store.limits[index] as Limit
    const { policy, calendar } = limit
    if (leavesLittle(state, index, used, others)) return true
    if (calendar?.billing === undefined) return false
    // Counts only estimate the billing day, so a period may still run although it seems to have ended:
    // for two slices, or for a whole period if the day was changed.
    return [2 * calendar.billing.unitMs, policy.rate.periodMs].some((agoMs) =>
      leavesLittle(state, index, state.exactUseOf(key, nowMs - agoMs)[index] as number, others),
    )
  })
}

/**
 * For a node that has all counts. The owner's list judges a key by its last check. So it lacks a key that
 * has just moved to another tier, or has just brought its use from another counter.
 */
export function isNearWindowByCounts(
  state: RuleState,
  key: KeyHash,
  others: number,
  nowMs: number,
): boolean {
  const isWindow = (index: number) => state.store.limits[index]?.drainPerMs === 0
  if (!state.rule.limits.some((_, index) => isWindow(index))) return false
  const usage = state.exactUseOf(key, nowMs)
  return usage.some((used, index) => isWindow(index) && leavesLittle(state, index, used, others))
}

function leavesLittle(
  state: RuleState,
  index: number,
  usedTokens: number,
  others: number,
): boolean {
  const left = (state.store.limits[index] as Limit).policy.burst - usedTokens
  return left < leastNearTokens(state, index) || left < takeOverTokens(state, others)
}

/**
 * For a rule without headers: the most that a key can have used of its shown limit if it is not near, together
 * with the `heldTokens` that its owner has not acknowledged. It errs on the safe side: it ignores that
 * `takeOverTokens` may make a key near sooner.
 */
export function mostUsedTokens(state: RuleState, heldTokens: number): number {
  const farTokens = Math.min(...state.rule.limits.map((_, index) => leastNearTokens(state, index)))
  // With 0, a client would wait for the reset, although the key probably has many tokens.
  const least = Math.min(1, state.costMax - heldTokens)
  return state.costMax - Math.max(least, Math.floor(farTokens) - heldTokens)
}
