import type { Action } from '../../../../cluster/message.ts'
import type { PartitionShare } from '../../../../cluster/partition/partition-policy.ts'
import { type PartitionLimit, UNPARTITIONED } from '../../limiter/admission.ts'
import type { Decision } from '../../limiter/decision.ts'
import { recoveryMsOf } from '../../limiter/fair/refused-keys.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import { NO_ROW } from '../../limiter/store/key-table.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'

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

/** Call it after each decision, also in a healthy cluster: a split may begin before the key has recovered. */
export function recordDecision(
  state: RuleState,
  key: KeyHash,
  action: Action,
  decision: Decision,
  nowMs: number,
): void {
  const isRefusal = decision.type === 'refused'
  const isUnused = action !== 'check' && decision.resetMs === 0
  const store = isRefusal || isUnused ? state.presentStore(key) : undefined
  if (store === undefined) return
  const row = store.table.find(key.hi, key.lo)
  if (isRefusal) store.refusedKeys?.set(row, recoveryMsOf(store.limits, decision, nowMs))
  else store.refusedKeys?.remove(row)
}
