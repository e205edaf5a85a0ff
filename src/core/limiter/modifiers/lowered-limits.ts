import type { Adjustment, CheckRequest } from '../check.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { type Limit, limitOf } from '../limit.ts'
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
 * The same keys with a part of each rate and burst. A window has less room, and a bucket charges more
 * for each token. So levels are never below those by the full limits, and every bound holds.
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

/** The burst is at least one token. */
function loweredLimit(limit: Limit, percent: number, burstShare: number): Limit {
  const share = limit.drainPerMs > 0 ? burstShare * 100 : burstShare * percent
  return limitOf({
    ...limit,
    capacityUnits: Math.max(limit.tokenUnits, Math.floor((limit.capacityUnits * share) / 100)),
    tokenUnits: limit.tokenUnits + surcharge(limit, percent),
  })
}

/** Units that a token costs more than by the full limit. */
function surcharge({ tokenUnits, drainPerMs }: Limit, percent: number): number {
  return drainPerMs > 0 ? tokenUnits * (100 / percent - 1) * ALMOST_ONE : 0
}

/**
 * Like `RuleState.adjust`, with the surcharge of lowered buckets. Counts have no surcharge, so it is set
 * aside meanwhile: otherwise a refund would take it for a penalty, and credit nothing.
 */
export function adjustLowered(
  state: RuleState,
  action: Adjustment,
  key: KeyHash,
  { cost, ageMs }: Pick<CheckRequest, 'cost' | 'ageMs'>,
  percent: number,
  nowMs: number,
): Decision {
  const adjust = () => state.adjust(action, key, cost, nowMs, ageMs)
  if (percent >= 100 || action === 'reset' || cost === 0) return adjust()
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
