import type { Counts } from '../../crdt/counts.ts'
import { type MemberState, type RepairMessage, UNSOLICITED_ROUND } from '../message.ts'

/** A push sends counts of any actors to a peer that is known to lack them, without comparing digests first. */
export function pushedCounts(counts: Counts): RepairMessage {
  return { type: 'repair', round: UNSOLICITED_ROUND, counts, requestedBuckets: [], isLast: false }
}

/**
 * A `repair` does not name its purpose, so the receiver can only tell these kinds apart:
 *
 * - `answer`: the counts that differ from a digest of the receiver.
 * - `copies`: any other counts of a node that stays. These are requested buckets, drain copies, displaced keys,
 *   corrections after a restore and carried usage. Without counts, it is a sign of progress for a joiner.
 * - `hand-over`: counts from a node that has left, unless they answer a digest. If the receiver has also left,
 *   it may ignore them, because the sender gives the same counts to nodes that stay.
 * - `maybe-fetched`: it looks like `hand-over`, but may answer a `key-request` for which a check waits.
 */
export function kindOfRepair(
  { round }: RepairMessage,
  sender: MemberState | undefined,
  isFetching: boolean,
): 'answer' | 'copies' | 'hand-over' | 'maybe-fetched' {
  if (round !== UNSOLICITED_ROUND) return 'answer'
  if (sender !== 'left') return 'copies'
  return isFetching ? 'maybe-fetched' : 'hand-over'
}
