import {
  decideByLevels,
  hasRoom,
  overloadedDecision,
  type PartitionLimit,
  prepareKey,
  unusedKeyDecision,
} from '../admission.ts'
import type { Decision } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { loweredMeters } from '../level/lowered-meters.ts'
import type { Limit } from '../limit.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from '../store/key-table.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { SlotRecord } from './slot-record.ts'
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
  modifiers: Modifiers,
  nowMs: number,
): Decision {
  const { percent, isLowPriority } = modifiers
  const slots = isOneTokenBucket(state) ? modifiers.slots : undefined
  const wasDeciding = state.isDeciding(key)
  const store = state.claim(key, nowMs)
  const lowered = percent < 100 ? loweredMeters(store, percent) : undefined
  const meters = lowered === undefined ? store : loweredMeters(store, percent, isLowPriority)
  const record = slots && new SlotRecord(slots, key, nowMs)
  // Slots can last longer than the counts of their key.
  const needsRow = cost > 0 || (record !== undefined && record.lastMs > 0)
  const { hi, lo } = key
  const row = needsRow ? store.ensureKey(hi, lo, SELF, nowMs) : store.table.find(hi, lo)
  const forWritten = (decision: Decision) => lowered?.forWrittenLimit(decision) ?? decision
  if (row === NO_ROW) {
    return cost > 0
      ? overloadedDecision(store, nowMs)
      : forWritten(unusedKeyDecision(meters.limits, partitionLimit))
  }
  const leavesPartition =
    partitionLimit.type === 'unpartitioned' && store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const isFromCounts = !wasDeciding || leavesPartition
  const weight = leavesPartition ? 1 : store.partitionMultiplier(row)
  const limitOfKey = prepareKey(store, row, partitionLimit, nowMs)
  const isNew = lowered?.prepare(row, isFromCounts, weight, nowMs) ?? false
  const buckets = { store, row, meters: lowered ?? store }
  if (record !== undefined) {
    applySlots(
      buckets,
      record,
      { isFromCounts: isFromCounts || isNew, isQuestion: cost === 0 },
      nowMs,
    )
  }
  const decide = (tokens: number) => decideByLevels(meters, row, tokens, limitOfKey, nowMs)
  const { maxWaitMs, isUnsure } = modifiers
  if (maxWaitMs === undefined || cost === 0) return forWritten(decide(cost))
  const fits = () => hasRoom(meters.limits, meters.levels(row, nowMs), cost, limitOfKey)
  const decision = state.isShaping ? decideInTurn(decide, fits, cost, maxWaitMs) : decide(cost)
  if (decision.type === 'allowed') return forWritten(decision)
  const mayWait = decision.retryAfterMs <= maxWaitMs && !(isLowPriority && percent < 100)
  if (slots === undefined || !mayWait) return forWritten(decision)
  if (!isUnsure) return forWritten(reserveSlot(buckets, slots, key, cost, decision, nowMs))
  return forWritten({
    ...decision,
    reason: 'partition_share',
    retryAfterMs: UNSURE_RETRY_MS,
    askAgain: 'slots_unknown',
  })
}

/** A leaky bucket refuses a check whose turn comes later than it may wait. */
function decideInTurn(
  decide: (cost: number) => Decision,
  fits: () => boolean,
  cost: number,
  maxWaitMs: number,
): Decision {
  const turn = decide(0)
  if (turn.type !== 'allowed' || turn.delayMs <= maxWaitMs) return decide(cost)
  const late = tooLate(turn, maxWaitMs)
  // With a partition share, `remaining` is rounded down and can be below a cost that fits.
  if (fits()) return late
  // Another limit may need longer until it has room.
  const refusal = decide(cost)
  return refusal.type === 'refused' && refusal.retryAfterMs < late.retryAfterMs ? late : refusal
}

/**
 * Slots exist only for a rule with a single token bucket. A second limit would count the check now
 * and not at the time of its slot, and a window cannot count future use.
 */
function isOneTokenBucket({ rule, store, isShaping }: RuleState): boolean {
  return rule.limits.length === 1 && (store.limits[0] as Limit).drainPerMs > 0 && !isShaping
}
