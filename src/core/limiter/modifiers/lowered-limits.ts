import { returnsOnlyPermits } from '../adjustments/permits.ts'
import { unusedKeyDecision } from '../admission.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import type { CheckRequest, CounterAdjustment } from '../check.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { loweredMeters } from '../level/lowered-meters.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { RuleState } from '../tables/rule-state.ts'

/** A decision by the written limits, with no more tokens left than an unused key has at `percent`. */
export function capToLowered(store: KeyStore, decision: Decision, percent: number): Decision {
  if (percent >= 100) return decision
  const meters = loweredMeters(store, percent)
  const { limit, remaining } = meters.forWrittenLimit(unusedKeyDecision(meters.limits))
  return remaining < decision.remaining ? { ...decision, limit, remaining } : decision
}

/** Like `RuleState.adjust`, but also takes tokens from lowered buckets, or returns them. */
export function adjustLowered(
  state: RuleState,
  action: CounterAdjustment,
  key: KeyHash,
  { cost, ageMs, isSettlement }: Pick<CheckRequest, 'cost' | 'ageMs' | 'isSettlement'>,
  percent: number,
  nowMs: number,
): Decision {
  const adjust = () => state.adjust(action, key, cost, nowMs, ageMs, isSettlement)
  if (percent >= 100 || action === 'reset') return adjust()
  const prepare = (isFromCounts: boolean): TableRow | undefined => {
    if (!state.isDeciding(key)) return undefined
    const store = state.claim(key, nowMs)
    const row = store.table.find(key.hi, key.lo)
    // After a reload, the key may still have levels that lack this adjustment.
    if (isFromCounts) store.loweredLevels?.remove(row)
    loweredMeters(store, percent).prepare(row, isFromCounts, store.partitionMultiplier(row), nowMs)
    return { store, row }
  }
  const prepared = prepare(false)
  const decision = adjust()
  // Levels that come from the counts afterwards already contain the adjustment.
  if (prepared === undefined) prepare(true)
  else if (action !== 'drain' && !returnsOnlyPermits(state.store.limits, action, isSettlement)) {
    const { store, row } = prepared
    const tokens = (action === 'penalise' ? cost : -cost) * store.partitionMultiplier(row)
    loweredMeters(store, percent).adjust(row, tokens, nowMs)
  }
  return decision
}
