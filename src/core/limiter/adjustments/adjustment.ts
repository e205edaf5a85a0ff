import { currentDecision, unusedKeyDecision } from '../admission.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import type { CounterAdjustment } from '../check.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { decideFromNowOn } from '../level/take-over.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { drain } from './drain.ts'
import { penalise } from './penalty.ts'
import { countsPermits, returnsOnlyPermits } from './permits.ts'
import { refundInOneTable } from './refund.ts'
import { refundAcrossTables } from './refund-across-tables.ts'
import { reset } from './reset.ts'

/**
 * Applies an adjustment, which no limit refuses. `others`: the key in the other tables of its rule.
 * Returns the state of the key afterwards.
 */
export function adjust(
  store: KeyStore,
  others: readonly TableRow[],
  action: CounterAdjustment,
  key: KeyHash,
  cost: number,
  nowMs: number,
  ageMs = 0,
  isSettlement = false,
): Decision {
  if (action === 'penalise') return penalise(store, key, cost, nowMs)
  const row = store.table.find(key.hi, key.lo)
  if (row === NO_ROW) return unusedKeyDecision(store.limits)
  decideFromNowOn(store, row, nowMs)
  if (action === 'reset') reset(store, row, others, nowMs)
  else if (action === 'drain') drain(store, row, cost, nowMs)
  else if (cost > 0) {
    const takenMs = action === 'undo' ? nowMs - ageMs : undefined
    const isForPermits = returnsOnlyPermits(store.limits, action, isSettlement)
    const refund = { cost, nowMs, takenMs, appliesTo: isForPermits ? countsPermits : anyLimit }
    if (others.length === 0) refundInOneTable({ store, row }, refund)
    else refundAcrossTables({ store, row }, others, refund)
  }
  return currentDecision(store, row, nowMs)
}

const anyLimit = () => true
