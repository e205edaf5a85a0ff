import { owedTokens } from '../../../../crdt/fold.ts'
import type { SliceDigest } from '../../../../crdt/slice-digest.ts'
import { type SlicedCounters, type SlicedTokens, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { DatesColumn } from '../../../../crdt/use-dates.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import { sliceToCount } from '../algorithms/billing-window.ts'
import type { Buckets, KeyRows, Limit } from '../algorithms/limit-algorithm.ts'
import { RefusedKeys } from '../fair/refused-keys.ts'
import { inOrder, type Order, type Roles, rolesOf } from '../tables/limit-roles.ts'
import { addActorRow, clearRow, initialiseRow, removeNextRow, updateDigest } from './actor-rows.ts'
import { type ActorTable, ELSEWHERE, SELF } from './actor-table.ts'
import type { DirtyKeys } from './dirty-keys.ts'
import type { Eviction } from './eviction.ts'
import type { IssuedLeases } from './issued-leases.ts'
import type { KeyMemory, KeyShare } from './key-memory.ts'
import { ACTING, type KeyTable, NO_ROW, PARTITION_MULTIPLIED } from './key-table.ts'
import type { KeyTimes } from './key-times.ts'
import { LimitColumn, UNKNOWN_LIMITS, wordsOfLimits } from './limit-column.ts'
import { LoweredLevels } from './lowered-levels.ts'
import { BUCKET_DOUBLES, BUCKETS_OFFSET } from './row-layout.ts'

/**
 * Everything that one rule stores about its keys: for each key and limit a bucket (the exact level
 * of the acting owner, never gossiped) and the sliced counts of every actor that admitted tokens
 * (replicated).
 *
 * `row-layout.ts` describes the memory of a row.
 */
export class KeyStore implements Buckets {
  /** The name of the table in messages with counts. */
  readonly tableName: string
  /** Only `changeLimits` sets the limits and their roles. */
  limits: readonly Limit[]
  roles: Roles
  /** Whether keys with different limits share the memory of this store. */
  readonly isShared: boolean
  readonly table: KeyTable
  readonly actors: ActorTable
  readonly counters: readonly SlicedCounters[]
  readonly digests: readonly SliceDigest[]
  readonly dates: DatesColumn | undefined
  /** Own counts that have not been sent yet. */
  readonly dirtyKeys: DirtyKeys
  /** Own counts that other nodes may still use through leases. */
  readonly issuedLeases: IssuedLeases
  readonly eviction: Eviction
  readonly overfilledKeys: KeyTimes
  readonly permitRefusals: KeyTimes
  /** All tables of the rule, if there are several. A key may have counts in each of them. */
  ruleTables: readonly KeyStore[] = NO_TABLES
  readonly #memory: KeyMemory
  readonly #rowDoubles: number
  /** Present if the keys have different limits. */
  readonly #limitColumn: LimitColumn<KeyStore> | undefined
  /** The limits of this store in the column. */
  readonly #limitWords: readonly number[]
  /** A key with more unsent tokens requests an early flush. */
  #flushTokens: number
  /** That of the rule, for the size of the cluster at the last decision. So many admitted tokens may wait for their round, too. */
  overshoot = 0

  /** `limitColumn`: if the store is only for the keys in `memory` that have these limits. */
  constructor(memory: KeyMemory, limits: readonly Limit[], limitColumn?: LimitColumn<KeyStore>) {
    this.#memory = memory
    this.tableName = memory.name
    this.table = memory.table
    this.actors = memory.actors
    this.counters = memory.counters
    this.digests = memory.digests
    this.dates = memory.dates
    this.dirtyKeys = memory.dirtyKeys
    this.issuedLeases = memory.issuedLeases
    this.eviction = memory.eviction
    this.overfilledKeys = memory.overfilledKeys
    this.permitRefusals = memory.permitRefusals
    this.#rowDoubles = memory.rowDoubles
    this.limits = limits
    this.roles = rolesOf(limits)
    this.#flushTokens = memory.flushTokens(limits)
    const { limitWords, gossipIntervalMs } = memory
    this.#limitWords = limitColumn === undefined ? UNKNOWN_LIMITS : wordsOfLimits(limits)
    this.#limitColumn =
      limitColumn ?? (limitWords && new LimitColumn<KeyStore>(limitWords, this, gossipIntervalMs))
    this.isShared = this.#limitColumn !== undefined
  }

  /** A store for keys with other limits in the same memory. Their slices are equal. */
  withLimits(limits: readonly Limit[]): KeyStore {
    return new KeyStore(this.#memory, limits, this.#limitColumn)
  }

  /** A store with the limits of this key. */
  ofKey(key: number): KeyStore {
    const column = this.#limitColumn
    return column === undefined || this.hasLimitsOf(key) ? this : column.storeOf(key)
  }

  /** Whether the key has the limits of this store. */
  hasLimitsOf(key: number): boolean {
    return this.#limitColumn === undefined || this.#limitColumn.has(key, this.#limitWords)
  }

  /** Whether this is a store for keys of which this node knows the counts, but not the limits. */
  get hasUnknownLimits(): boolean {
    return this.limits[0]?.receivedRole !== undefined
  }

  /** From now on the key has the limits of this store. Its levels must have been converted. */
  assignKey(key: number): void {
    this.#limitColumn?.set(key, this.#limitWords)
  }

  /** Sets other limits with equal slices; see `limit-change.ts`. */
  changeLimits(limits: readonly Limit[]): void {
    this.limits = limits
    this.roles = rolesOf(limits)
    this.#flushTokens = this.#memory.flushTokens(limits)
  }

  /** Moves each limit with its rings and digests. Not for shared tables: see `reorder-counts.ts`. */
  reorderLimits(order: Order): void {
    const { counters, digests } = this.#memory
    counters.splice(0, order.length, ...inOrder(counters, order))
    digests.splice(0, order.length, ...inOrder(digests, order))
    this.changeLimits(inOrder(this.limits, order))
  }

  /** Whether the counts of each limit have slices of these lengths. */
  hasSlices(sliceMs: readonly number[]): boolean {
    const { limits } = this
    for (let index = 0; index < limits.length; index++) {
      if ((limits[index] as Limit).sliceMs !== sliceMs[index]) return false
    }
    return limits.length === sliceMs.length
  }

  get evicted(): number {
    return this.eviction.evictedCount
  }

  /**
   * Returns the key's row, and creates it if needed. NO_ROW if all rows belong to keys that must
   * not be evicted.
   */
  ensureKey(hi: number, lo: number, actor: number, nowMs: number): number {
    const row = this.table.find(hi, lo)
    return row === NO_ROW ? this.addKey(hi, lo, actor, nowMs) : row
  }

  /** Like `ensureKey`, but it evicts nothing. */
  ensureKeyIfRoom(hi: number, lo: number, actor: number): number {
    const row = this.table.find(hi, lo)
    return row === NO_ROW ? this.addKey(hi, lo, actor) : row
  }

  /** Adds a key that the table lacks. With `nowMs`, a full table evicts another one. NO_ROW if there is no room. */
  addKey(hi: number, lo: number, actor: number, nowMs?: number): number {
    let row = this.table.insert(hi, lo, actor)
    if (row === NO_ROW && nowMs !== undefined && this.evictKey(NO_ROW, nowMs))
      row = this.table.insert(hi, lo, actor)
    if (row !== NO_ROW && this.isShared) this.assignKey(row)
    return initialiseRow(this, row, actor)
  }

  /** Returns the row with the counts of `actor` for this key, and creates it if needed. */
  ensureActorRow(key: number, actor: number, nowMs: number): number {
    const existing = this.table.findActorRow(key, actor)
    if (existing !== NO_ROW) return existing
    if (this.table.isFull) this.evictKey(key, nowMs)
    return addActorRow(this, key, actor)
  }

  /** Like `ensureActorRow`, but it evicts nothing. */
  ensureActorRowIfRoom(key: number, actor: number): number {
    const existing = this.table.findActorRow(key, actor)
    return existing === NO_ROW ? addActorRow(this, key, actor) : existing
  }

  /** Units in use by the acting owner's bucket. */
  level(key: number, index: number, nowMs: number): number {
    const limit = this.limits[index] as Limit
    const leases = this.issuedLeases
    const leased = leases.isInUse ? leases.leasedUnits(this, key, index, nowMs) : 0
    return limit.algorithm.level(limit, this, key, index, nowMs) + leased
  }

  /** The levels of all limits. Valid until the next call. */
  levels(key: number, nowMs: number): Float64Array {
    const levels = this.#memory.levelsBuffer
    for (let index = 0; index < levels.length; index++) {
      levels[index] = this.level(key, index, nowMs)
    }
    return levels
  }

  /** Only `level/` calls this and `setBucket`. */
  setLevel(key: number, index: number, level: number, nowMs: number): void {
    const limit = this.limits[index] as Limit
    const leases = this.issuedLeases
    const inBucket = leases.isInUse
      ? leases.levelWithoutLeases(this, key, index, level, nowMs)
      : level
    limit.algorithm.setLevel(limit, this, key, index, inBucket, nowMs)
  }

  /** Milliseconds until this many of the units in use are free, if nothing more is taken. */
  timeToFreeMs(key: number, index: number, units: number, nowMs: number): number {
    const limit = this.limits[index] as Limit
    const leases = this.issuedLeases
    if (leases.isInUse && leases.leasedUnits(this, key, index, nowMs) > 0)
      return leases.timeToFreeMs(this, key, index, units, nowMs)
    return limit.algorithm.timeToFreeMs(limit, this, key, index, units, nowMs)
  }

  /**
   * Units in use by the replicated counts alone, which every replica must assume. `elsewhere`: also
   * by tokens that were counted in other tables; see `fold`.
   */
  replicatedLevel(key: number, index: number, nowMs: number, elsewhere?: SlicedTokens): number {
    const limit = this.limits[index] as Limit
    const rows = elsewhere === undefined && key !== NO_ROW ? this.rows(key) : this.ownRows(key)
    const counters = this.counters[index] as SlicedCounters
    const bucketMs = key === NO_ROW ? 0 : this.bucketTimeMs(key, index)
    return limit.algorithm.fold(limit, counters, rows, nowMs, elsewhere, bucketMs)
  }

  /** Without the row of `ELSEWHERE`, which is a copy of counts in other tables. Accepts NO_ROW. */
  ownRows(key: number): KeyRows {
    if (key === NO_ROW) return NO_ROWS
    const { debits, credits, debts } = this.rows(key)
    return { debits: debits.filter((row) => this.table.actor(row) !== ELSEWHERE), credits, debts }
  }

  netCount(key: number, index: number, slice: number): number {
    const { debits, credits } = this.rows(key)
    const counters = this.counters[index] as SlicedCounters
    return Math.max(0, counters.sum(debits, slice) - counters.sum(credits, slice))
  }

  owedCount(key: number, index: number, nowMs: number): number {
    const { debts } = this.rows(key)
    if (debts === undefined) return 0
    const counters = this.counters[index] as SlicedCounters
    const newest = newestSlice(counters, debts.taken, sliceAt(counters.slicing, nowMs))
    let tokens = 0
    for (let age = 0; age < counters.slicing.slices; age++) {
      tokens += owedTokens(counters, debts, newest - age, this.netCount(key, index, newest - age))
    }
    return tokens
  }

  bucketLevel(key: number, index: number): number {
    return this.#memory.doubles[this.#bucketOffset(key, index)] as number
  }

  bucketTimeMs(key: number, index: number): number {
    return this.#memory.doubles[this.#bucketOffset(key, index) + 1] as number
  }

  setBucket(key: number, index: number, level: number, atMs: number): void {
    const at = this.#bucketOffset(key, index)
    this.#memory.doubles[at] = level
    this.#memory.doubles[at + 1] = atMs
  }

  /** Removes what only the decider of a key keeps beside its bucket. */
  forgetDecisions(key: number): void {
    this.issuedLeases.removeKey(key)
    this.overfilledKeys.remove(key)
    this.permitRefusals.remove(key)
    this.refusedKeys?.remove(key)
    this.#memory.loweredLevels?.remove(key)
  }

  /** Undefined unless this node has decided a key by lowered limits during the present adaptation. */
  get loweredLevels(): LoweredLevels | undefined {
    return this.#memory.loweredLevels
  }

  ensureLoweredLevels(): LoweredLevels {
    this.#memory.loweredLevels ??= new LoweredLevels(this.table.rowsMax, this.limits.length)
    return this.#memory.loweredLevels
  }

  /** The adaptation has ended. */
  discardLoweredLevels(): void {
    this.#memory.loweredLevels = undefined
  }

  /** Forgets what the key has used under other limits. */
  clearElsewhere(key: number): void {
    const row = this.table.findActorRow(key, ELSEWHERE)
    if (row !== NO_ROW) for (const counters of this.counters) counters.clear(row)
  }

  /** From now on, each token of this key counts with this weight, until the partition ends. */
  setPartitionMultiplier(key: number, weight: number): void {
    this.table.setFlag(key, PARTITION_MULTIPLIED)
    this.#memory.setPartitionShare(key, weight)
  }

  updatePartitionShare(key: number, share: KeyShare): void {
    this.#memory.partitionShares.set(key, share)
  }

  partitionShare(key: number): KeyShare | undefined {
    return this.#memory.partitionShares.get(key)
  }

  /** The current weight of a token of this key, unless a check of this node takes it. */
  partitionMultiplier(key: number): number {
    const share = this.partitionShare(key)
    return share === undefined || share.isLifted ? 1 : share.weight
  }

  /** The weight with which the tokens in use may have been charged, also under a lifted share. */
  chargedMultiplier(key: number): number {
    return this.partitionShare(key)?.weight ?? 1
  }

  admittedInPartition(key: number): number {
    return this.#memory.admittedInPartition.get(key) ?? 0
  }

  removePartitionShare(key: number): void {
    this.table.clearFlag(key, PARTITION_MULTIPLIED)
    this.#memory.removePartitionShare(key)
  }

  /** Present if the rule has `on_partition: fair`. */
  get refusedKeys(): RefusedKeys | undefined {
    return this.#memory.refusedKeys
  }

  setFair(isFair: boolean): void {
    if (isFair) this.#memory.refusedKeys ??= new RefusedKeys(this.table.rowsMax)
    else this.#memory.refusedKeys = undefined
  }

  /** The maximum usage of the key that this node must assume, in units of the limit. */
  conservativeLevel(key: number, index: number, nowMs: number): number {
    return this.table.hasFlag(key, ACTING)
      ? this.level(key, index, nowMs)
      : this.replicatedLevel(key, index, nowMs)
  }

  /**
   * Adds to this node's own counts, which no other node writes. (If all rows belong to keys that
   * are being refused, the admission cannot be counted. The bucket still decides exactly, but
   * replicas do not learn of it.)
   */
  recordAdmission(key: number, cost: number, nowMs: number): void {
    if (this.table.hasFlag(key, PARTITION_MULTIPLIED))
      this.#memory.admittedInPartition.set(key, this.admittedInPartition(key) + cost)
    const row = this.ensureActorRow(key, SELF, nowMs)
    if (row === NO_ROW) {
      this.eviction.recordLoss(this.table.hi(key), this.table.lo(key), nowMs)
      return
    }
    for (let index = 0; index < this.limits.length; index++) {
      const slice = sliceToCount(this.limits[index] as Limit, this, key, index, nowMs)
      const rise = (this.counters[index] as SlicedCounters).add(row, slice, cost)
      updateDigest(this, row, index, slice, rise)
    }
    this.dates?.add(row, cost, nowMs)
    this.markAdmitted(key, cost)
  }

  /** Like `markDirty`, for the tokens of an admission. */
  markAdmitted(key: number, tokens: number): void {
    this.dirtyKeys.add(key, tokens, Math.max(this.#flushTokens, this.overshoot))
  }

  /**
   * The key has this many more tokens to send to other nodes. The default is so large that it
   * requests an early flush.
   */
  markDirty(key: number, tokens: number = this.#flushTokens + 1): void {
    this.dirtyKeys.add(key, tokens, this.#flushTokens)
  }

  /** Returns the row with this node's credits for a key, and creates it if needed. */
  ensureCreditRow(key: number, nowMs: number): number {
    return this.actors.withCredit((credit) => this.ensureActorRow(key, credit, nowMs)) ?? NO_ROW
  }

  /** Raises one entry to `count`. Returns the increase. `atMs` dates it, if it is this node's own. */
  raiseCount(row: number, index: number, slice: number, count: number, atMs?: number): number {
    const rise = (this.counters[index] as SlicedCounters).raise(row, slice, count)
    if (rise > 0) updateDigest(this, row, index, slice, rise)
    if (rise > 0 && atMs !== undefined && this.counters[index] === this.#memory.datedCounters)
      this.dates?.add(row, rise, atMs)
    return rise
  }

  /** All rows in turn, including unused ones. */
  nextRow(): number {
    this.#memory.sweepRow =
      this.#memory.sweepRow + 1 < this.table.highWaterRow ? this.#memory.sweepRow + 1 : 0
    return this.#memory.sweepRow
  }

  /** Removes a key with all its data. */
  removeKey(key: number, nowMs: number): void {
    this.#memory.removePartitionShare(key)
    this.forgetDecisions(key)
    while (this.table.next(key) !== NO_ROW) removeNextRow(this, key, nowMs)
    clearRow(this, key, nowMs)
    this.#memory.doubles.fill(
      0,
      this.#bucketOffset(key, 0),
      this.#bucketOffset(key, this.limits.length),
    )
    this.#limitColumn?.set(key, UNKNOWN_LIMITS)
    this.table.removeKey(key)
  }

  /**
   * Evicts a key other than `excluded`. Returns whether there is one. For counts that exist already, `below`
   * is their worth. Otherwise two full tables would forever send each other the keys that each has just evicted.
   */
  evictKey(excluded: number, nowMs: number, below?: number): boolean {
    const victim = this.eviction.selectVictim(this, excluded, nowMs, below)
    if (victim === NO_ROW) return false
    this.removeKey(victim, nowMs)
    return true
  }

  rows(key: number): KeyRows {
    return this.#memory.rows(key)
  }

  /** Offset of a bucket among the doubles. */
  #bucketOffset(key: number, index: number): number {
    return key * this.#rowDoubles + BUCKETS_OFFSET + index * BUCKET_DOUBLES
  }
}

const NO_ROWS: KeyRows = { debits: [], credits: [] }
const NO_TABLES: readonly KeyStore[] = []
