import type { MergeResult } from '../crdt/counts.ts'
import type { NodeId } from '../crdt/node-id.ts'
import type { EntryWrite } from './entries/entry.ts'
import type { Evidence } from './membership/evidence/evidence.ts'
import type { MemberState, Objection, TraceContext, Verdict } from './message.ts'

/**
 * Every cluster event that matters for metrics, logs or checks. The core emits one stream of
 * events; metrics, logs and the simulator's checkers are derived from it.
 */
export type ClusterEvent =
  | {
      readonly type: 'member'
      readonly id: NodeId
      readonly name: string
      readonly state: MemberState
      /** The member was dead already when this node learned of it. */
      readonly isHearsay?: true
    }
  /**
   * There were other nodes to join, but none could be linked. This node continues alone, with the
   * full limits.
   */
  | { readonly type: 'joined_alone' }
  /**
   * This node decides although this many members have not sent it their admissions. 0 for a joining
   * node without a link.
   */
  | { readonly type: 'hand_over_missed'; readonly members: number }
  /** A peer that has left has ended before this node had all its counts. */
  | { readonly type: 'hand_over_aborted'; readonly peer: NodeId }
  /** This node had no room for some counts of a peer that has left. */
  | { readonly type: 'hand_over_dropped'; readonly peer: NodeId }
  /** There is new evidence that a dead member has ended. If it is doubted, the member keeps its share. */
  | {
      readonly type: 'member_ended' | 'evidence_doubted'
      readonly id: NodeId
      readonly name: string
      readonly evidence: Evidence
    }
  | { readonly type: 'member_forgotten'; readonly id: NodeId }
  | { readonly type: 'ring_changed'; readonly view: number; readonly members: number }
  | { readonly type: 'link'; readonly peer: NodeId; readonly up: boolean }
  /**
   * A linked peer places keys on other nodes than this one does, or its release is too old. It is not
   * accepted as a member.
   */
  | {
      readonly type: 'peer_incompatible'
      readonly peer: NodeId
      readonly release: string | undefined
    }
  /** This node does not take a linked peer as a member (`own`), or the reverse (`theirs`). */
  | {
      readonly type: 'peer_refused'
      readonly peer: NodeId
      readonly name: string
      readonly own: Objection | undefined
      readonly theirs: Objection | undefined
    }
  /** The cluster has refused this node for a while, or no longer does. See `Refusals`. */
  | {
      readonly type: 'node_refused'
      readonly isRefused: boolean
      readonly addresses: readonly string[]
    }
  | { readonly type: 'rumour_refuted'; readonly refutation: number }
  | { readonly type: 'identity_conflict'; readonly incarnation: number }
  | { readonly type: 'counts_merged'; readonly from: NodeId; readonly result: MergeResult }
  | {
      readonly type: 'forward_result'
      readonly peer: NodeId
      readonly result: ForwardResult
      readonly durationMs: number
      /** The span of `trace_forwarded`. Undefined if the check is not traced. */
      readonly trace?: TraceContext | undefined
    }
  /** A traced check is sent to a peer. `trace` is the span of this attempt. */
  | {
      readonly type: 'trace_forwarded'
      readonly peer: NodeId
      readonly rule: string
      readonly trace: TraceContext
      readonly parent: TraceContext
    }
  /** This node answers a traced check of a peer. `trace` is the span of the peer's attempt. */
  | {
      readonly type: 'trace_decided'
      readonly peer: NodeId
      readonly rule: string
      readonly trace: TraceContext
      readonly verdict: Verdict
      readonly decidedByNode: NodeId
      readonly owner: NodeId | undefined
    }
  /**
   * Forwarded checks arrived so late that their senders no longer wait for them. They were not
   * decided.
   */
  | { readonly type: 'forward_stale'; readonly peer: NodeId; readonly checks: number }
  | { readonly type: 'breaker'; readonly peer: NodeId; readonly open: boolean }
  | { readonly type: 'fallback'; readonly reason: FallbackReason }
  | { readonly type: 'counts_repaired'; readonly peer: NodeId; readonly counts: number }
  /**
   * This node has received new writes of entries. `applied`: the current ones of their entries.
   * `replaced`: later ones are known already.
   */
  | {
      readonly type: 'entries_merged'
      readonly applied: readonly EntryWrite[]
      readonly replaced: readonly EntryWrite[]
    }
  /** A peer has acknowledged writes of this node. */
  | { readonly type: 'entries_acknowledged'; readonly peer: NodeId }
  /** This node has become active without all entries of its peers. */
  | { readonly type: 'entries_incomplete'; readonly waitedMs: number }

/** `late`: the answer arrived after the sender had stopped waiting for it. */
export type ForwardResult = 'answered' | 'timeout' | 'unlinked' | 'late'

/** Why a node decided a check of a key that it does not own. */
export type FallbackReason =
  'owner_unreachable' | 'hop_limit' | 'unknown_rule' | 'backlog' | 'not_in_ring' | 'deadline'
