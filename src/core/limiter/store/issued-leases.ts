import type { Buckets, Limit } from '../algorithms/limit-algorithm.ts'
import { addExpiredLeases } from '../level/own-use.ts'

interface LeasePool {
  tokens: number
  readonly untilMs: number
}

/** The store of the leased keys. */
interface LeaseStore extends Buckets {
  readonly limits: readonly Limit[]
  /** The store with the limits of this key. */
  ofKey(key: number): LeaseStore
}

/** Maximum number of leased keys per rule. Above it, no further key is leased. */
export const LEASED_KEYS_MAX = 1_024
/** Leases that expire within the same period of this length are combined. */
const EXPIRY_GRANULARITY_MS = 10

/** The last millisecond in which leases that must have expired by `endMs` are valid. */
export function lastExpiryMs(endMs: number): number {
  return Math.floor(endMs / EXPIRY_GRANULARITY_MS) * EXPIRY_GRANULARITY_MS - 1
}

/**
 * Leases that a decider has issued to other nodes, by key, until they expire. The decider does not
 * know when a leased token is used: it may be at any time until then.
 */
export class IssuedLeases {
  readonly #pools = new Map<number, LeasePool[]>()
  /** False until the first lease. Most tables never issue one, so their levels need not ask. */
  isInUse = false

  get keyCount(): number {
    return this.#pools.size
  }

  /** Tokens of a key in leases that have not expired, whether they are used or not. */
  tokens(key: number): number {
    let tokens = 0
    for (const pool of this.#pools.get(key) ?? NO_POOLS) tokens += pool.tokens
    return tokens
  }

  /** Whether there is room for a lease of this key. */
  hasRoom(key: number): boolean {
    return this.#pools.size < LEASED_KEYS_MAX || this.#pools.has(key)
  }

  /** `lastMs` is the last millisecond in which the tokens may be used. */
  add(key: number, tokens: number, lastMs: number): void {
    const untilMs = (Math.floor(lastMs / EXPIRY_GRANULARITY_MS) + 1) * EXPIRY_GRANULARITY_MS
    this.isInUse = true
    const pools = this.#pools.get(key)
    if (pools === undefined) this.#pools.set(key, [{ tokens, untilMs }])
    else {
      const existing = pools.find((pool) => pool.untilMs === untilMs)
      if (existing === undefined) pools.push({ tokens, untilMs })
      else existing.tokens += tokens
      pools.sort((a, b) => a.untilMs - b.untilMs)
    }
  }

  /**
   * With a bucket that drains, leased tokens are in use in addition to the bucket's level, and do
   * not drain (see `leasing.ts`). With windows, the bucket already contains them.
   */
  leasedUnits(store: LeaseStore, key: number, index: number, nowMs: number): number {
    if (this.#pools.size === 0) return 0
    this.expire(store, key, nowMs)
    const { drainPerMs, tokenUnits } = store.limits[index] as Limit
    return drainPerMs > 0 ? this.tokens(key) * tokenUnits : 0
  }

  /**
   * The level that the bucket must have so that `level` units are in use. Leased tokens always stay
   * in use, whatever is given back.
   */
  levelWithoutLeases(
    store: LeaseStore,
    key: number,
    index: number,
    level: number,
    nowMs: number,
  ): number {
    if (this.#pools.size === 0) return level
    this.expire(store, key, nowMs)
    const { drainPerMs, tokenUnits } = store.limits[index] as Limit
    const leased = this.tokens(key) * tokenUnits
    return drainPerMs > 0 ? Math.max(0, level - leased) : Math.max(leased, level)
  }

  /** Moves expired leases into the bucket, from their expiry on. */
  expire(store: LeaseStore, key: number, nowMs: number): void {
    for (const { tokens, untilMs } of this.#takeExpired(key, nowMs)) {
      addExpiredLeases(store, key, tokens, untilMs)
    }
  }

  /**
   * Upper bound of the milliseconds until this many of the units in use are free. The units in the
   * bucket drain first. If the bucket is empty before the last lease expires, the leased units
   * start to drain only then.
   */
  timeToFreeMs(
    store: LeaseStore,
    key: number,
    index: number,
    units: number,
    nowMs: number,
  ): number {
    const limit = store.limits[index] as Limit
    const inBucket = limit.algorithm.level(limit, store, key, index, nowMs)
    const last = this.#pools.get(key)?.at(-1)
    if (units <= inBucket || last === undefined) {
      return limit.algorithm.timeToFreeMs(limit, store, key, index, units, nowMs)
    }
    const restMs = last.untilMs - nowMs
    const freed = Math.min(inBucket, limit.drainPerMs * restMs)
    return restMs + Math.ceil((units - freed) / limit.drainPerMs)
  }

  /** Removes and returns the expired leases of the key, oldest first. */
  #takeExpired(key: number, nowMs: number): readonly Readonly<LeasePool>[] {
    const pools = this.#pools.get(key)
    if (pools === undefined || (pools[0] as LeasePool).untilMs > nowMs) return NO_POOLS
    const expired = pools.filter(({ untilMs }) => untilMs <= nowMs)
    const left = pools.slice(expired.length)
    if (left.length === 0) this.#pools.delete(key)
    else this.#pools.set(key, left)
    return expired
  }

  /** Expires all leases that are due. There are at most `LEASED_KEYS_MAX` keys. */
  expireAll(store: LeaseStore, nowMs: number): void {
    for (const key of this.#pools.keys()) this.expire(store.ofKey(key), key, nowMs)
  }

  /** Ends all leases of the key now, because no lease was issued for its new limits. */
  expireNow(store: LeaseStore, key: number, nowMs: number): void {
    this.expire(store, key, nowMs)
    const tokens = this.tokens(key)
    this.#pools.delete(key)
    if (tokens > 0) addExpiredLeases(store, key, tokens, nowMs)
  }

  removeKey(key: number): void {
    this.#pools.delete(key)
  }
}

const NO_POOLS: readonly LeasePool[] = []
