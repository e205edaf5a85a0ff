import { positionOf, type Slicing } from './sliced-counter.ts'

/**
 * A running digest of sliced counters, with which two replicas find their differences without
 * reading a table. For each slice and bucket it contains the sum over all entries of
 *
 *     mix(key, actor, slice) · count        modulo 2^32
 *
 * The sum is linear, so it can be updated incrementally: when a count rises by n, n times the
 * entry's mix is added, in O(1). When a slice expires, its buckets are removed with it.
 */
export const DIGEST_BUCKETS = 256

/** One bit for each bucket. */
export const ALL_BUCKETS = new Uint8Array(DIGEST_BUCKETS / 8).fill(0xff)

/** The digest of slices without admissions. Shared; must not be modified. */
export const EMPTY_DIGEST = new Uint32Array(DIGEST_BUCKETS)

export class SliceDigest {
  /**
   * The last slice with counts that a node has written well ahead of time. No digest covers them, and they
   * have taken the positions of live slices. So equal digests prove nothing until that slice has come.
   */
  aheadUntilSlice = 0
  readonly #slicing: Slicing
  /** The slice that each position currently represents. */
  readonly #slices: Float64Array
  readonly #buckets: Uint32Array

  constructor(slicing: Slicing) {
    this.#slicing = slicing
    this.#slices = new Float64Array(slicing.slices).fill(-1)
    this.#buckets = new Uint32Array(slicing.slices * DIGEST_BUCKETS)
  }

  /** The count of (key hash, actor, slice) has changed by `change`. */
  add(hashHi: number, hashLo: number, actorTag: number, slice: number, change: number): void {
    const at = positionOf(this.#slicing, slice)
    const present = this.#slices[at] as number
    const hasExpired = present > slice
    if (hasExpired) return
    if (present < slice) this.#reset(at, slice)
    const bucket = at * DIGEST_BUCKETS + digestBucketOf(hashHi)
    const difference = Math.imul(mix(hashHi, hashLo, actorTag, slice), change)
    this.#buckets[bucket] = (this.#buckets[bucket] as number) + difference
  }

  /** The digest of slices `[from, to]`, per bucket. Must not be modified. */
  between(from: number, to: number): Uint32Array {
    let digest = EMPTY_DIGEST
    for (let at = 0; at < this.#slicing.slices; at++) {
      const slice = this.#slices[at] as number
      if (slice < from || slice > to) continue
      if (digest === EMPTY_DIGEST) digest = new Uint32Array(DIGEST_BUCKETS)
      const base = at * DIGEST_BUCKETS
      for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket++) {
        digest[bucket] = (digest[bucket] as number) + (this.#buckets[base + bucket] as number)
      }
    }
    return digest
  }

  /** Replaces the older slice at this position. */
  #reset(at: number, slice: number): void {
    this.#slices[at] = slice
    this.#buckets.fill(0, at * DIGEST_BUCKETS, (at + 1) * DIGEST_BUCKETS)
  }
}

/** The bucket in which a key is compared. */
export function digestBucketOf(hashHi: number): number {
  return hashHi & (DIGEST_BUCKETS - 1)
}

/**
 * Mixes all four words into 32 bits, like the finaliser of MurmurHash3. The result is odd, so its
 * product with a count other than 0 is never 0.
 */
export function mix(hashHi: number, hashLo: number, actorTag: number, slice: number): number {
  let hash = Math.imul(hashHi ^ actorTag, 0x9e3779b1) ^ hashLo
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b) ^ slice
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash | 1
}
