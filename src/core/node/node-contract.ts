import type { MemberRecord, NodeDescription } from '../../../cluster/message.ts'
import { type Effects, NO_EFFECTS } from '../../../cluster/outbox.ts'
import type { CopiesWanted } from '../../../cluster/ring/replica-sets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../limiter/check.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { Calendar, Rule } from '../limiter/policy.ts'

export interface CoreNodeOptions {
  readonly self: MemberRecord
  readonly rules: readonly Rule[]
  /** Secret of the hash that places keys on the ring. Must be equal on all nodes of a cluster. */
  readonly hashKey: KeyHash
  /** Maximum number of table rows per rule. */
  readonly keysMax: number
  readonly gossipIntervalMs: number
  /** Upper limit of the adaptive forward timeout. */
  readonly forwardTimeoutMs: number
  /** Whether there are other nodes to join. If not, the node is active from the start. */
  readonly joinsCluster: boolean
  /** Whether the name of a seed was not resolved yet. Default: never. */
  readonly isLookupPending?: () => boolean
  /** Only these peers may be members. Default: every peer may. */
  readonly allowedPeers?: ReadonlySet<NodeId> | undefined
  /** How long a dead or left member is remembered; see `ReplicaOptions`. */
  readonly forgetAfterMs?: number
  /** How long a joining node waits for entries; see `ReplicaOptions`. */
  readonly entriesWaitMs?: number | undefined
  /** What this node tells its peers about itself. Default: nothing. */
  readonly description?: NodeDescription
  /** Whether messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: (peer: NodeId) => boolean
  /** Creates the calendar with this name; see `RuleStateOptions`. */
  readonly createCalendar?: (name: string) => Calendar | undefined
  /** The names of its calendars. */
  readonly calendarNames?: Iterable<string>
  /** Number of replicas of each key. Default `auto`. */
  readonly copies?: CopiesWanted | undefined
}

/** The check was forwarded. A later `drain` returns its answer with this id. */
export interface PendingAnswer {
  readonly type: 'pending'
  readonly id: number
}

export interface NodeEffects extends Effects {
  readonly answers: readonly { readonly id: number; readonly answer: Answer }[]
}

export const NO_NODE_EFFECTS: NodeEffects = { ...NO_EFFECTS, answers: [] }
