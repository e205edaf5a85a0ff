import type { Actor } from './node-id.ts'

/**
 * Sliced counts as replicas exchange them. Deltas, repairs and piggybacked counts all have this
 * format.
 */

/**
 * Counts of one rule's keys as flat numbers, which are compact and fast to encode:
 *
 *     entry = hash high, hash low, actor index, then for each of the rule's limits: offset, n, count × n
 *
 * The counts belong to the slices from `base[limit] + offset` on. They are absolute, so merging
 * takes the maximum.
 */
export interface CountsBlock {
  readonly rule: string
  /** Length in ms of each limit's slices. A receiver with other slices ignores the whole block. */
  readonly sliceMs: readonly number[]
  readonly base: readonly number[]
  readonly entries: readonly number[]
  /**
   * One for each limit, if their slices do not tell the limits apart. Without roles, the receiver
   * assumes the order of its own limits.
   */
  readonly roles?: readonly LimitRole[]
}

/** `rolling`: a window that may begin at any time. The order is on the wire. */
export const LIMIT_KINDS = ['bucket', 'aligned', 'rolling', 'calendar', 'permits'] as const
export type LimitKind = (typeof LIMIT_KINDS)[number]

/** Identifies a limit among those with equal slices, whatever its position in the list is. */
export interface LimitRole {
  readonly kind: LimitKind
  /** 0 for the smallest burst among the limits with these slices and this kind, 1 for the next. */
  readonly rank: number
}

export interface Counts {
  readonly actors: readonly Actor[]
  readonly blocks: readonly CountsBlock[]
}

/** Maximum number of limits in a block. */
export const BLOCK_LIMITS_MAX = 8

export const NO_COUNTS: Counts = { actors: [], blocks: [] }

/** Maximum length of `KeyRef.rule` in bytes. */
export const KEY_RULE_BYTES_MAX = 256

/** A key as it is sent: the rule's name and the key's 64-bit hash. */
export interface KeyRef {
  /**
   * The name of the rule. If the key has other limits than its rule, the name also contains these
   * limits: see `src/core/limiter/tables/limits-name.ts`.
   */
  readonly rule: string
  readonly hashHi: number
  readonly hashLo: number
}

/** The results of merging the entries of one message. */
export interface MergeResult {
  /** Counts that were new. */
  readonly raised: number
  /** Counts of slices that have expired at this node. Ignored. */
  readonly expired: number
  /** Counts too far in the future, because the author's clock is wrong. Rejected. */
  readonly future: number
  /** Entries of unknown rules or other slicings, or for which there was no memory. Ignored. */
  readonly foreign: number
  /** The `foreign` entries for which there was no memory, or that have evicted a key with usage. Absent if there were none. */
  readonly dropped?: number
  /**
   * Entries that no correct node writes: counts of another node's actor, or more than the limit can
   * admit. Rejected.
   */
  readonly violations: number
}

/** The digest of one limit's slices `[from, to]`: one word per bucket of keys. */
export interface DigestBlock {
  readonly rule: string
  readonly limit: number
  readonly sliceMs: number
  readonly from: number
  readonly to: number
  readonly buckets: Uint32Array
}

/** Buckets of one rule that a node requests: one bit per bucket. */
export interface RequestedBuckets {
  readonly rule: string
  readonly bits: Uint8Array
}

/** Maximum length of the name of a counter or key table. */
export const RULE_NAME_BYTES_MAX = 64
