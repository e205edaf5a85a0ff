import type {
  PartitionShare,
  PartitionLimit as SideLimit,
} from '../../../../cluster/partition/partition-policy.ts'
import type { InFlightCheck } from '../../../../cluster/routing/in-flight-check.ts'
import { type PartitionLimit, UNPARTITIONED } from '../../limiter/admission.ts'
import type { Decision } from '../../limiter/decision.ts'
import { isWithinLimits, recoveryMsOf, UNNOTICED_MS } from '../../limiter/fair/refused-keys.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import { isExact, raiseEstimates } from '../../limiter/level/estimate.ts'
import { SELF } from '../../limiter/store/actor-table.ts'
import { ALLOTTED, NO_ROW } from '../../limiter/store/key-table.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import type { RefusalGossip } from './refusal-gossip.ts'

/**
 * `on_partition: fair` at the node that decides: a key has its whole limit on each side of a split, until it is
 * refused. From then on it has the side's share, until it has recovered.
 */
export function fairLimit(
  state: RuleState,
  key: KeyHash,
  share: PartitionShare,
  nowMs: number,
): PartitionLimit {
  const store = state.presentStore(key) ?? state.store
  const row = store.table.find(key.hi, key.lo)
  const isRefused = row !== NO_ROW && store.hasLimitsOf(row) && store.refusedKeys?.has(row, nowMs)
  return isRefused ? { type: 'share', share } : UNPARTITIONED
}

/**
 * Another node has refused the key. This node knows better if it has just seen the key at its limit itself, or
 * has its exact level in a healthy cluster: the key may have been reset since.
 */
export function adoptRefusal(
  state: RuleState,
  key: KeyHash,
  recoveryMs: number,
  ofSide: SideLimit,
  nowMs: number,
): void {
  const store = state.claim(key, nowMs)
  const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
  if (row === NO_ROW || !isWithinLimits(store, row, nowMs - UNNOTICED_MS)) return
  if (isExact(store, row) && ofSide.type === 'unpartitioned') return
  store.refusedKeys?.set(row, recoveryMs)
  raiseEstimates(store, row, nowMs)
}

/** Records refusals and recoveries, also in a healthy cluster: a split may begin before the key has recovered. */
export function recordDecision(
  gossip: RefusalGossip,
  state: RuleState,
  key: KeyHash,
  { action, lateAfterMs }: Pick<InFlightCheck, 'action' | 'lateAfterMs'>,
  decision: Decision,
  ofSide: SideLimit,
  nowMs: number,
): void {
  const isSplit = ofSide.type === 'fair'
  // Only a refusal that reaches a customer counts. A check that two nodes decide counts twice until its undo, so
  // the late decision or the undo can be a refusal. If the sender does use a late one, its next checks say so.
  const isLate = lateAfterMs !== undefined && nowMs > lateAfterMs
  const isRefusal = action === 'check' && decision.type === 'refused' && !isLate
  const store = isSplit || isRefusal || action !== 'check' ? state.presentStore(key) : undefined
  const refusedKeys = store?.refusedKeys
  if (store === undefined || refusedKeys === undefined) return
  const row = store.table.find(key.hi, key.lo)
  if (isRefusal) {
    const recoveryMs = recoveryMsOf(store.limits, decision, nowMs)
    if (recoveryMs === undefined) return
    refusedKeys.set(row, recoveryMs + (isSplit ? 0 : UNNOTICED_MS))
    gossip.add(keyId(key), state.limitsId, refusedKeys.recoveryMs(row))
    return
  }
  if (!refusedKeys.has(row, nowMs)) return
  if (action !== 'check' && decision.resetMs === 0) {
    refusedKeys.set(row, nowMs)
  } else if (isSplit && store.limits[decision.limit]?.drainPerMs) {
    // A key that uses its share keeps it until its bucket is empty.
    refusedKeys.set(row, Math.max(refusedKeys.recoveryMs(row), nowMs + decision.resetMs))
  }
}

/** An Envoy refuses by itself, so no node sees when its key is at the limit. Such a key gets the highest levels. */
export function markAllotted(state: RuleState, key: KeyHash, nowMs: number): void {
  if (!state.isFair) return
  const store = state.claim(key, nowMs)
  const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
  if (row === NO_ROW || store.table.hasFlag(row, ALLOTTED)) return
  store.table.setFlag(row, ALLOTTED)
  raiseEstimates(store, row, nowMs)
}
