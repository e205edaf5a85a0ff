import type { CountsBlock } from '../../../../crdt/counts.ts'
import type { SliceDigest } from '../../../../crdt/slice-digest.ts'
import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'

/** A bucket takes counts that are this far ahead. They raise its level once, when its decider changes. */
const BUCKET_AHEAD_MS = 300_000
/** No limit takes counts that are further ahead. A clock that shows local time instead of UTC is below that. */
export const COUNTS_AHEAD_MS_MAX = 86_400_000

/**
 * The last slice whose counts a node takes. Counts of a node whose time is ahead count as if they were of now,
 * until their time has come. So a window takes them only for as long as it keeps counts at all: otherwise
 * a wrong clock could block a key for many windows.
 */
export function latestSlice(limit: Limit, nowMs: number): number {
  const keptMs = Math.min(limit.slices * limit.sliceMs, COUNTS_AHEAD_MS_MAX)
  return sliceAt(limit, nowMs + Math.max(keptMs, limit.drainPerMs && BUCKET_AHEAD_MS))
}

/**
 * A block with only the entry that starts at `at`, and without the counts of each limit that end too far ahead.
 * A quota keeps its counts then, even if a limit per second of the same rule does not. Undefined if no
 * limit has such counts. The digests learn of counts that stay, and are more than `skewMs` ahead.
 */
export function withoutFutureCounts(
  { limits, digests }: KeyStore,
  block: CountsBlock,
  at: number,
  nowMs: number,
  skewMs: number,
): CountsBlock | undefined {
  const { entries, base } = block
  let kept: number[] | undefined
  for (let index = 0, cursor = at + 3; index < limits.length; index++) {
    const count = entries[cursor + 1] as number
    const last = (base[index] as number) + (entries[cursor] as number) + count - 1
    const limit = limits[index] as Limit
    const isAhead = count > 0 && last > sliceAt(limit, nowMs + skewMs)
    if (isAhead && last > latestSlice(limit, nowMs)) {
      kept ??= entries.slice(at, cursor)
      kept.push(0, 0)
    } else {
      kept?.push(...entries.slice(cursor, cursor + 2 + count))
      const digest = digests[index] as SliceDigest
      if (isAhead) digest.aheadUntilSlice = Math.max(digest.aheadUntilSlice, last)
    }
    cursor += 2 + count
  }
  return kept && { ...block, entries: kept }
}
