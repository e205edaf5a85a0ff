import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import { currentDecision, hasRoom, prepareKey, UNPARTITIONED } from '../admission.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { bookDelayedCheck } from '../level/late-report.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { isWithinLimits } from './refused-keys.ts'

/**
 * Checks that have waited for a silent node reach its fallback together with later ones, so an even stream
 * becomes a burst. Under `on_partition: fair`, such a check therefore counts from the time of its arrival.
 *
 * Returns undefined if the check needs the usual decision: it lacks room, its key has run into a limit, or its
 * work begins only with the answer.
 */
export function admitDelayed(
  state: RuleState,
  key: KeyHash,
  cost: number,
  waitedMs: number,
  nowMs: number,
): Decision | undefined {
  if (cost === 0 || state.isShaping || state.hasPermits) return undefined
  const store = state.claim(key, nowMs)
  const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
  if (row === NO_ROW || !isWithinLimits(store, row, nowMs)) return undefined
  prepareKey(store, row, UNPARTITIONED, nowMs)
  const admittedMs = Math.max(0, nowMs - waitedMs)
  const fits = hasRoom(store.limits, store.levels(row, nowMs), cost, UNPARTITIONED)
  if (!fits || !hadRoom(store, row, cost, admittedMs)) return undefined
  bookDelayedCheck(store, row, cost, admittedMs, nowMs)
  return currentDecision(store, row, nowMs)
}

/** The present levels say nothing about a window that has ended since `atMs`. */
function hadRoom(store: KeyStore, row: number, cost: number, atMs: number): boolean {
  return store.limits.every((limit, index) => {
    const tokens = store.netCount(row, index, sliceAt(limit, atMs)) + cost
    return tokens * limit.tokenUnits <= limit.capacityUnits + limit.drainPerMs * limit.sliceMs
  })
}
