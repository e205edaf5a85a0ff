import type { Counts } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { type RepairMessage, UNSOLICITED_ROUND } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import type { WorkBudget } from '../work-budget.ts'

// A push sends counts of any actors to a peer that is known to lack them, without comparing digests first.

/** What a component needs to push the counts of many keys to their replicas. */
export interface PushDependencies {
  readonly membership: Membership
  readonly replicaSets: ReplicaSets
  readonly state: ReplicatedState
  readonly outbox: Outbox
  readonly budget: WorkBudget
  /** Whether earlier messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
}

export function pushedCounts(counts: Counts): RepairMessage {
  return { type: 'repair', round: UNSOLICITED_ROUND, counts, requestedBuckets: [], isLast: false }
}

/**
 * Pushes the counts of the next keys to their recipients, the slowest limits first. Returns where to
 * continue, or undefined after the last key. While the work pauses, it returns the same cursor.
 */
export function pushNextBatch(
  { state, outbox, budget }: PushDependencies,
  recipientsOf: (hashHi: number) => readonly NodeId[],
  cursor: ScanCursor,
  nowMs: number,
): ScanCursor | undefined {
  const rows = budget.take('push', nowMs)
  if (rows === 0) return cursor
  const batch = state.nextCountsByRecipient(recipientsOf, cursor, rows, nowMs)
  for (const [peer, messages] of batch.counts)
    for (const counts of messages) outbox.send(peer, pushedCounts(counts))
  return batch.next
}
