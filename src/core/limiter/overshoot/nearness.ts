import { alignedWindow, windowEndMs } from '../algorithms/aligned-window.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { RuleState } from '../tables/rule-state.ts'
import type { RuleTables } from '../tables/rule-tables.ts'

/** A key is near a window or a quota if less than this part of it is left. The bound holds with any value. */
const NEAR_SHARE = 1 / 5
/** A bucket pays its excess back, so its owner can take over later. */
const BUCKET_NEAR_SHARE = 1 / 20

/** A key with fewer tokens is near this limit. */
function nearTokens({ drainPerMs, policy }: Limit): number {
  return Math.max(1, policy.burst * (drainPerMs > 0 ? BUCKET_NEAR_SHARE : NEAR_SHARE))
}

/** Whether a key that this node decides by `store` is near one of its limits. */
export function isNear(store: KeyStore, { hi, lo }: KeyHash, nowMs: number): boolean {
  const row = store.table.find(hi, lo)
  return store.limits.some((limit, index) =>
    leavesLittle(store.level(row, index, nowMs) / limit.tokenUnits, limit),
  )
}

/**
 * Like `isNear`, for any key of a rule. Counts do not say which tier their key has. So until this node has
 * decided the key, it is near if it would be so in any tier.
 */
export function mayBeNear(tables: RuleTables, key: KeyHash, nowMs: number): boolean {
  const states = commonStates(tables)
  const store = tables.storeOf(key)
  if (store !== undefined && isNear(store, key, nowMs)) return true
  if (states.some((state) => state.isDeciding(key))) return false
  return states.some((state) => isNearByCounts(state, key, nowMs))
}

/** The limits that many keys have: those of the rule, and of its tiers. */
export function commonStates(tables: RuleTables): readonly RuleState[] {
  const { tierLimits = [] } = tables.own.rule
  return [tables.own, ...tierLimits.flatMap((limits) => tables.state(limits) ?? [])]
}

/** Whether the key would be near a limit if it had those of `state`. */
export function isNearByCounts(state: RuleState, key: KeyHash, nowMs: number): boolean {
  return state.exactUseOf(key, nowMs).some((used, index) => {
    const limit = state.store.limits[index] as Limit
    const { policy, calendar } = limit
    if (leavesLittle(used, limit)) return true
    if (calendar?.billing === undefined) return false
    // Counts only estimate the billing day, so a period may still run although it seems to have ended:
    // for two slices, or for a whole period if the day was changed.
    return [2 * calendar.billing.unitMs, policy.rate.periodMs].some((agoMs) =>
      leavesLittle(state.exactUseOf(key, nowMs - agoMs)[index] as number, limit),
    )
  })
}

function leavesLittle(usedTokens: number, limit: Limit): boolean {
  return limit.policy.burst - usedTokens < nearTokens(limit)
}

/**
 * The admission of a key of which this node only knows that it is not near a limit. The numbers assume
 * the most that such a key can have used, and the `heldTokens` that its owner has not acknowledged.
 */
export function farKeyDecision(
  { rule, store, costMax }: RuleState,
  heldTokens: number,
  billingDay: number | undefined,
  nowMs: number,
): Decision {
  const index = rule.limits.findIndex(({ burst }) => burst === costMax)
  let farTokens = costMax
  for (const limit of store.limits) farTokens = Math.min(farTokens, nearTokens(limit))
  // With 0, a client would wait for the reset, although the key probably has many tokens.
  const least = Math.min(1, costMax - heldTokens)
  const remaining = Math.max(least, Math.floor(farTokens) - heldTokens)
  const resetMs = timeToFreeMs(store.limits[index] as Limit, costMax - remaining, billingDay, nowMs)
  return { type: 'allowed', limit: index, remaining, resetMs, delayMs: 0 }
}

function timeToFreeMs(
  limit: Limit,
  tokens: number,
  billingDay: number | undefined,
  nowMs: number,
): number {
  if (limit.drainPerMs > 0) return Math.ceil((tokens * limit.tokenUnits) / limit.drainPerMs)
  if (limit.algorithm === alignedWindow) return windowEndMs(limit, nowMs) - nowMs
  const period = limit.calendar?.billing?.periodAt(billingDay, nowMs)
  return period === undefined ? limit.policy.rate.periodMs : period.endMs - nowMs
}
