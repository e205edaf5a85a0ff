import type { KeyRef } from '../../crdt/counts.ts'

/** Tokens that the sender has admitted at once, for a key of the receiver. */
export interface AdmissionReport extends KeyRef {
  /** Rises with each report that the sender's process sends. A repeated report keeps its id. */
  readonly id: number
  readonly cost: number
  /** How long before `sentMs` the check was admitted. */
  readonly ageMs: number
  readonly billingDay: number | undefined
}

/**
 * How far a node has come since the members or the rules have changed. The order is on the wire.
 *
 * - `reporting`: it still holds tokens that it has admitted before the change.
 * - `settled`: it holds none of them.
 * - `permitting`: all members are settled, and the receiver has the sender's whole list. A receiver treats it
 *   as `settled`.
 * - `left`: it books no further report.
 */
export const OVERSHOOT_STAGES = ['reporting', 'settled', 'permitting', 'left'] as const
export type OvershootStage = (typeof OVERSHOOT_STAGES)[number]

/**
 * For which keys the receiver's copy of the sender's list is complete. The order is on the wire.
 *
 * - `none`: a part of the list is still to come.
 * - `overflow`: none, because the sender has too many near keys.
 * - `earlier`: those for which an earlier message has said so. The sender has not scanned its new keys yet.
 * - `all`: all that the sender owns under `terms`.
 */
export const LIST_EXTENTS = ['none', 'overflow', 'earlier', 'all'] as const
export type ListExtent = (typeof LIST_EXTENTS)[number]

/** What a key has used of its smallest limit, although it is not near. */
export interface BusyKey {
  readonly id: number
  /** Fingerprint of the key's limits. */
  readonly limitsId: number
  readonly used: number
  /** How long after `sentMs` all tokens are free again. */
  readonly freeInMs: number
}

/** For `on_partition: fair`: a near key has no token of the limit with this index until `forMs` after `sentMs`. */
export interface UsedUpKey {
  readonly id: number
  readonly limitsId: number
  readonly limit: number
  readonly forMs: number
}

/** A key of any owner has come near a limit, this long before `sentMs`. */
export interface NearRumour {
  readonly id: number
  readonly ageMs: number
}

/** When one bucket of a key was in use, for its next owner. */
export interface BucketHistory extends KeyRef {
  /** The position of the bucket among the key's limits. */
  readonly index: number
  /** By the sender's clock. */
  readonly atMs: number
  /** The part of the level that the counts do not show, as the time in which it drains. */
  readonly uncountedMs: number
  /** Two numbers for each time in which it was empty: how long before `atMs` that ended, and how long it took. */
  readonly pauses: readonly number[]
}

/**
 * All that two nodes exchange for rules with `overshoot`. Each of them admits keys of the other, so the
 * message is the same in both directions. It needs no reply: the next one acknowledges it.
 */
export interface OvershootSyncMessage {
  readonly type: 'overshoot-sync'
  readonly sentMs: number
  /** Ids and epochs belong to one process, so the message names both processes. */
  readonly incarnation: number
  readonly receiverIncarnation: number

  /** Fingerprint of the members and the rules, from which the caps follow. */
  readonly terms: number
  /** Counts the sender's changes of `terms`. */
  readonly epoch: number
  /** The last epoch of the receiver that the sender has seen. */
  readonly receiverEpoch: number
  readonly stage: OvershootStage

  readonly reports: readonly AdmissionReport[]
  /** The last `acknowledgedId` that the sender has got. The receiver can forget returns up to it. */
  readonly completedId: number
  /** The sender has booked the receiver's reports up to this id, except for `returnedIds`. */
  readonly acknowledgedId: number
  /** Reports of keys that the sender does not decide. The receiver sends them to the present owner. */
  readonly returnedIds: readonly number[]

  /** Whether the receiver first empties its copy of the sender's near keys. */
  readonly isNewList: boolean
  /** The keys that have come near a limit, and those that are far from it again, by `keyId`. */
  readonly nearKeys: readonly number[]
  readonly farKeys: readonly number[]

  /** Absent: `none`. */
  readonly extent?: ListExtent | undefined
  /** Those of the `nearKeys` that the receiver may still admit, with their levels. */
  readonly busyKeys?: readonly BusyKey[] | undefined
  readonly rumours?: readonly NearRumour[] | undefined
  readonly histories?: readonly BucketHistory[] | undefined
  readonly usedUpKeys?: readonly UsedUpKey[] | undefined

  /** Whether all members have made room for the sender in their totals. */
  readonly hasSeat?: boolean | undefined
  /**
   * Whether the sender holds no more of any key than its part under `terms`, and the same is true of each
   * node that it sees leaving. At the stage `left`, that part is 0.
   */
  readonly hasMadeRoom?: boolean | undefined
}
