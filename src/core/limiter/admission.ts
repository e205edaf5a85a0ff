import { countsPermits } from './adjustments/permits.ts'
import type { Decision } from './decision.ts'
import type { KeyHash } from './key-hash.ts'
import { charge, type Levels } from './level/own-use.ts'
import { endShare, liftShare } from './level/share.ts'
import { decideFromNowOn, ensureKeyToDecide } from './level/take-over.ts'
import type { Limit } from './limit.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from './store/key-table.ts'

/**
 * How much of the limit this node may enforce: the full limit, with or without a partition, or a
 * share of it.
 */
export type PartitionLimit =
  | { readonly type: 'unpartitioned' }
  | { readonly type: 'full' }
  | {
      readonly type: 'share'
      readonly share: { readonly reached: number; readonly members: number }
      /** The tokens of the key that this node has admitted in this partition. Default: 0. */
      readonly admitted?: number
    }

export const UNPARTITIONED: PartitionLimit = { type: 'unpartitioned' }

/**
 * A check of cost c is allowed if and only if, for every limit of the rule and by that limit's own
 * algorithm,
 *
 *     level + c ≤ B        and then every level rises by c.
 *
 * All or nothing: a refusal by one limit takes nothing from the others. Cost 0 only asks and takes
 * nothing. The result is exact: with a token bucket of 100/s and burst 100, the 101st check of a
 * burst is refused, and allowed 10 ms later.
 *
 * With a share of W, the check raises the level by c/W, but c is recorded in the counts. The
 * capacities of all sides of a partition then add up to one. After the partition only the true
 * counts remain. A check with c/W above B is allowed by an empty bucket, which then takes longer to
 * drain.
 */
export function decide(
  store: KeyStore,
  key: KeyHash,
  cost: number,
  partitionLimit: PartitionLimit,
  nowMs: number,
): Decision {
  const row = cost > 0 ? ensureKeyToDecide(store, key, nowMs) : store.table.find(key.hi, key.lo)
  if (row === NO_ROW)
    return cost > 0
      ? overloadedDecision(store, nowMs)
      : unusedKeyDecision(store.limits, partitionLimit)
  return decideByLevels(store, row, cost, prepareKey(store, row, partitionLimit, nowMs), nowMs)
}

/** This node decides the key from now on, within `partitionLimit`. Returns that limit for this key. */
export function prepareKey(
  store: KeyStore,
  row: number,
  partitionLimit: PartitionLimit,
  nowMs: number,
): PartitionLimit {
  decideFromNowOn(store, row, nowMs)
  if (partitionLimit.type === 'unpartitioned') endShare(store, row, nowMs)
  else if (partitionLimit.type === 'full') liftShare(store, row, nowMs)
  else if (partitionLimit.type === 'share') {
    const { share } = partitionLimit
    store.setPartitionMultiplier(row, share.members / share.reached)
    return { type: 'share', share, admitted: store.admittedInPartition(row) }
  }
  return partitionLimit
}

/** The limits that a check must fit into, and their levels. */
export type Meters = Levels &
  Pick<KeyStore, 'table' | 'levels' | 'timeToFreeMs' | 'recordAdmission' | 'permitRefusals'>

/** Like `decide`, for a key that `prepareKey` has prepared. */
export function decideByLevels(
  store: Meters,
  row: number,
  cost: number,
  partitionLimit: PartitionLimit,
  nowMs: number,
): Decision {
  const levels = store.levels(row, nowMs)
  const isAllowed = hasRoom(store.limits, levels, cost, partitionLimit)
  return isAllowed
    ? admit(store, row, levels, cost, partitionLimit, nowMs)
    : refuse(store, row, levels, cost, partitionLimit, nowMs)
}

/** The answer to a check of cost 0, which is refused if the key owes tokens. */
export function currentDecision(store: KeyStore, row: number, nowMs: number): Decision {
  return decideByLevels(store, row, 0, UNPARTITIONED, nowMs)
}

/**
 * How much a check raises the level of one limit, in whole units. With a share, the sum of all charges
 * is rounded up, not each of them: with two thirds of a window, checks cost 2, 1, 2, 1 and so on.
 */
function chargedUnits(limit: Limit, cost: number, partitionLimit: PartitionLimit): number {
  const units = cost * limit.tokenUnits
  if (partitionLimit.type !== 'share') return units
  const { reached, members } = partitionLimit.share
  const before = (partitionLimit.admitted ?? 0) * limit.tokenUnits
  return Math.ceil(((before + units) * members) / reached) - Math.ceil((before * members) / reached)
}

/**
 * The room that a check lacks; at most 0 if it fits. It needs its charge, but never more than the capacity of an
 * empty bucket.
 */
export function excessUnits(
  limit: Limit,
  level: number,
  cost: number,
  partitionLimit: PartitionLimit,
): number {
  const { capacityUnits } = limit
  return level + Math.min(capacityUnits, chargedUnits(limit, cost, partitionLimit)) - capacityUnits
}

/** Whether each limit has room for a check. */
export function hasRoom(
  limits: readonly Limit[],
  levels: Float64Array,
  cost: number,
  partitionLimit: PartitionLimit,
): boolean {
  for (let index = 0; index < limits.length; index++) {
    if (excessUnits(limits[index] as Limit, levels[index] as number, cost, partitionLimit) > 0)
      return false
  }
  return true
}

/**
 * The numbers describe the limit with the fewest tokens left, as for an allowed check; of equal
 * ones, that with the longest wait. `retryAfterMs` is the longest wait of all limits.
 */
function refuse(
  store: Meters,
  row: number,
  levels: Float64Array,
  cost: number,
  partitionLimit: PartitionLimit,
  nowMs: number,
): Decision {
  let tightest = 0
  let remaining = Number.POSITIVE_INFINITY
  let tightestWaitMs = 0
  let retryAfterMs = 0
  const isForShare = fitsFullLimits(store, row, cost, nowMs)
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    const level = levels[index] as number
    const excess = excessUnits(limit, level, cost, partitionLimit)
    let waitMs = excess > 0 ? store.timeToFreeMs(row, index, excess, nowMs) : 0
    if (excess > 0 && cost > 0 && countsPermits(limit))
      store.permitRefusals.set(row, nowMs, limit.policy.rate.periodMs)
    // Another limit is used up. This one lacks only a share, which may end at any moment.
    if (!isForShare && waitMs > SHARE_RETRY_MS && fitsFullLimit(store, row, index, cost, nowMs))
      waitMs = SHARE_RETRY_MS
    retryAfterMs = Math.max(retryAfterMs, waitMs)
    const left = remainingTokens(limit, level, partitionLimit)
    if (left > remaining || (left === remaining && waitMs <= tightestWaitMs)) continue
    tightest = index
    remaining = left
    tightestWaitMs = waitMs
  }
  return {
    type: 'refused',
    limit: tightest,
    remaining,
    resetMs: store.timeToFreeMs(row, tightest, levels[tightest] as number, nowMs),
    retryAfterMs,
    reason: isForShare ? 'partition_share' : 'over_limit',
  }
}

/**
 * Whether the full limits, by the true counts, have room for a check that a partition share
 * refused.
 */
function fitsFullLimits(store: Meters, row: number, cost: number, nowMs: number): boolean {
  for (let index = 0; index < store.limits.length; index++) {
    if (!fitsFullLimit(store, row, index, cost, nowMs)) return false
  }
  return true
}

function fitsFullLimit(
  store: Meters,
  row: number,
  index: number,
  cost: number,
  nowMs: number,
): boolean {
  if (!store.table.hasFlag(row, PARTITION_MULTIPLIED)) return false
  const { tokenUnits, capacityUnits } = store.limits[index] as Limit
  return store.replicatedLevel(row, index, nowMs) + cost * tokenUnits <= capacityUnits
}

/** The longest wait for tokens that a key has, but this side of a split may not admit. */
export const SHARE_RETRY_MS = 2_000

/** `levels` are the levels before the admission. */
function admit(
  store: Meters,
  row: number,
  levels: Float64Array,
  cost: number,
  partitionLimit: PartitionLimit,
  nowMs: number,
): Decision {
  if (cost > 0) store.recordAdmission(row, cost, nowMs)
  let tightest = 0
  let remaining = Number.POSITIVE_INFINITY
  let resetMs = 0
  let delayMs = 0
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    const before = levels[index] as number
    const units = chargedUnits(limit, cost, partitionLimit)
    // With traffic shaping, the check waits until everything admitted before it has drained, in the
    // slowest of its limits.
    if (limit.isShaping && before > 0) {
      delayMs = Math.max(delayMs, store.timeToFreeMs(row, index, before, nowMs))
    }
    const level = cost > 0 ? charge(store, row, index, before, units, nowMs) : before
    const left = Math.max(0, remainingTokens(limit, before, partitionLimit) - cost)
    if (left >= remaining) continue
    tightest = index
    remaining = left
    resetMs = level > 0 ? store.timeToFreeMs(row, index, level, nowMs) : 0
  }
  return { type: 'allowed', limit: tightest, remaining, resetMs, delayMs }
}

function remainingTokens(limit: Limit, level: number, partitionLimit: PartitionLimit): number {
  const { capacityUnits, tokenUnits } = limit
  const room = capacityUnits - level
  if (partitionLimit.type !== 'share') return Math.max(0, Math.floor(room / tokenUnits))
  const { reached, members } = partitionLimit.share
  const tokens = Math.max(0, Math.floor((room * reached) / (members * tokenUnits)))
  // Earlier checks were rounded up, which may have paid for a part of the next token.
  return chargedUnits(limit, tokens + 1, partitionLimit) <= room ? tokens + 1 : tokens
}

export function unusedKeyDecision(
  limits: readonly Limit[],
  partitionLimit: PartitionLimit = UNPARTITIONED,
): Decision {
  let tightest = 0
  let remaining = Number.POSITIVE_INFINITY
  for (let index = 0; index < limits.length; index++) {
    const left = remainingTokens(limits[index] as Limit, 0, partitionLimit)
    if (left >= remaining) continue
    tightest = index
    remaining = left
  }
  return { type: 'allowed', limit: tightest, remaining, resetMs: 0, delayMs: 0 }
}

/** The answer after `ensureKey` has found no room. */
export function overloadedDecision(store: KeyStore, nowMs: number): Decision {
  const waitMs = store.eviction.timeToRoomMs(store, nowMs)
  return {
    type: 'refused',
    limit: 0,
    remaining: 0,
    resetMs: waitMs,
    retryAfterMs: waitMs,
    reason: 'overloaded',
  }
}

/**
 * A side that may admit nothing can admit again when the partition has ended, at an unknown time.
 */
export function partitionClosedDecision(): Decision {
  return {
    type: 'refused',
    limit: 0,
    remaining: 0,
    resetMs: PARTITION_CLOSED_RETRY_MS,
    retryAfterMs: PARTITION_CLOSED_RETRY_MS,
    reason: 'partition_closed',
  }
}
const PARTITION_CLOSED_RETRY_MS = 1_000
