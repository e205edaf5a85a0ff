import type { Adjustment, CheckRequest } from '../check.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { type Limit, limitOf } from '../limit.ts'
import { returnsOnlyPermits } from '../permits.ts'
import type { KeyStore } from '../store/key-store.ts'
import { countedUnits } from '../store/limit-change.ts'
import type { RuleState } from '../tables/rule-state.ts'

/** Checks with a low priority may use this share of a lowered burst. The rest is for the others. */
const LOW_PRIORITY_SHARE = 0.5
/** Rounding errors must not cost the last token of a burst. */
const ALMOST_ONE = 1 - 1e-12

interface LoweredStores {
  /** The limits that were lowered. */
  readonly limits: readonly Limit[]
  readonly percent: number
  readonly normal: KeyStore
  readonly low: KeyStore
}

const lastLowered = new WeakMap<KeyStore, LoweredStores>()

/**
 * A view of the same keys, in which `percent` of each rate and burst applies. At 50 %, a window of
 * 100 has room for 50, and a bucket charges 2 tokens for each one, which halves its rate and its
 * burst. A level is never lower than by the full limits, so all their bounds still hold.
 */
export function loweredStore(store: KeyStore, percent: number, isLowPriority: boolean): KeyStore {
  if (percent >= 100) return store
  const { limits } = store
  let stores = lastLowered.get(store)
  if (stores?.percent !== percent || stores.limits !== limits) {
    const lower = (share: number) => {
      return store.withLimits(limits.map((limit) => loweredLimit(limit, percent, share)))
    }
    stores = { limits, percent, normal: lower(1), low: lower(LOW_PRIORITY_SHARE) }
    lastLowered.set(store, stores)
  }
  return isLowPriority ? stores.low : stores.normal
}

/** The lowered limit. Its burst is at least one token. */
function loweredLimit(limit: Limit, percent: number, burstShare: number): Limit {
  const share = limit.drainPerMs > 0 ? burstShare * 100 : burstShare * percent
  return limitOf({
    ...limit,
    capacityUnits: Math.max(limit.tokenUnits, Math.floor((limit.capacityUnits * share) / 100)),
    tokenUnits: limit.tokenUnits + surcharge(limit, percent),
  })
}

/** The additional units that a token costs in a lowered bucket. 0 for windows. */
function surcharge({ tokenUnits, drainPerMs }: Limit, percent: number): number {
  return drainPerMs > 0 ? tokenUnits * (100 / percent - 1) * ALMOST_ONE : 0
}

/**
 * Like `RuleState.adjust`, but also charges or returns the surcharge of lowered buckets.
 *
 * The surcharge is in the level of a bucket, but not in the replicated counts. A refund takes any
 * level above the counts for a penalty that was not counted, and returns that first, without a
 * credit that replicas would see. So the surcharge is removed before a refund, and what remains of
 * it is added again afterwards.
 */
export function adjustLowered(
  state: RuleState,
  action: Adjustment,
  key: KeyHash,
  { cost, ageMs, isSettlement }: Pick<CheckRequest, 'cost' | 'ageMs' | 'isSettlement'>,
  percent: number,
  nowMs: number,
): Decision {
  const adjust = () => state.adjust(action, key, cost, nowMs, ageMs, isSettlement)
  if (percent >= 100 || action === 'reset' || cost === 0) return adjust()
  if (returnsOnlyPermits(state.store.limits, action, isSettlement)) return adjust()
  const isRefund = action !== 'penalise'
  const aside: number[] = []
  if (isRefund) {
    changeBuckets(state, key, nowMs, (level, counted, index) => {
      aside[index] = Math.max(0, level - counted)
      return Math.min(level, counted)
    })
  }
  const decision = adjust()
  changeBuckets(state, key, nowMs, (level, _, index, limit) => {
    const units = cost * surcharge(limit, percent)
    if (isRefund) return level + Math.max(0, (aside[index] ?? 0) - units)
    return Math.max(level, Math.min(level + units, limit.debtUnitsMax))
  })
  return decision
}

/** Sets the level of each bucket of a key, if this node decides it. */
function changeBuckets(
  state: RuleState,
  key: KeyHash,
  nowMs: number,
  levelOf: (level: number, counted: number, index: number, limit: Limit) => number,
): void {
  if (!state.isDeciding(key)) return
  const store = state.claim(key, nowMs)
  const row = store.table.find(key.hi, key.lo)
  for (const [index, limit] of store.limits.entries()) {
    if (limit.drainPerMs === 0) continue
    const counted = countedUnits(store, row, index, nowMs)
    store.setLevel(
      row,
      index,
      levelOf(store.level(row, index, nowMs), counted, index, limit),
      nowMs,
    )
  }
}
