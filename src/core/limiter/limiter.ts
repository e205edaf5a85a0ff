import type {
  Counts,
  CountsBlock,
  DigestBlock,
  KeyRef,
  MergeResult,
  RequestedBuckets,
} from '../../../crdt/counts.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import type { LevelsBlock } from '../../../crdt/levels.ts'
import type { Actor, NodeId } from '../../../crdt/node-id.ts'
import type { TableRow } from './changes/use-elsewhere.ts'
import type { Rejection } from './check.ts'
import { unknownRuleRejection } from './check-validation.ts'
import { derivedKeys, SLOTS_RULE } from './modifiers/slot-record.ts'
import { levelSourceOf } from './overshoot/key-level.ts'
import type { LimitPolicy, Rule } from './policy.ts'
import { ActorTable } from './store/actor-table.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW } from './store/key-table.ts'
import { RemovedTables } from './store/removed-tables.ts'
import {
  type CountsAuthor,
  CountsWriter,
  creditRowsFirst,
  type NewWriter,
  writeByRecipient,
} from './sync/counts-writer.ts'
import { Deltas } from './sync/deltas.ts'
import {
  differingBuckets,
  hasEqualTable,
  missingTables,
  runningDigests,
} from './sync/digest-comparison.ts'
import { type FindDigests, scanRows } from './sync/digest-scan.ts'
import { keysToTransfer } from './sync/keys-to-transfer.ts'
import {
  applyLevels,
  fairLevelsByOwner,
  type KeyExport,
  LevelsWriter,
} from './sync/levels-transfer.ts'
import { CountsMerger, type OnCredit, type OnUse } from './sync/merge-counts.ts'
import {
  type EntryFilter,
  nextRepairBatch,
  type ScanCursor,
  startRepair,
  visitSlowLimitsFirst,
} from './sync/repair-scan.ts'
import { ruleOfLimitsName } from './tables/limits-name.ts'
import { retentionMs } from './tables/persisted-rules.ts'
import type { RuleState, RuleStateOptions } from './tables/rule-state.ts'
import { RuleTables } from './tables/rule-tables.ts'
import { ruleOfSharedTable } from './tables/shared-table.ts'

export interface LimiterOptions extends RuleStateOptions {
  /** Whether each node has the counts of all keys. Default: no. */
  readonly hasAllCounts?: () => boolean
  /** Counts that are further ahead of this node's clock are rejected. */
  readonly aheadMsMax: number
  /** Maximum number of numbers, actors and rules in one counts message. */
  readonly numbersMax: number
  readonly actorsMax: number
  readonly rulesMax: number
  /** Maximum number of numbers in one levels message. */
  readonly levelNumbersMax: number
  readonly onCredit?: OnCredit
  readonly onUse?: OnUse
  /** See `ActorTable`. */
  readonly isMember?: (actor: Actor) => boolean
}

/** A smaller share of a table would save no time. */
const SWEEP_ROWS_MIN = 128

/**
 * All rules of one node, and the replicated counts of their keys. The limiter decides every check
 * that it gets; it does not know which node owns a key.
 */
export class Limiter {
  readonly actors: ActorTable
  readonly #rules = new Map<string, RuleTables>()
  /** Those of the rules that are not missing. */
  #namedRules: ReadonlyMap<string, RuleTables> = new Map()
  /** All key tables by name: that of each rule, and those for keys with individual limits. */
  #tables: ReadonlyMap<string, RuleState> = new Map()
  /** All rules. Each key table for individual limits is an internal rule. Only the limiter sets both lists. */
  rules: readonly RuleState[] = []
  /** Like `rules`, with the tables of former limits. */
  tables: readonly RuleState[] = []
  /** The tables of former limits. */
  #formerStates: readonly RuleState[] = []
  readonly #removedTables = new RemovedTables()
  readonly #countsMerger: CountsMerger
  readonly #options: LimiterOptions
  readonly #findStore = (name: string) => this.#tables.get(name)?.store
  readonly #newWriter: NewWriter = (nowMs) => new CountsWriter(this.actors, this.#options, nowMs)
  #sweepCount = 0
  /** Whether a table may request a flush. It saves reading all tables after each check. */
  #mayRequestFlush = false
  /** The counts to gossip. */
  readonly deltas: Deltas
  /** The table of `SLOTS_RULE`, if this is one of the rules. */
  slots: KeyStore | undefined
  /** The idle rule that keeps counts for which the node has no rule, if it needs them. */
  findIdleRule: ((name: string, sliceMs?: readonly number[]) => Rule | undefined) | undefined

  constructor(rules: readonly Rule[], self: Actor, options: LimiterOptions) {
    this.actors = new ActorTable(self, options.isMember)
    this.#options = options
    for (const rule of rules) this.#rules.set(rule.name, this.#createTables(rule))
    this.#listTables()
    this.deltas = new Deltas(self.node, this.#newWriter, {
      present: () => this.rules,
      former: () => this.#formerStates,
      isInternal: (name) => this.#rules.get(name)?.own.rule.isInternal === true,
    })
    this.#countsMerger = new CountsMerger(
      this.actors,
      (block) => this.#tableForCounts(block),
      options.aheadMsMax,
      (name, hi, lo, nowMs) => options.onCredit?.(ruleOfSharedTable(name) ?? name, hi, lo, nowMs),
      (name, hi, lo) => options.onUse?.(name, hi, lo),
      (name) => this.rule(ruleOfSharedTable(name) ?? name)?.rule.regions === 'lease',
    )
  }

  /**
   * Replaces the rules. The keys of a changed rule keep what they have used; those of a deleted rule
   * lose it.
   */
  changeRules(rules: readonly Rule[], nowMs: number): void {
    const previous = new Map(this.#rules)
    this.#rules.clear()
    for (const rule of rules) {
      const known = previous.get(rule.name)
      previous.delete(rule.name)
      known?.changeRule(rule, nowMs)
      this.#rules.set(rule.name, known ?? this.#createTables(rule))
    }
    for (const { stores } of previous.values()) {
      for (const store of stores) this.#removedTables.add(store)
    }
    this.#listTables()
  }

  #createTables(rule: Rule): RuleTables {
    const onFlushRequest = () => {
      this.#mayRequestFlush = true
    }
    const options = { ...this.#options, onFlushRequest }
    return new RuleTables(rule, this.actors, options, () => this.#listTables())
  }

  #listTables(): void {
    this.#mayRequestFlush = true
    const rules = [...this.#rules.values()]
    this.#namedRules = new Map([...this.#rules].filter(([, { own }]) => !own.rule.isMissing))
    this.rules = rules.flatMap(({ own, shared }) => [own, ...shared])
    this.#formerStates = rules.flatMap(({ former }) => [...former])
    this.tables = [...this.rules, ...this.#formerStates]
    this.#tables = new Map(this.tables.map((state) => [state.rule.name, state]))
    this.slots = this.#findStore(SLOTS_RULE.name)
  }

  #tableForCounts({ rule: name, sliceMs, roles }: CountsBlock): KeyStore | undefined {
    const known = this.#findStore(name)
    if (known?.hasSlices(sliceMs)) return known
    return this.#rules.get(ruleOfSharedTable(name) ?? name)?.tableForCounts(name, sliceMs, roles)
  }

  /** The state of a rule, or of a rule together with individual limits. */
  rule(name: string): RuleState | undefined {
    return this.#namedRules.get(name)?.own ?? this.tablesOf(name)?.stateNamed(name)
  }

  /** The state of a rule for a key with these limits. */
  ruleWithLimits(name: string, limits: readonly LimitPolicy[]): RuleState | undefined {
    return this.#namedRules.get(name)?.state(limits)
  }

  /** The tables of a rule. Its name may include individual limits. */
  tablesOf(name: string): RuleTables | undefined {
    return this.#namedRules.get(ruleOfLimitsName(name))
  }

  /**
   * Like `rule`, for tokens that a peer has already admitted. They also count if their rule is missing
   * here. `name` then has to include the limits.
   */
  counterForReport(name: string): RuleState | undefined {
    const rule = ruleOfLimitsName(name)
    if (rule === name) return this.rule(name)
    const idle = this.#rules.has(rule) ? undefined : this.findIdleRule?.(rule)
    if (idle !== undefined) this.#addRule(idle)
    return this.#rules.get(rule)?.stateNamed(name)
  }

  /** A rule that a request may name. */
  publicRule(name: string): RuleState | undefined {
    const state = this.rule(name)
    return state?.rule.isInternal ? undefined : state
  }

  /** The rejection of a request that names an unknown rule. */
  unknownRuleRejection(name: string): Rejection {
    const known = [...this.#rules.keys()].filter((rule) => this.publicRule(rule) !== undefined)
    return unknownRuleRejection(name, known)
  }

  get flushRequested(): boolean {
    this.#mayRequestFlush &&= this.rules.some(({ store }) => store.dirtyKeys.flushRequested)
    return this.#mayRequestFlush
  }

  /** See `ReplicatedState.ownWrites`. */
  get ownWrites(): number {
    return this.tables.reduce((writes, { store }) => writes + store.dirtyKeys.writes, 0)
  }

  /** Number of keys with unsent admissions. */
  get dirtyKeys(): number {
    return this.tables.reduce((keys, { store }) => keys + store.dirtyKeys.size, 0)
  }

  /**
   * What the next owners of keys may lack: own counts of the keys in use, and their exact levels, in
   * messages that each fit into a frame. The counts are not taken: the next delta contains them again.
   */
  exportKeys(
    ownerOf: (hashHi: number) => NodeId | undefined,
    nowMs: number,
    withLevels = true,
  ): Map<NodeId, KeyExport> {
    const { levelNumbersMax, rulesMax } = this.#options
    const levels = new Map<NodeId, LevelsWriter>()
    const counts = writeByRecipient<NodeId>(this.#newWriter, nowMs, (writerOf) => {
      for (const { store } of this.rules) {
        const state = this.rule(ruleOfSharedTable(store.tableName) ?? store.tableName)
        for (const [key, owner] of keysToTransfer(store, ownerOf, withLevels, nowMs)) {
          writerOf(owner).addOwnRows(store, key, 0)
          const writer = levels.get(owner) ?? new LevelsWriter(levelNumbersMax, rulesMax, nowMs)
          levels.set(owner, writer)
          if (withLevels) writer.addKey(store.ofKey(key), key, state?.hasOvershoot === true)
        }
      }
    })
    return new Map(
      [...levels].map(([to, writer]) => [
        to,
        { counts: counts.get(to) ?? [], levels: writer.finish() },
      ]),
    )
  }

  /** See `ReplicatedState.importLevels`. */
  importLevels(
    levels: readonly LevelsBlock[],
    isOurs: (hashHi: number) => boolean,
    nowMs: number,
    mayBecomeOurs: (hashHi: number) => boolean = () => false,
  ): void {
    for (const block of levels) {
      const state = this.rule(block.rule)
      if (state !== undefined) applyLevels(state, block, isOurs, mayBecomeOurs, nowMs)
    }
  }

  levelsToPassOn(
    block: LevelsBlock,
    ownerOf: (hashHi: number) => NodeId | undefined,
    nowMs: number,
  ): ReadonlyMap<NodeId, LevelsBlock> {
    const state = this.rule(block.rule)
    return state === undefined ? new Map() : fairLevelsByOwner(state, block, ownerOf, nowMs)
  }

  /**
   * Counts of these keys in the current and the previous slice: this node's own, or those of all
   * nodes except the receiver. At most one message. With `overshoot`, own counts are left out: few checks of
   * such a key reach its owner, so only its replicas can keep up with them. A receiver that answers by its
   * counts does get them.
   */
  countsOf(keys: readonly KeyRef[], by: CountsAuthor, nowMs: number): Counts {
    let writer: CountsWriter | undefined
    const slots = this.slots?.table.keyCount ? this.slots : undefined
    for (const key of keys) {
      const state = this.rule(key.rule)
      const store =
        by.type === 'self' && state?.hasOvershoot ? this.#shownStore(state, key) : state?.store
      const hasKey = store !== undefined && store.table.find(key.hashHi, key.hashLo) !== NO_ROW
      const hasSlots = slots !== undefined && slots.table.find(key.hashHi, key.hashLo) !== NO_ROW
      if (!hasKey && !hasSlots) continue
      writer ??= this.#newWriter(nowMs)
      if (hasKey) writer.addRecentRows(store, key, by)
      if (!hasSlots) continue
      writer.addRecentRows(slots, key, by)
      for (const { hi, lo } of derivedKeys({ hi: key.hashHi, lo: key.hashLo })) {
        writer.addRecentRows(slots, { rule: key.rule, hashHi: hi, hashLo: lo }, by)
      }
    }
    return writer?.finish()[0] ?? NO_COUNTS
  }

  /** The table in which this node counts the key, if peers answer by these counts. */
  #shownStore(state: RuleState, { hashHi: hi, hashLo: lo }: KeyRef): KeyStore | undefined {
    const source = levelSourceOf(state, this.#options.hasAllCounts?.() === true)
    return source === 'counts' ? state.presentStore({ hi, lo }) : undefined
  }

  /** Own counts of these keys from the slice of `sinceMs` on, in messages that each fit into a frame. */
  ownCountsSince(keys: readonly KeyRef[], sinceMs: number, nowMs: number): Counts[] {
    const writer = this.#newWriter(nowMs)
    for (const { rule, hashHi, hashLo } of keys) {
      for (const store of this.#rules.get(ruleOfLimitsName(rule))?.stores ?? []) {
        const row = store.table.find(hashHi, hashLo)
        if (row !== NO_ROW) writer.addOwnRows(store, row, sinceMs)
      }
    }
    return writer.finish()
  }

  /** The counts of all actors for these keys, in messages that each fit into a frame. */
  countsOfRows(keys: readonly TableRow[], nowMs: number): Counts[] {
    const writer = this.#newWriter(nowMs)
    for (const { store, row: key } of keys) writer.addRows(store, creditRowsFirst(store, key))
    return writer.finish()
  }

  /** Like `countsOfRows`, for one key in all tables of its rule, and for its slots. */
  allCountsOf({ rule, hashHi, hashLo }: KeyRef, nowMs: number): Counts[] {
    const key = { hi: hashHi, lo: hashLo }
    const rowIn = (store: KeyStore, { hi, lo } = key) => ({ store, row: store.table.find(hi, lo) })
    const { slots } = this
    const ofSlots = slots ? [key, ...derivedKeys(key)].map((one) => rowIn(slots, one)) : []
    const ofRule = this.tablesOf(rule)?.stores.map((store) => rowIn(store)) ?? []
    return this.countsOfRows([...ofRule, ...ofSlots], nowMs)
  }

  /** Arguments: see `CountsMerger.merge`. */
  merge(counts: Counts, author: NodeId | undefined, nowMs: number, mayExceed = false): MergeResult {
    if (this.findIdleRule !== undefined) this.#addIdleRules(counts)
    return this.#countsMerger.merge(counts, author, nowMs, mayExceed)
  }

  /** Like `merge`, for a backup. Its rules may differ, and those that this node lacks are `foreign`. */
  mergeBackup(counts: Counts, nowMs: number): MergeResult {
    this.#addIdleRules(counts, false)
    return this.#countsMerger.merge(counts, undefined, nowMs, true)
  }

  #addIdleRules({ blocks }: Counts, addsMissing = true): void {
    for (const block of blocks) {
      const name = ruleOfSharedTable(block.rule) ?? block.rule
      const rule = this.#rules.has(name) ? undefined : this.findIdleRule?.(name, block.sliceMs)
      if (rule !== undefined && (addsMissing || !rule.isMissing)) this.#addRule(rule)
    }
  }

  #addRule(rule: Rule): void {
    this.#rules.set(rule.name, this.#createTables(rule))
    this.#listTables()
  }

  /** See `ReplicatedState.digest`. */
  digest(untilMs: number, nowMs: number, blocks?: readonly DigestBlock[]): DigestBlock[] {
    const states = blocks === undefined ? this.rules : missingTables(this.rules, blocks)
    return states
      .filter(({ store }) => untilMs > nowMs || store.eviction.takeComparison(nowMs))
      .flatMap(({ store }) => runningDigests(store, untilMs, nowMs))
  }

  /** See `ReplicatedState.scanDigests`. */
  scanDigests(
    digestsOf: FindDigests,
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
    isHeld?: (hashHi: number) => boolean,
  ): ScanCursor | undefined {
    let { rule, row } = cursor
    let left = rowsMax
    for (; rule < this.rules.length; rule++, row = 0) {
      const { rule: definition, store } = this.rules[rule] as RuleState
      const endRow = Math.min(store.table.highWaterRow, row + left)
      const rows = { rule: definition.name, store, actors: this.actors, fromRow: row, endRow }
      scanRows(rows, digestsOf, isHeld, nowMs)
      left -= endRow - row
      if (endRow < store.table.highWaterRow) return { rule, row: endRow }
    }
    return undefined
  }

  /** See `ReplicatedState.differingBuckets`. */
  differingBuckets(
    blocks: readonly DigestBlock[],
    scanned?: readonly DigestBlock[],
    isForJoiner = false,
    hasOtherRules = false,
  ): RequestedBuckets[] {
    const differing = differingBuckets(blocks, scanned, (name) => {
      const rule = ruleOfSharedTable(name)
      const mayExist = rule !== undefined && this.#rules.has(rule)
      return this.#findStore(name) ?? (mayExist ? 'empty' : undefined)
    })
    if (!isForJoiner) return differing
    const names = new Set(blocks.map(({ rule }) => rule))
    const equal = new Set([...names].filter((name) => hasEqualTable(blocks, name, this.#findStore)))
    // The joiner cannot name the rules that it lacks. Exactly one of its messages names the table of slots.
    // A rule that accepts limits may exist only for keys whose limits the joiner has not received yet.
    const mayLack = ({ isIdle, acceptsLimits }: Rule) =>
      names.has(SLOTS_RULE.name) && (isIdle || acceptsLimits || hasOtherRules)
    const others = [...this.#rules]
      .filter(([name, { own }]) => names.has(name) || mayLack(own.rule))
      .flatMap(([, tables]) => tables.tablesBesides(equal))
    const isOther = (name: string) => others.some(({ rule }) => rule === name)
    return [...differing.filter(({ rule }) => !isOther(rule)), ...others]
  }

  /** See `ReplicatedState.startRepair`. */
  startRepair(requested: readonly RequestedBuckets[]): ScanCursor {
    // A copy adds rows that belong to the repair, so its end is not known yet.
    if (this.#copyingRule() !== undefined) return { rule: 0, row: 0 }
    return startRepair(requested, this.#findStore)
  }

  #copyingRule(): RuleTables | undefined {
    return [...this.#rules.values()].find(({ isCopying }) => isCopying)
  }

  /**
   * Scans do not see the keys in replaced tables, so their steps first complete the copies: see
   * `CopiedTables`. Returns whether keys may still wait there.
   */
  #continueCopies(rowsMax: number, nowMs: number): boolean {
    this.#copyingRule()?.continueCopy(rowsMax, nowMs)
    return this.#copyingRule() !== undefined
  }

  /** See `ReplicatedState.nextRepairBatch`. A batch fills half a message. */
  nextRepairBatch(
    buckets: readonly RequestedBuckets[],
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
    filter?: EntryFilter,
  ): ReturnType<typeof nextRepairBatch> {
    if (this.#continueCopies(rowsMax, nowMs)) return { counts: [], next: cursor }
    const request = { buckets, cursor, rowsMax, numbersMax: this.#options.numbersMax / 2, filter }
    const writer = this.#newWriter(nowMs)
    return nextRepairBatch(request, { findStore: this.#findStore, actors: this.actors }, writer)
  }

  /** See `ReplicatedState.nextCountsByRecipient`. */
  nextCountsByRecipient(
    recipientsOf: (hashHi: number) => readonly NodeId[],
    cursor: ScanCursor,
    rowsMax: number,
    nowMs: number,
  ): { counts: Map<NodeId, Counts[]>; next: ScanCursor | undefined } {
    if (this.#continueCopies(rowsMax, nowMs)) return { counts: new Map(), next: cursor }
    let next: ScanCursor | undefined
    const stores = () =>
      this.tables.map(({ store }) => store).sort((a, b) => retentionMs(b) - retentionMs(a))
    const counts = writeByRecipient<NodeId>(this.#newWriter, nowMs, (writerOf) => {
      next = visitSlowLimitsFirst(stores, cursor, rowsMax, (store, key) => {
        for (const recipient of recipientsOf(store.table.hi(key))) {
          writerOf(recipient).addRows(store, creditRowsFirst(store, key))
        }
      })
    })
    return { counts, next }
  }

  get rowCount(): number {
    return this.tables.reduce((sum, { store }) => sum + store.table.highWaterRow, 0)
  }

  /** Sweeps one table per call; the tables take turns. `share`: the largest part of a table to read. */
  sweep(rowsMax: number, nowMs: number, reachesAll?: boolean, share = 1): void {
    const state = this.rules[this.#sweepCount++ % this.rules.length]
    const rows = Math.ceil(share * (state?.store.table.highWaterRow ?? 0))
    state?.sweep(Math.min(rowsMax, Math.max(SWEEP_ROWS_MIN, rows)), nowMs, reachesAll)
    for (const tables of this.#rules.values()) tables.sweepFormer(rowsMax, nowMs, reachesAll)
    this.#removedTables.sweep(rowsMax, nowMs)
  }
}
