import type { Counts } from '../../crdt/counts.ts'
import { type RepairMessage, UNSOLICITED_ROUND } from '../message.ts'

// A push sends counts of any actors to a peer that is known to lack them, without comparing digests first.

export function pushedCounts(counts: Counts): RepairMessage {
  return { type: 'repair', round: UNSOLICITED_ROUND, counts, requestedBuckets: [], isLast: false }
}
