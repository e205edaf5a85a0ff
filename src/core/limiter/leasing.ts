import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { isHistory } from './algorithms/history.ts'
import type { KeyHash } from './key-hash.ts'
import { charge } from './level/own-use.ts'
import type { Limit } from './limit.ts'
import type { LimitPolicy } from './policy.ts'
import { SELF } from './store/actor-table.ts'
import { lastExpiryMs } from './store/issued-leases.ts'
import type { KeyStore } from './store/key-store.ts'
import { ACTING, NO_ROW, PARTITION_MULTIPLIED } from './store/key-table.ts'

/**
 * A lease lets another node admit tokens of a key without asking. The deciding node counts them as
 * admitted immediately, so replicas only need its counts. The other node uses the tokens later, at
 * a time that the deciding node does not learn.
 *
 * - With a bucket that drains, tokens that are used later stay in use for longer. Leased tokens
 *   therefore do not drain until the lease has expired, and then all start to drain at the same
 *   time. The deciding node's level is then never below the level by the actual times of use. A
 *   bucket that is never empty loses nothing by this.
 * - With windows, a lease expires before its slice ends. Its tokens then leave the counts as if
 *   they had been used immediately.
 *
 * Leases therefore never cause an overshoot. Leased tokens that are not used are lost, so the key
 * is limited more strictly.
 *
 * Three kinds of limits have no leases: those whose answer depends on the order of admissions
 * (`leaky-bucket`), those whose tokens are given back one by one (`concurrency`), and windows that
 * open with their first use (`fixed-window` from the first hit).
 */
export function isLeasable({ algorithm, isShaping, policy }: Limit): boolean {
  return !isShaping && !algorithm.opensOnFirstHit && policy.algorithm?.type !== 'concurrency'
}

/** A smaller burst leaves too few whole tokens for several regions. */
export const ALLOTMENT_BURST_MIN = 10

/**
 * Whether a limit can be divided into allotments. An allotment either refills at a rate or ends
 * with its window, so a sliding window, whose tokens return one by one, cannot.
 */
export function isDivisible({ burst, algorithm }: LimitPolicy): boolean {
  const { type } = algorithm ?? { type: 'token-bucket' }
  const isAligned = algorithm?.type === 'fixed-window' && algorithm.opens === 'aligned'
  return (
    burst >= ALLOTMENT_BURST_MIN &&
    (isAligned || type === 'token-bucket' || type === 'calendar-window')
  )
}

/** All automatic leases of a key have at most this share of its burst ... */
const AUTOMATIC_BURST_SHARE = 0.1
/** ... and are only issued while this share is free. */
const AUTOMATIC_ROOM_SHARE = 0.5

/** They also have at most what refills in this time, so that unused tokens are soon back. */
const AUTOMATIC_REFILL_MS = 100
/**
 * A limit with room for fewer leased tokens gets no automatic leases: two nodes could not both have
 * a useful one.
 */
export const AUTOMATIC_TOKENS_MIN = 20

/** The tokens in all automatic leases of a key. 0 for windows, where unused ones would be lost. */
export function automaticTokensMax({ drainPerMs, tokenUnits, policy }: Limit): number {
  const refilled = (drainPerMs * AUTOMATIC_REFILL_MS) / tokenUnits
  return Math.floor(Math.min(AUTOMATIC_BURST_SHARE * policy.burst, refilled))
}

export interface LeaseRequest {
  /** The requesting node's demand within `forMs`. */
  readonly tokens: number
  /** Maximum validity of the lease. */
  readonly forMs: number
  /** A smaller lease is not worthwhile. */
  readonly tokensMin: number
  /** Number of nodes that may request leases of the same key. */
  readonly members: number
  /** True if the rule does not set `leases`. Such automatic leases are smaller. */
  readonly isAutomatic?: boolean
}

/**
 * Issues a lease of a key that this node decides by its full limits and has just admitted tokens
 * of. Each member may get an equal part of half the remaining room:
 *
 *     tokens ≤ room / (2·members)        leased, including this lease ≤ (room + leased before) / 2 ≤ B/2
 */
export function issueLease(
  store: KeyStore,
  { hi, lo }: KeyHash,
  request: LeaseRequest,
  nowMs: number,
): { readonly tokens: number; readonly forMs: number } | undefined {
  const key = store.table.find(hi, lo)
  if (key === NO_ROW || store.table.findActorRow(key, SELF) === NO_ROW) return undefined
  const hasFullLimit =
    store.table.hasFlag(key, ACTING) && !store.table.hasFlag(key, PARTITION_MULTIPLIED)
  if (!hasFullLimit || !store.issuedLeases.hasRoom(key)) return undefined
  const forMs = store.limits.reduce((least, limit) => {
    return Math.min(least, leaseDurationMs(limit, request.forMs, nowMs))
  }, request.forMs)
  const share = Math.ceil((request.tokens * forMs) / request.forMs)
  const tokens = Math.min(share, leasableTokens(store, key, request, nowMs))
  if (forMs <= 0 || tokens < request.tokensMin) return undefined
  const levels = store.levels(key, nowMs)
  store.recordAdmission(key, tokens, nowMs)
  store.issuedLeases.add(key, tokens, nowMs + forMs)
  for (const [index, { drainPerMs, tokenUnits }] of store.limits.entries()) {
    if (drainPerMs > 0) continue
    charge(store, key, index, levels[index] as number, tokens * tokenUnits, nowMs)
  }
  return { tokens, forMs }
}

/**
 * With windows, the lease must expire before the current slice ends, so that its tokens are used in
 * this slice.
 */
export function leaseDurationMs(limit: Limit, forMs: number, nowMs: number): number {
  if (limit.drainPerMs > 0) return forMs
  const { calendar, sliceMs } = limit
  const endMs =
    calendar === undefined ? (sliceAt(limit, nowMs) + 1) * sliceMs : calendar.at(nowMs).endMs
  return lastExpiryMs(endMs) - nowMs
}

function leasableTokens(
  store: KeyStore,
  key: number,
  request: LeaseRequest,
  nowMs: number,
): number {
  const levels = store.levels(key, nowMs)
  const leased = store.issuedLeases.tokens(key)
  return store.limits.reduce((least, limit, index) => {
    const room = (limit.capacityUnits - (levels[index] as number)) / limit.tokenUnits
    const most = Math.floor(Math.min(least, room / (2 * request.members), (room - leased) / 2))
    if (request.isAutomatic !== true || isHistory(limit)) return most
    const hasRoom = room >= AUTOMATIC_ROOM_SHARE * limit.policy.burst
    return Math.min(most, hasRoom ? automaticTokensMax(limit) - leased : 0)
  }, Number.POSITIVE_INFINITY)
}
