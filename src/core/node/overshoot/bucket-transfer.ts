import type { BucketHistory } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { uncountedMsOf } from '../../limiter/level/transfer.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import type { IdleTimes, KeyHistory } from '../../limiter/overshoot/idle-times.ts'

/** Of the keys without a debt. For further ones, a late report counts from a later time. */
const KEYS_MAX = 2_048
/** Most keys have far too few checks for their late reports to fill a bucket. Only so many of them are sent. */
const QUIET_KEYS_MAX = 16
/** A key is quiet if `KeyHistory.tokens` is below this share of its burst. */
const QUIET_BURST_SHARE = 1 / 16

/**
 * Takes the histories of the keys for which `nextOwner` names a peer. Debts come first, then the keys with
 * the most use.
 *
 * Reports for a key still arrive long after it has got another owner. Without its pauses, the new owner
 * would count them all as fresh tokens. And the counts do not show a debt of many bursts.
 */
export function takeHistories(
  limiter: Limiter,
  idleTimes: IdleTimes,
  nextOwner: (hashHi: number) => NodeId | undefined,
  nowMs: number,
): { readonly to: NodeId; readonly history: BucketHistory }[] {
  const moved = idleTimes.take((hashHi) => nextOwner(hashHi) !== undefined)
  const owing = moved.filter(({ times }) => times.some((time) => time?.owesAt(nowMs)))
  const busiest = moved
    .sort((a, b) => b.tokens - a.tokens)
    .filter((history, rank) => rank < QUIET_KEYS_MAX || !isQuiet(history))
    .slice(0, KEYS_MAX)
  return [...new Set([...owing, ...busiest])].flatMap(({ rule, key, times }) => {
    const store = limiter.rule(rule)?.presentStore(key)
    const row = store?.table.find(key.hi, key.lo) as number
    return times.flatMap((time, index) => {
      const limit = limiter.rule(rule)?.store.limits[index]
      if (!time || !limit?.drainPerMs || !time.isFor(limit)) return []
      if (store === undefined) time.recordUnused(nowMs)
      else time.record(store, row, index, nowMs)
      const history: BucketHistory = {
        rule,
        hashHi: key.hi,
        hashLo: key.lo,
        index,
        atMs: nowMs,
        uncountedMs: store === undefined ? 0 : uncountedMsOf({ store, row, index }, nowMs),
        pauses: time.export(nowMs),
      }
      return { to: nextOwner(key.hi) as NodeId, history }
    })
  })
}

function isQuiet({ times, tokens }: KeyHistory): boolean {
  return times.every((time) => time === undefined || tokens < QUIET_BURST_SHARE * time.burst)
}
