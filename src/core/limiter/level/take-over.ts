import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ESTIMATED, NO_ROW } from '../store/key-table.ts'
import { estimateNewBuckets } from './estimate.ts'
import { applyShare, endShare } from './share.ts'

/**
 * The files in this folder are the only ones that set a level, one for each kind of event.
 *
 * Invariant: for a key with the ACTING flag, a level is never below the true level of the stored counts, unless
 * `estimate.ts` takes the lowest one. Without that flag, a bucket has level 0 and the time of the last use.
 */

/**
 * Like `ensureKey`, for a key that this node is about to decide. A new key has no counts to start from, so its
 * buckets are empty.
 */
export function ensureKeyToDecide(store: KeyStore, { hi, lo }: KeyHash, nowMs: number): number {
  const known = store.table.find(hi, lo)
  if (known !== NO_ROW) return known
  const row = store.addKey(hi, lo, SELF, nowMs)
  if (row === NO_ROW) return NO_ROW
  for (let index = 0; index < store.limits.length; index++) {
    if ((store.limits[index] as Limit).algorithm.hasBucketTime)
      store.setBucket(row, index, 0, nowMs)
  }
  store.table.setFlag(row, ACTING)
  return row
}

/** From now on this node decides the key. A partition share stays, even if the limits have changed. */
export function decideFromNowOn(store: KeyStore, row: number, nowMs: number): void {
  if (store.table.hasFlag(row, ACTING)) return
  const share = store.partitionShare(row)
  const lastMs = store.bucketTimeMs(row, 0) || nowMs
  startBuckets(store, row, nowMs)
  if (share !== undefined && share.weight !== 1) applyShare({ store, row }, share, lastMs, nowMs)
}

/** Each bucket starts with the level of the counts. */
export function startBuckets(store: KeyStore, row: number, nowMs: number): void {
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    limit.algorithm.initialiseBucket(limit, store, row, index, nowMs)
  }
  store.table.setFlag(row, ACTING)
  estimateNewBuckets(store, row, nowMs)
}

/**
 * This node does not decide the key any more, and may no longer receive the counts of other nodes
 * for it. If it has to decide the key again, it must start from the counts: the bucket would lack
 * the admissions that have expired by then. `lastUseMs`: none of the counted tokens was used later.
 */
export function stopDeciding(store: KeyStore, row: number, nowMs: number, lastUseMs = nowMs): void {
  if (!store.table.hasFlag(row, ACTING)) return
  endShare(store, row, nowMs)
  store.table.clearFlag(row, ACTING | ESTIMATED)
  // The counts contain the leased tokens.
  store.forgetDecisions(row)
  noteLastUse(store, row, lastUseMs)
  store.clearElsewhere(row)
}

/** Like `stopDeciding`, because another node decides the key. */
export function leaveToPeer(store: KeyStore, row: number, nowMs: number): void {
  stopDeciding(store, row, nowMs)
  store.table.setFlag(row, ESTIMATED)
}

/** For a key that this node does not decide: no counted token was used after `lastUseMs`. */
export function noteLastUse(store: KeyStore, row: number, lastUseMs: number): void {
  for (let index = 0; index < store.limits.length; index++)
    store.setBucket(row, index, 0, lastUseMs)
}
