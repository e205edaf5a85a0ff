import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { DiskFault } from '../host/disk.ts'
import type { ByzantineBehaviour } from './byzantine.ts'

/**
 * A fault at a given time. The faults of a run are a list that is drawn before the run starts.
 * Therefore a failing run can be repeated with fewer faults.
 */
export type Fault = { readonly atMs: number } & FaultAction

export type FaultAction =
  /** The process ends. Its links are reset, and new connections to it are refused. */
  | { readonly type: 'kill'; readonly node: NodeId }
  /** The host disappears. Nothing reaches it, and its peers get no error. */
  | { readonly type: 'power-off'; readonly node: NodeId }
  /**
   * A stopped node starts again without the memory of its last process, with other rules if given.
   */
  | { readonly type: 'start'; readonly node: NodeId; readonly rules?: readonly Rule[] }
  /** The process shuts down in order: it transfers ownership, takes checks for `drainMs`, and runs its `Shutdown`. */
  | {
      readonly type: 'leave'
      readonly node: NodeId
      readonly drainMs: number
      /** The process is killed if it still runs after this time. Default: never. */
      readonly gracePeriodMs?: number
    }
  /**
   * The process stops and continues later, as after SIGSTOP or during a long garbage collection. If
   * the whole machine is suspended, its monotonic clock stops as well.
   */
  | {
      readonly type: 'pause'
      readonly node: NodeId
      readonly forMs: number
      readonly suspendsMachine?: boolean
    }
  /** For a while the process needs `inputMs` for every frame, check and tick. */
  | {
      readonly type: 'slow'
      readonly node: NodeId
      readonly inputMs: number
      /** Meanwhile it also has a `Processor` with this CPU limit. */
      readonly cores?: number
      readonly forMs: number
    }
  /** Packets from one node to another are delayed for `forMs`. Then they arrive all at once. */
  | {
      readonly type: 'clog'
      readonly from: NodeId
      readonly to: NodeId
      readonly forMs: number
    }
  /** Nothing passes between nodes of different sides. */
  | {
      readonly type: 'split'
      readonly sides: readonly (readonly NodeId[])[]
      /** After this time, a firewall resets the links between the sides, and refuses new connections. */
      readonly rejectsAfterMs?: number
    }
  /** Nothing passes from one node to another. The opposite direction stays open. */
  | { readonly type: 'cut-one-way'; readonly from: NodeId; readonly to: NodeId }
  /** Nothing passes between two nodes. */
  | { readonly type: 'cut'; readonly a: NodeId; readonly b: NodeId }
  /** All cuts end. */
  | { readonly type: 'heal' }
  /** The node's clock jumps by `byMs`, forwards or back. */
  | { readonly type: 'clock-step'; readonly node: NodeId; readonly byMs: number }
  /** The disk writes nothing for `forMs`. Pending writes wait. */
  | { readonly type: 'disk-hang'; readonly node: NodeId; readonly forMs: number }
  /** The disk loses data that it reported as safe; see `disk.ts`. */
  | { readonly type: 'disk-loss'; readonly node: NodeId; readonly harm: DiskFault }
  /** The node reloads its rules, which are unchanged. */
  | { readonly type: 'reload'; readonly node: NodeId }
  /** The node admits a burst and dies before it can gossip. */
  | ({ readonly type: 'targeted-crash' } & TargetedCrash)
  /** From now on the node sends wrong messages; see `byzantine.ts`. */
  | { readonly type: 'byzantine'; readonly node: NodeId; readonly lie: ByzantineBehaviour }

/** A burst of checks at one node, timed so that no other node learns of them. */
export interface TargetedCrash {
  readonly node: NodeId
  readonly rule: string
  readonly key: string
  /** Checks that clients send to the node at once. */
  readonly checks: number
}
