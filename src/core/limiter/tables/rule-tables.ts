import { KEY_RULE_BYTES_MAX, type RequestedBuckets } from '../../../../crdt/counts.ts'
import { startOfIncarnation } from '../../../../crdt/node-id.ts'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import { findCalendar, findCalendarPolicy } from '../algorithms/calendars.ts'
import { isHistory } from '../algorithms/history.ts'
import { CopiedTables } from '../changes/copied-tables.ts'
import { haveEqualSlices } from '../changes/inherited-counts.ts'
import {
  changeLimits,
  changeLimitsOfKey,
  continueKey,
  haveEqualSlicing,
} from '../changes/limit-change.ts'
import { neededMs } from '../changes/source-limit.ts'
import { otherRows, type TableRow } from '../changes/use-elsewhere.ts'
import { SHARED_TABLES_MAX } from '../check-validation.ts'
import { createRuleHasher, type KeyHash, type KeyHasher } from '../key-hash.ts'
import { type Limit, limitOf, limitsOfRule, policiesOf } from '../limit.ts'
import { overshootAmong } from '../overshoot/overshoot-limits.ts'
import type { LimitPolicy, Rule } from '../policy.ts'
import type { ActorTable } from '../store/actor-table.ts'
import { KeyMemory } from '../store/key-memory.ts'
import { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { LostKeys } from '../store/lost-keys.ts'
import { reorderKey, reorderTable } from '../store/reorder-counts.ts'
import {
  addsHistories,
  forgetTooSoon,
  knowUseFor,
  limitsOfKey,
  limitsWithHistories,
  longestOf,
  slowRatesOfPlans,
} from './key-limits.ts'
import { limitsInOrderOf, type Roles, rolesOf, withRoles } from './limit-roles.ts'
import { limitsName, limitsOfName } from './limits-name.ts'
import { type KeyTables, RuleState, type RuleStateOptions } from './rule-state.ts'
import {
  canHaveSharedTables,
  formerTableName,
  policiesOfFormerTable,
  policiesOfSharedTable,
  sharedTableName,
  unknownLimit,
} from './shared-table.ts'

/**
 * Number of different limits that are kept ready, in about 1 KB each. Others are created again for
 * each check.
 */
const STATES_MAX = 8_192

/**
 * How many tables a rule may have for each purpose. The purposes have separate maximums, so that
 * tables for peers cannot use up those for this node's own checks.
 */
const TABLES_MAX = {
  limits: SHARED_TABLES_MAX,
  history: SHARED_TABLES_MAX,
  replica: 2 * SHARED_TABLES_MAX,
  former: SHARED_TABLES_MAX,
}
type TablePurpose = keyof typeof TABLES_MAX

/**
 * With this many tables in use, a key gets a history only if its limits would forget too soon, and
 * no longer to have more exact times.
 */
const TABLES_WITH_FINE_HISTORIES_MAX = SHARED_TABLES_MAX / 2

/**
 * The key tables of one rule: that of its own limits, one for each other slicing that keys need, and
 * those of former limits until their counts have expired.
 *
 * Some keys have limits of their own. A check of such a key names the rule together with its limits.
 * All keys are hashed alike, so a key keeps its owner when its limits change. Its counts stay where
 * they are, and every limit considers all of them: see `use-elsewhere.ts`.
 */
export class RuleTables implements KeyTables {
  readonly #actors: ActorTable
  readonly #options: RuleStateOptions
  readonly #lostKeys: LostKeys
  readonly #onTablesChanged: () => void
  readonly #hashers: { readonly everywhere: KeyHasher; readonly inRegion: KeyHasher }
  /** The state with the limits of the rule itself. */
  own: RuleState
  /** The tables for keys with limits of their own, by name. */
  readonly #shared = new Map<string, RuleState>()
  readonly #purposes = new WeakMap<RuleState, TablePurpose>()
  /** The tables of former limits of the rule, by name. */
  readonly #former = new Map<string, RuleState>()
  readonly #copied = new CopiedTables()
  /**
   * Limits that the rule had before. If one returns before its `untilMs`, it needs to know what was
   * used meanwhile.
   */
  #formerLimits: readonly FormerLimit[] = []
  /** See `slowRatesOfPlans`. */
  #ratesOfPlans: readonly Limit[] = []
  /** The stores of all tables. */
  #stores: readonly KeyStore[] = []
  /** For each store, the variants of it that also have histories. */
  #storesWithHistory = new WeakMap<KeyStore, readonly KeyStore[]>()
  /** By the name of the rule together with the limits. */
  readonly #states = new Map<string, RuleState>()
  /**
   * The same states by their array of limits. Most checks with equal limits pass the same array,
   * which saves building the name.
   */
  readonly #statesByLimits = new Map<readonly LimitPolicy[], RuleState>()

  constructor(
    rule: Rule,
    actors: ActorTable,
    options: RuleStateOptions,
    onTablesChanged: () => void,
  ) {
    this.#actors = actors
    this.#options = options
    this.#lostKeys = new LostKeys(options.keysMax)
    this.#onTablesChanged = onTablesChanged
    const { hashKey, onKey, region = '' } = options
    const inRegion = createRuleHasher(hashKey, `${rule.name} in ${region}`, onKey)
    this.#hashers = { everywhere: createRuleHasher(hashKey, rule.name, onKey), inRegion }
    const sinceMs = startOfIncarnation(actors.self.incarnation)
    const limits = limitsOfRule(rule, options.gossipIntervalMs, sinceMs)
    this.own = this.#stateWith(rule, this.#createStore(rule, limits))
    this.#prepare()
  }

  /** The tables for keys with limits of their own, as rules that no request may name. */
  get shared(): Iterable<RuleState> {
    return this.#shared.values()
  }

  get former(): Iterable<RuleState> {
    return this.#former.values()
  }

  /** All tables that may have keys. */
  get stores(): readonly KeyStore[] {
    return [...this.#stores, ...this.#copied.sources]
  }

  /** Replaces the rule. Its keys keep everything that they have used. */
  changeRule(rule: Rule, nowMs: number): void {
    const { store } = this.own
    const limits = limitsOfRule(rule, this.#options.gossipIntervalMs, nowMs)
    this.#keepFormerLimits(store.limits, nowMs)
    // Messages name a table by the lengths of its slices, so a rule has only one table for them.
    const hasEqualSlices = haveEqualSlices(store.limits, limits)
    const reused = hasEqualSlices ? store : this.#takeFormerStore(rule, limits)
    if (reused !== undefined) reorderTable(reused, rolesOf(limits))
    const isReused = reused !== undefined && haveEqualSlicing(reused.limits, limits)
    const formerKeys = isReused ? changeLimits(reused, limits, nowMs) : []
    this.own = this.#stateWith(rule, isReused ? reused : this.#createStore(rule, limits))
    if (reused !== undefined && !isReused) this.#copied.add(reused, this.own.store)
    if (!hasEqualSlices) {
      const name = formerTableName(rule.name, slicesOf(store.limits))
      this.#former.set(name, this.#internalState(name, store))
    }
    this.#clearStates()
    this.#prepare()
    for (const former of formerKeys) continueKey(this.own.claim(former.key, nowMs), former, nowMs)
  }

  #keepFormerLimits(limits: readonly Limit[], nowMs: number): void {
    const limit = longestOf(limits)
    if (limit === undefined) return
    const longer = this.#formerLimits.filter((former) => neededMs(former.limit) > neededMs(limit))
    this.#formerLimits = [...longer, { limit, untilMs: nowMs + neededMs(limit) }]
  }

  /** The store of former limits with slices of the same lengths, if its keys still have counts. */
  #takeFormerStore(rule: Rule, limits: readonly Limit[]): KeyStore | undefined {
    const name = formerTableName(rule.name, slicesOf(limits))
    const former = this.#former.get(name)?.store
    this.#former.delete(name)
    return former
  }

  #prepare(): void {
    const { limits, individualLimits = [], hasPlans } = this.own.rule
    for (const policies of individualLimits) this.#tableFor(this.#createLimits(policies))
    const plans = hasPlans ? [limits, ...individualLimits] : []
    this.#ratesOfPlans = slowRatesOfPlans(plans, this.#options.gossipIntervalMs)
    this.#listStores()
  }

  #listStores(): void {
    const states = [this.own, ...this.#shared.values(), ...this.#former.values()]
    this.#stores = states.map(({ store }) => store)
    for (const store of this.#stores) {
      store.ruleTables = this.#stores
      store.setFair(this.own.isFair)
    }
    const { limits } = this.own.store
    const needsHistory = this.#formerLimits.some(({ limit }) => forgetTooSoon(limits, limit))
    const hasOthers = this.#stores.length + this.#copied.size > 1
    this.own.tables = hasOthers || needsHistory ? this : undefined
    this.#onTablesChanged()
  }

  /**
   * The state for these limits of the rule. Undefined if they need one more table than possible, or
   * if their name is too long.
   */
  state(limits: readonly LimitPolicy[]): RuleState | undefined {
    const known = this.#statesByLimits.get(limits)
    if (known !== undefined) return known
    const { name } = this.own.rule
    const state = this.#stateNamed(limitsName(name, limits), limits)
    if (state === undefined) return undefined
    if (this.#statesByLimits.size >= STATES_MAX) this.#statesByLimits.clear()
    this.#statesByLimits.set(limits, state)
    return state
  }

  /** The state for the name of the rule together with limits, which a peer has sent. */
  stateNamed(name: string): RuleState | undefined {
    const known = this.#states.get(name)
    if (known !== undefined) return known
    const limits = limitsOfName(name, (calendar) => {
      return findCalendar(calendar, this.#knownPolicies(), this.#options)
    })
    return limits && this.#stateNamed(name, limits)
  }

  #stateNamed(name: string, limits: readonly LimitPolicy[]): RuleState | undefined {
    const known = this.#states.get(name)
    if (known !== undefined || name.length > KEY_RULE_BYTES_MAX) return known
    const { rule } = this.own
    // Other nodes may have other limits in an idle counter, so its checks always name theirs.
    if (!rule.isIdle && name === limitsName(rule.name, rule.limits)) return this.own
    const shared = this.#createLimits(limits)
    const store = this.#tableFor(shared)?.store.withLimits(shared)
    if (store === undefined) return undefined
    if (this.#states.size >= STATES_MAX) this.#clearStates()
    const state = this.#stateWith({ ...rule, name, limits }, store)
    state.tables = this
    this.#states.set(name, state)
    return state
  }

  /**
   * A store with these limits that accepts any count, and remembers as long as `longest` needs.
   * Undefined if the name of the rule is too long for it, or if there are too many tables.
   */
  sharedStore(policies: readonly LimitPolicy[], longest?: Limit): KeyStore | undefined {
    const own = this.#createLimits(policies)
    const histories = longest !== undefined && forgetTooSoon(own, longest) ? [longest] : []
    const limits = limitsWithHistories(own, histories, this.#options.gossipIntervalMs)
    if (!canHaveSharedTables(this.own.rule.name)) return undefined
    return this.#tableFor(limits, 'history')?.store.withLimits(limits)
  }

  /** `regions: each` changes the hashes of keys. This state has the hashes that the rule does not use. */
  withOtherHashes(): RuleState {
    const { regions, ...rule } = this.own.rule
    const other: Rule = regions === 'each' ? rule : { ...rule, regions: 'each' }
    return Object.assign(this.#stateWith(other, this.own.store), { tables: this })
  }

  #clearStates(): void {
    this.#states.clear()
    this.#statesByLimits.clear()
    this.#storesWithHistory = new WeakMap()
  }

  /** Requests all digest buckets of each table whose name is not in `names`. */
  tablesBesides(names: ReadonlySet<string>): RequestedBuckets[] {
    const all = [this.own.rule.name, ...this.#shared.keys(), ...this.#former.keys()]
    return all.filter((name) => !names.has(name)).map((rule) => ({ rule, bits: ALL_BUCKETS }))
  }

  /**
   * The table for counts of other nodes that do not fit into the rule's own table. Their message has
   * this name, these slices and these roles. Undefined if this node cannot create the table.
   */
  tableForCounts(name: string, sliceMs: readonly number[], roles: Roles): KeyStore | undefined {
    const isFormer = name === this.own.rule.name
    const tableName = isFormer ? formerTableName(name, sliceMs) : name
    const known = (isFormer ? this.#former : this.#shared).get(tableName)
    if (known !== undefined) return known.store
    const findPolicy = (length: number) => {
      return findCalendarPolicy(length, this.#knownPolicies(), this.#options)
    }
    if (isFormer) {
      const policies = policiesOfFormerTable(sliceMs, findPolicy)
      if (policies === undefined) return undefined
      const limits =
        this.#reorderedLimits(sliceMs, roles) ?? withRoles(this.#unknownLimits(policies), roles)
      return this.#createTable('former', tableName, limits)?.store
    }
    const { gossipIntervalMs } = this.#options
    const policies = policiesOfSharedTable(name, sliceMs, gossipIntervalMs, findPolicy)
    return policies && this.#createTable('replica', name, this.#unknownLimits(policies))?.store
  }

  /**
   * The limits of counts that differ from the rule's own only in their order. They accept any count,
   * because the bursts may have changed, too.
   */
  #reorderedLimits(sliceMs: readonly number[], roles: Roles): readonly Limit[] | undefined {
    const limits = limitsInOrderOf(this.own.store.limits, sliceMs, roles)
    return limits?.map((limit) => limitOf({ ...limit, sliceCountMax: COUNT_MAX }))
  }

  #unknownLimits(policies: readonly LimitPolicy[]): readonly Limit[] {
    return policies.map((policy) => unknownLimit(policy, this.#options.gossipIntervalMs))
  }

  get isCopying(): boolean {
    return this.#copied.size > 0
  }

  continueCopy(rowsMax: number, nowMs: number): void {
    if (this.#copied.sweep(rowsMax, nowMs)) this.#listStores()
  }

  completeCopy(key: KeyHash, nowMs: number): void {
    if (this.isCopying) this.#copied.copyKey(key, nowMs)
  }

  claim(store: KeyStore, key: KeyHash, nowMs: number): KeyStore {
    const present = this.presentStore(store, key) ?? this.#relistVariant(store, key)
    if (present !== undefined) return present
    return this.#moveKey(store, key, nowMs)
  }

  /** This node does not decide the key by the limits of `store` yet. Returns the store that does from now on. */
  #moveKey(store: KeyStore, key: KeyHash, nowMs: number): KeyStore {
    // 1. Copy its counts out of replaced tables, where the next steps would not see them.
    this.completeCopy(key, nowMs)
    // 2. Choose its table. What it has used in other tables may need histories.
    const histories = this.#neededHistories(store, this.otherRows(store, key), nowMs)
    const target = histories.length === 0 ? store : this.#variantWith(store, histories)
    // 3. Bring the counts that it has there into the order of the new limits.
    const row = target.table.find(key.hi, key.lo)
    reorderKey(target, row, target.roles, nowMs)
    // 4. Convert its use under other limits. Without such use, it only gets the new ones.
    const others = this.otherRows(target, key)
    const hadOtherLimits =
      others.length > 0 || (row !== NO_ROW && target.table.hasFlag(row, ACTING))
    if (hadOtherLimits) changeLimitsOfKey(target, key, others, nowMs)
    else if (row !== NO_ROW) target.assignKey(row)
    return target
  }

  presentStore(store: KeyStore, { hi, lo }: KeyHash): KeyStore | undefined {
    if (isDecidedBy(store, store.table.find(hi, lo))) return store
    return this.#storesWithHistory
      .get(store)
      ?.find((other) => isDecidedBy(other, other.table.find(hi, lo)))
  }

  /**
   * A reload clears the list of variants. If one of them still decides the key, this lists it again and
   * returns it. Moving the key once more would lose the use that its former tables have forgotten since.
   */
  #relistVariant(store: KeyStore, key: KeyHash): KeyStore | undefined {
    const acting = this.storeOf(key)
    if (acting === undefined || !addsHistories(acting.limits, store.limits)) return undefined
    const known = this.#storesWithHistory.get(store) ?? []
    this.#storesWithHistory.set(store, [...known, acting])
    return acting
  }

  /**
   * The limits for which a key needs a history beside `store`: those under which it has used tokens,
   * if they remember for longer or in shorter slices. They may apply again, and must then know what
   * was used meanwhile. The same holds for the rates of other plans.
   */
  #neededHistories(store: KeyStore, others: readonly TableRow[], nowMs: number): readonly Limit[] {
    const former = this.#formerLimits.filter(({ untilMs }) => nowMs < untilMs)
    const formerLimits = former.map(({ limit }) => limit)
    const longest = longestOf([...formerLimits, ...others.flatMap((other) => other.store.limits)])
    if (longest === undefined && this.#ratesOfPlans.length === 0) return NO_LIMITS
    const inUse = this.#stores.filter(({ table }) => table.keyCount > 0).length
    const usedLimits = others
      .filter((other) => !this.#isFormer(other.store))
      .flatMap((other) => other.store.limits)
    const wanted = [...usedLimits, ...this.#ratesOfPlans]
    const returning = (inUse < TABLES_WITH_FINE_HISTORIES_MAX ? wanted : []).filter(
      (limit) => !knowUseFor(store.limits, limit),
    )
    if (longest !== undefined && forgetTooSoon(store.limits, longest)) returning.push(longest)
    return returning
  }

  /** The variant of `store` that also has these histories. `store` itself if there are too many tables. */
  #variantWith(store: KeyStore, histories: readonly Limit[]): KeyStore {
    const limits = limitsWithHistories(store.limits, histories, this.#options.gossipIntervalMs)
    const known = this.#storesWithHistory.get(store) ?? []
    const table = this.#tableFor(limits, 'history')
    const same = known.find((other) => other.table === table?.store.table)
    if (same !== undefined || table === undefined) return same ?? store
    const created = table.store.withLimits(limits)
    this.#storesWithHistory.set(store, [...known, created])
    return created
  }

  /** Whether the store belongs to limits that the rule had before. */
  #isFormer({ table }: KeyStore): boolean {
    return [...this.#former.values()].some(({ store }) => store.table === table)
  }

  storeOf(key: KeyHash): KeyStore | undefined {
    for (const store of this.#stores) {
      const row = store.table.find(key.hi, key.lo)
      if (row !== NO_ROW && store.table.hasFlag(row, ACTING)) return store.ofKey(row)
    }
    return undefined
  }

  /** The state with the limits by which this node decides the key at present. */
  stateOf(key: KeyHash): RuleState | undefined {
    const limits = this.storeOf(key)?.limits.filter((limit) => !isHistory(limit))
    if (limits === undefined) return undefined
    const policies = policiesOf(limits)
    return this.#stateNamed(limitsName(this.own.rule.name, policies), policies)
  }

  otherRows(store: KeyStore, key: KeyHash): readonly TableRow[] {
    return otherRows(this.#stores, store, key)
  }

  /** Removes expired entries of former limits, and their tables when they are empty. */
  sweepFormer(rowsMax: number, nowMs: number, reachesAll?: boolean): void {
    this.continueCopy(rowsMax, nowMs)
    if (this.#formerLimits.some(({ untilMs }) => nowMs >= untilMs)) {
      this.#formerLimits = this.#formerLimits.filter(({ untilMs }) => nowMs < untilMs)
      this.#listStores()
    }
    for (const [name, state] of this.#former) {
      state.sweep(rowsMax, nowMs, reachesAll)
      if (state.store.table.keyCount > 0 || this.#copied.isTarget(state.store)) continue
      this.#former.delete(name)
      this.#listStores()
    }
  }

  #createLimits(policies: readonly LimitPolicy[]): readonly Limit[] {
    return limitsOfKey(policies, this.own.store.limits, this.#options.gossipIntervalMs)
  }

  #tableFor(limits: readonly Limit[], purpose: TablePurpose = 'limits'): RuleState | undefined {
    const name = sharedTableName(this.own.rule.name, limits)
    return (
      this.#shared.get(name) ??
      this.#createTable(purpose, name, this.#unknownLimits(policiesOf(limits)))
    )
  }

  #createTable(
    purpose: TablePurpose,
    name: string,
    limits: readonly Limit[],
  ): RuleState | undefined {
    const isShared = purpose !== 'former'
    const tables = isShared ? this.#shared : this.#former
    const alike = [...tables].filter(
      ([, table]) => !isShared || this.#purposes.get(table) === purpose,
    )
    if (alike.length >= TABLES_MAX[purpose]) {
      const [empty] = alike.find(([, { store }]) => store.table.keyCount === 0) ?? []
      if (empty === undefined) return undefined
      tables.delete(empty)
      this.#clearStates()
    }
    const tableName = isShared ? name : this.own.rule.name
    const memory = new KeyMemory(
      tableName,
      limits,
      this.#actors,
      this.#options,
      isShared,
      this.#lostKeys,
    )
    const table = this.#internalState(name, new KeyStore(memory, limits))
    tables.set(name, table)
    this.#purposes.set(table, purpose)
    this.#listStores()
    return table
  }

  #createStore(rule: Rule, limits: readonly Limit[]): KeyStore {
    const memory = new KeyMemory(
      rule.name,
      limits,
      this.#actors,
      this.#options,
      false,
      this.#lostKeys,
    )
    return new KeyStore(memory, limits)
  }

  #stateWith(rule: Rule, store: KeyStore): RuleState {
    const { everywhere, inRegion } = this.#hashers
    const state = new RuleState(rule, store, rule.regions === 'each' ? inRegion : everywhere)
    store.overshoot = overshootAmong(state.overshootLimits, 1)
    return state
  }

  #internalState(name: string, store: KeyStore): RuleState {
    return this.#stateWith({ name, limits: policiesOf(store.limits), isInternal: true }, store)
  }

  *#knownPolicies(): Iterable<LimitPolicy> {
    const { limits, individualLimits = [] } = this.own.rule
    yield* limits
    for (const individual of individualLimits) yield* individual
    for (const { rule } of this.#shared.values()) yield* rule.limits
  }
}

const NO_LIMITS: readonly Limit[] = []

interface FormerLimit {
  readonly limit: Limit
  readonly untilMs: number
}

/** Whether this node decides the key of a row by the limits of `store` at present. */
function isDecidedBy(store: KeyStore, row: number): boolean {
  return row !== NO_ROW && store.table.hasFlag(row, ACTING) && store.hasLimitsOf(row)
}

function slicesOf(limits: readonly Limit[]): readonly number[] {
  return limits.map(({ sliceMs }) => sliceMs)
}
