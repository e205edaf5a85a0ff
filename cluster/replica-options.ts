import type { NodeId } from '../crdt/node-id.ts'
import type { CopiesWanted } from './membership/cluster-mode.ts'
import type { EvidenceOptions } from './membership/evidence/evidence-rules.ts'
import type { RefusalsOptions } from './membership/refusals.ts'
import type { SeedContactOptions } from './membership/seed-contact.ts'
import type { Message, NodeDescription, RefusedKey } from './message.ts'
import type { OvershootSyncMessage } from './overshoot/overshoot-message.ts'
import type { PeerObserver } from './peer-observer.ts'
import type { Random } from './random.ts'
import type { AllotmentHandler } from './regions/allotment-messages.ts'
import type { ReplicatedState } from './replicated-state.ts'
import type { RequestRouterDependencies } from './routing/request-router.ts'

/** Exchanges the reports and lists of rules with `overshoot`. */
export interface OvershootHandler extends PeerObserver {
  receive(from: NodeId, message: OvershootSyncMessage, nowMs: number): void
  /** It is called after the message is handled. */
  onOtherMessage(from: NodeId, message: Message, nowMs: number): void
}

/** For `on_partition: fair`: the keys at their limit, which gossip carries along. */
export interface RefusedKeysHandler {
  receive(keys: readonly RefusedKey[], nowMs: number): void
  /** The keys that this node has refused since the last call. */
  take(nowMs: number): readonly RefusedKey[] | undefined
}

export interface ReplicaDependencies {
  readonly state: ReplicatedState
  /** Decides a check immediately and records its admission. */
  readonly decide: RequestRouterDependencies['decide']
  readonly allotments: AllotmentHandler
  readonly overshoot?: OvershootHandler
  readonly refusedKeys?: RefusedKeysHandler
  /** A peer has described itself, so it may have other limits from now on. */
  readonly onSettings?: (nowMs: number) => void
  readonly random: Random
  /** Whether messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
}

export interface ReplicaOptions extends SeedContactOptions, RefusalsOptions, EvidenceOptions {
  readonly gossipIntervalMs: number
  /** How long a forwarded check waits for its answer. */
  readonly forwardTimeoutMs: number
  /** Only these peers may be members, whatever rumours say. Default: every peer may. */
  readonly allowedPeers?: ReadonlySet<NodeId> | undefined
  /** Whether the name of a seed was not resolved yet. Default: never. */
  readonly isLookupPending?: (() => boolean) | undefined
  /** See `Transport.isSeed`. */
  readonly isSeed?: (() => boolean) | undefined
  /**
   * Number of replicas of each key. Must be equal on all nodes. Default `auto`: it depends on the
   * number of members.
   */
  readonly copies?: CopiesWanted | undefined
  /**
   * How long a dead or left member is remembered and dialled, and may be alive on the other side of
   * a partition.
   */
  readonly forgetAfterMs?: number
  /**
   * How long a joining node waits for the entries of its peers before it becomes active. Default
   * `ENTRIES_WAIT_MS`.
   */
  readonly entriesWaitMs?: number | undefined
  /** What this node tells its peers about itself. Default: nothing. */
  readonly description?: NodeDescription
}
