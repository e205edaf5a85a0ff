import { currentDecision, overloadedDecision } from '../admission.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { takePenalty } from '../level/penalty.ts'
import { decideFromNowOn } from '../level/take-over.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/** Like `takePenalty`, for a key that may be new. Returns its state afterwards. */
export function penalise(
  store: KeyStore,
  key: KeyHash,
  cost: number,
  nowMs: number,
  isSlot = false,
): Decision {
  const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
  if (row === NO_ROW) return overloadedDecision(store, nowMs)
  decideFromNowOn(store, row, nowMs)
  takePenalty(store, row, cost, isSlot, nowMs)
  return currentDecision(store, row, nowMs)
}
