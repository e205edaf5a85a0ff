import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import { currentDecision, hasRoom, prepareKey, UNPARTITIONED } from '../admission.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { idleSince } from '../overshoot/idle-times.ts'
import { bookLateAdmission } from '../overshoot/late-admission.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { estimateBucket, isWithinLimits } from './fair-levels.ts'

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
  const [{ limits }, admittedMs] = [store, Math.max(0, nowMs - waitedMs)]
  const levels = store.levels(row, nowMs).slice()
  if (!hasRoom(limits, levels, cost, UNPARTITIONED) || !hadRoom(store, row, cost, admittedMs))
    return undefined

  const idleTimes = idleSince(limits, admittedMs, nowMs)
  bookLateAdmission(store, row, { costs: limits.map(() => cost), admittedMs }, idleTimes, nowMs)
  // Each check assumes an empty bucket for its wait. The counts show when many of them cannot all be right.
  for (const [index, { drainPerMs, tokenUnits }] of limits.entries()) {
    const [known, highest] = [
      store.level(row, index, nowMs),
      (levels[index] as number) + cost * tokenUnits,
    ]
    if (drainPerMs > 0) estimateBucket(store, row, index, { known, highest }, nowMs)
  }
  return currentDecision(store, row, nowMs)
}

/** The present levels say nothing about a window that has ended since `atMs`. */
function hadRoom(store: KeyStore, row: number, cost: number, atMs: number): boolean {
  return store.limits.every((limit, index) => {
    const tokens = store.netCount(row, index, sliceAt(limit, atMs)) + cost
    return tokens * limit.tokenUnits <= limit.capacityUnits + limit.drainPerMs * limit.sliceMs
  })
}
