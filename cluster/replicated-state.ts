import type { Counts, DigestBlock, KeyRef, MergeResult, RequestedBuckets } from '../crdt/counts.ts'
import type { LevelsBlock } from '../crdt/levels.ts'
import type { NodeId } from '../crdt/node-id.ts'
import type { Recipient } from './replication/replica-sets.ts'

/**
 * The interface to the state that the cluster replicates without knowing its meaning. The limiter
 * implements it. Times are milliseconds since 1970 by the node's clock. All methods are
 * synchronous, and each does a bounded amount of work.
 */
export interface ReplicatedState {
  /** Whether counts should be gossiped before the next gossip interval. */
  readonly flushRequested: boolean
  /** Keys whose own counts have changed since they were last taken. */
  readonly dirtyKeys: number
  /** A number that changes whenever this node writes a count of its own. */
  readonly ownWrites: number
  readonly deltas: DeltaState
  /** The rows that a scan of all tables reads. */
  readonly rowCount: number
  /** Counts of these keys in the current and the previous slice. */
  countsOf(keys: readonly KeyRef[], by: CountsBy, nowMs: number): Counts
  /** All live counts of one key, in messages that each fit into a frame. */
  allCountsOf(key: KeyRef, nowMs: number): Counts[]
  /** What the next owners of keys may lack. `ownerOf` is undefined for a key that stays. Removes nothing. */
  exportKeys(
    ownerOf: (hashHi: number) => NodeId | undefined,
    nowMs: number,
    withLevels?: boolean,
  ): ReadonlyMap<NodeId, KeyExport>
  /**
   * From now on this node decides the keys that `isOurs` selects. The levels come from their
   * previous owner. Of the keys that `mayBecomeOurs` selects, it takes only the levels that are lower
   * bounds, which are those of buckets under `on_partition: fair`.
   */
  importLevels(
    levels: readonly LevelsBlock[],
    isOurs: (hashHi: number) => boolean,
    nowMs: number,
    mayBecomeOurs?: (hashHi: number) => boolean,
  ): void
  /** The received entries that have such lower bounds, by the next owner of their key. */
  levelsToPassOn(
    block: LevelsBlock,
    ownerOf: (hashHi: number) => NodeId | undefined,
    nowMs: number,
  ): ReadonlyMap<NodeId, LevelsBlock>
  /**
   * Merges received counts. With an `author`, entries of other nodes' actors are violations.
   * Without one, the message may contain entries of any node except this one. Counts above this
   * node's limits are violations, unless the sender has other rules and `mayExceedLimits` is true.
   */
  merge(
    counts: Counts,
    author: NodeId | undefined,
    nowMs: number,
    mayExceedLimits?: boolean,
  ): MergeResult
  /**
   * Digests of all live slices that ended before `untilMs`. `blocks` are the digests of a peer. If
   * they are given, the result covers only the tables for individual limits that the peer lacks.
   */
  digest(untilMs: number, nowMs: number, blocks?: readonly DigestBlock[]): DigestBlock[]
  /**
   * Adds this node's entries to the digests that `digestsOf` selects by their key and writer.
   * Starts at `cursor` and reads at most `rowsMax` rows. Returns undefined when it has read
   * everything. With `isHeld`, it gives up all other keys: this node no longer receives their
   * counts, so if it has to decide them again, it must use the counts alone.
   */
  scanDigests(
    digestsOf: (hashHi: number, writer: NodeId) => readonly DigestBlock[],
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
    isHeld?: (hashHi: number) => boolean,
  ): ScanCursor | undefined
  /**
   * The buckets in which this node's digests, or the given scanned digests, differ from another
   * node's blocks. A joining node does not know all tables yet, so with `isForJoiner` the result
   * includes those that are missing in `blocks`, also of rules that no check uses at present. If the
   * joiner `hasOtherRules`, it includes all rules that are missing there.
   */
  differingBuckets(
    blocks: readonly DigestBlock[],
    scanned?: readonly DigestBlock[],
    isForJoiner?: boolean,
    hasOtherRules?: boolean,
  ): RequestedBuckets[]
  /**
   * Starts a repair of the requested buckets. The repair covers only rows that are used at this time.
   * Otherwise it would send back the counts that arrive during the repair.
   */
  startRepair(requested: readonly RequestedBuckets[]): ScanCursor
  /**
   * All live entries in the requested buckets that `filter` selects. Starts at `cursor` and reads
   * at most `rowsMax` rows.
   */
  nextRepairBatch(
    requested: readonly RequestedBuckets[],
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
    filter?: (hashHi: number, writer: NodeId) => boolean,
  ): RepairBatch
  /**
   * All live entries, for the recipients of their keys. The slowest limits come first. Starts at `cursor`
   * and reads at most `rowsMax` rows, either of slow limits or of fast ones.
   */
  nextCountsByRecipient(
    recipientsOf: (hashHi: number) => readonly NodeId[],
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
  ): {
    readonly counts: ReadonlyMap<NodeId, readonly Counts[]>
    readonly next: ScanCursor | undefined
  }
  /** Removes expired entries. Checks at most `rowsMax` rows. */
  sweep(rowsMax: number, nowMs: number, reachesAll?: boolean, share?: number): void
}

/** Whether a recipient gets a key in a later round. Without `hashHi`: the keys that already wait for it. */
export type Defers = (recipient: Recipient, hashHi?: number) => boolean

/** The counts that this node has written and not gossiped yet. */
export interface DeltaState {
  /**
   * Takes this node's own counts of the dirty keys, oldest first and at most `keysMax`, from the
   * slice of `sinceMs` on, in messages that each fit into a frame.
   */
  take(sinceMs: number, nowMs: number, keysMax?: number): Counts[]
  /**
   * Like `take`, for the keys that caused `flushRequested`. They do not cause it again until
   * they have more admissions. Their counts stay in the next delta.
   */
  takeUrgent(sinceMs: number, nowMs: number, keysMax: number): Counts[]
  /**
   * Like `take`, but each recipient gets only the counts of its keys. This node itself gets
   * none. If `defers` says that a recipient gets a key later, the key is set aside, unless it is urgent.
   */
  takeByRecipient(
    recipientsOf: (hashHi: number) => readonly Recipient[],
    sinceMs: number,
    nowMs: number,
    keysMax?: number,
    defers?: Defers,
  ): ReadonlyMap<Recipient, readonly Counts[]>
  /** The keys that were set aside are the oldest dirty keys again, unless `defers` holds for all that lack them. */
  resumeDeferred(defers?: Defers): void
  /** Like `takeByRecipient`, for the keys that caused `flushRequested`. The next delta does not repeat them. */
  takeUrgentByRecipient(
    recipientsOf: (hashHi: number) => readonly Recipient[],
    sinceMs: number,
    nowMs: number,
    keysMax: number,
  ): ReadonlyMap<Recipient, readonly Counts[]>
}

/**
 * Own counts of the keys in use, and their exact levels, in messages that each fit into a frame.
 */
export interface KeyExport {
  readonly counts: readonly Counts[]
  readonly levels: readonly (readonly LevelsBlock[])[]
}

/** Counts written by this node only, or by all nodes except the receiver. */
export type CountsBy = { readonly type: 'self' } | { readonly type: 'all'; readonly except: NodeId }

/** Where a scan continues: an index into the rules that it covers, and a row. */
export interface ScanCursor {
  readonly rule: number
  readonly row: number
  /**
   * For each requested rule, the row before which a repair ends. Default: the repair covers the whole
   * table.
   */
  readonly endRows?: readonly number[]
  /** Set by `nextCountsByRecipient`: only tables remain whose counts expire within a minute. */
  readonly isPastSlowLimits?: boolean
}

export interface RepairBatch {
  /** Messages that each fit into a frame. */
  readonly counts: readonly Counts[]
  /** Undefined when everything has been read. */
  readonly next: ScanCursor | undefined
}
