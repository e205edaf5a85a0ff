import type { LimitRole } from '../../../../crdt/counts.ts'
import type { DebtRings, Meter } from '../../../../crdt/fold.ts'
import type { SlicedCounters, SlicedTokens, Slicing } from '../../../../crdt/sliced-counter.ts'
import type { LimitPolicy } from '../policy.ts'

/** A limit ready for evaluation: its numbers and its algorithm. */
export interface Limit extends Meter, Slicing {
  readonly policy: LimitPolicy
  readonly algorithm: LimitAlgorithm
  /** Whether an admission says how long to wait. */
  readonly isShaping: boolean
  /** The largest debt that is remembered, in units. */
  readonly debtUnitsMax: number
  /** Maximum number of tokens that a correct decider may admit in one slice. */
  readonly sliceCountMax: number
  /** Only if this node knows the counts but not the limit: the role that came with the counts. */
  readonly receivedRole?: LimitRole | 'none' | undefined
}

/** The rows of a key: admissions (`debits`) and tokens given back (`credits`). */
export interface KeyRows {
  readonly debits: readonly number[]
  readonly credits: readonly number[]
  /** Those of both that count tokens beyond the burst, if there are any. */
  readonly debts?: DebtRings | undefined
}

/**
 * What the deciding node stores for each limit of a key: two numbers, whose meaning depends on the
 * algorithm.
 */
export interface Buckets {
  /** One for each limit. */
  readonly counters: readonly SlicedCounters[]
  /** The rows of all actors of a key. Valid until the next call. */
  rows(key: number): KeyRows
  bucketLevel(key: number, limit: number): number
  bucketTimeMs(key: number, limit: number): number
  setBucket(key: number, limit: number, level: number, atMs: number): void
  readonly issuedLeases: { tokens(key: number): number }
  /** Undefined unless this node decides the key by a share of its limits. */
  partitionShare(key: number): object | undefined
  /** Units in use by the replicated counts alone. */
  replicatedLevel(key: number, limit: number, nowMs: number): number
  /** Tokens that all actors together admitted in a slice, minus those given back. */
  netCount(key: number, limit: number, slice: number): number
  /** Those of the tokens in all live slices that were taken beyond the burst. */
  owedCount(key: number, limit: number, nowMs: number): number
}

/**
 * How an algorithm evaluates one limit of one key. Levels are units in use. A check is admitted if
 * its units fit into the capacity in addition to the level.
 */
export interface LimitAlgorithm {
  /** Whether the level is computed from the counts, and therefore rises with them automatically. */
  readonly derivesLevelFromCounts: boolean
  /**
   * Whether the bucket's time is when its window opened. The next owner must then receive the age
   * of the window.
   */
  readonly opensOnFirstHit: boolean
  /** Whether the second number of the bucket is a time. */
  readonly hasBucketTime: boolean
  /**
   * Units in use by the replicated counts alone, which a replica must assume. Never less than the
   * true level of these counts. `bucketMs`: the time in the key's bucket.
   */
  fold(
    limit: Limit,
    counters: SlicedCounters,
    rows: KeyRows,
    nowMs: number,
    elsewhere?: SlicedTokens,
    bucketMs?: number,
  ): number
  /** The oldest slice whose admissions may still be in use. */
  oldestActiveSlice(
    limit: Limit,
    buckets: Buckets,
    key: number,
    index: number,
    nowMs: number,
  ): number
  /** An upper bound of the time of the bucket's last use. 0 if it is unknown. */
  lastUseMs(limit: Limit, buckets: Buckets, key: number, index: number): number
  /** Units in use by the decider's bucket. */
  level(limit: Limit, buckets: Buckets, key: number, index: number, nowMs: number): number
  /** Sets the units in use in the bucket. The counts already contain the admissions. */
  setLevel(
    limit: Limit,
    buckets: Buckets,
    key: number,
    index: number,
    level: number,
    nowMs: number,
  ): void
  /**
   * Initialises the bucket of a new decider from the counts. Until then its time is that of the last
   * use, or 0 if that is unknown.
   */
  initialiseBucket(limit: Limit, buckets: Buckets, key: number, index: number, nowMs: number): void
  /** Milliseconds until this many of the units in use are free, if nothing more is taken. */
  timeToFreeMs(
    limit: Limit,
    buckets: Buckets,
    key: number,
    index: number,
    units: number,
    nowMs: number,
  ): number
}
