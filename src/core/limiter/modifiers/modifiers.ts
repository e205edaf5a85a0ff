import { decide, type PartitionLimit } from '../admission.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from '../store/key-table.ts'
import { decideFromNowOn } from '../store/limit-change.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { loweredStore } from './lowered-limits.ts'
import { applySlots, reserveSlot, tooLate, UNSURE_RETRY_MS } from './slots.ts'

/**
 * What changes the decision of a check besides its cost and its limits: an adaptive limit that is
 * lowered, a low priority, and waiting for a slot. Most checks have no modifiers.
 */
export interface Modifiers {
  /** How much of the limits applies, from 1 to 100. */
  readonly percent: number
  /** Whether the check is refused first while the limits are lowered. */
  readonly isLowPriority: boolean
  /** Undefined: the check does not wait for a slot. */
  readonly maxWaitMs: number | undefined
  /** The table of `SLOTS_RULE`. Without it, no slot is reserved. */
  readonly slots: KeyStore | undefined
  /**
   * Whether members have just become unreachable. They may have reserved slots that this node has
   * not heard of yet, so it reserves none for now.
   */
  readonly isUnsure?: boolean | undefined
}

/** Like `decide`, with lowered limits and reserved slots. */
export function decideWithModifiers(
  state: RuleState,
  key: KeyHash,
  cost: number,
  partitionLimit: PartitionLimit,
  { percent, isLowPriority, maxWaitMs, slots: allSlots, isUnsure }: Modifiers,
  nowMs: number,
): Decision {
  const slots = isOneTokenBucket(state) ? allSlots : undefined
  let isFromCounts = !state.isDeciding(key)
  const full = state.claim(key, nowMs)
  const row = full.table.find(key.hi, key.lo)
  if (row !== NO_ROW) {
    // The level must be derived from the counts by the full limits. By the lowered ones, tokens
    // that were admitted before the limits fell would look like a debt.
    decideFromNowOn(full, row, nowMs)
    if (partitionLimit.type === 'unpartitioned') {
      isFromCounts ||= full.table.hasFlag(row, PARTITION_MULTIPLIED)
      full.clearPartitionMultiplier(row, nowMs)
    }
  }
  if (slots !== undefined) {
    const limit = loweredStore(full, percent, false).limits[0] as Limit
    applySlots(full, slots, key, { limit, isFromCounts, isQuestion: cost === 0 }, nowMs)
  }
  const store = loweredStore(full, percent, isLowPriority)
  if (maxWaitMs === undefined || cost === 0) return decide(store, key, cost, partitionLimit, nowMs)
  const turn = state.isShaping ? decide(store, key, 0, partitionLimit, nowMs) : undefined
  if (turn?.type === 'allowed' && turn.delayMs > maxWaitMs) {
    const late = tooLate(turn, maxWaitMs)
    if (turn.remaining >= cost) return late
    // Another limit may need longer until it has room.
    const refusal = decide(store, key, cost, partitionLimit, nowMs)
    return refusal.type === 'refused' && refusal.retryAfterMs < late.retryAfterMs ? late : refusal
  }
  const decision = decide(store, key, cost, partitionLimit, nowMs)
  if (decision.type === 'allowed' || decision.reason === 'overloaded') return decision
  const mayWait = decision.retryAfterMs <= maxWaitMs && !(isLowPriority && percent < 100)
  if (slots === undefined || !mayWait) return decision
  if (isUnsure) return { ...decision, reason: 'partition_share', retryAfterMs: UNSURE_RETRY_MS }
  return reserveSlot(store, slots, key, cost, decision, nowMs)
}

/**
 * Slots exist only for a rule with a single token bucket. A second limit would count the check now
 * and not at the time of its slot, and a window cannot count future use.
 */
function isOneTokenBucket({ rule, store, isShaping }: RuleState): boolean {
  return rule.limits.length === 1 && (store.limits[0] as Limit).drainPerMs > 0 && !isShaping
}
