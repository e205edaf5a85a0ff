import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import type { Actor, NodeId } from '../../../crdt/node-id.ts'
import { oldestLive, type SlicedCounters, sliceAt } from '../../../crdt/sliced-counter.ts'
import { rememberedMs } from '../../../src/core/limiter/changes/source-limit.ts'
import type { TableRow } from '../../../src/core/limiter/changes/use-elsewhere.ts'
import { type Limit, limitsOfRule } from '../../../src/core/limiter/limit.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import { ELSEWHERE } from '../../../src/core/limiter/store/actor-table.ts'
import type { KeyStore } from '../../../src/core/limiter/store/key-store.ts'
import { CREDIT, NO_ROW } from '../../../src/core/limiter/store/key-table.ts'
import { limitsOfKey } from '../../../src/core/limiter/tables/key-limits.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import { sharedTableName } from '../../../src/core/limiter/tables/shared-table.ts'
import type { Simulation } from '../../engine/simulation.ts'
import { isDraining, type Meter } from './meter.ts'
import type { ReferenceKey, ReferenceModel } from './reference-model.ts'

/**
 * The counts that a node holds of one actor and one key, under one limit: admissions, or refunds if
 * `credit` is set.
 */
export interface HeldCounts extends Actor {
  /** Tokens by slice, from `HeldKey.oldestSlice` on. */
  readonly tokens: readonly number[]
}

/** The counts of one key in one table. */
export interface TableCounts {
  /** The name of the table. */
  readonly table: string
  /**
   * The slices from `oldestSlice` to `newestSlice` are live. The newest one is the current one, or
   * one ahead of it that contains a count.
   */
  readonly oldestSlice: number
  readonly newestSlice: number
  readonly counts: readonly HeldCounts[]
  /** By slice: those of the tokens that are marked as debts, and not given back. Empty if there are none. */
  readonly owed: readonly number[]
}

/** What a node holds of one key under one limit. */
export interface HeldKey extends TableCounts {
  readonly node: NodeId
  readonly limit: Limit
  readonly limitIndex: number
  /** All limits of the table. A rule with other slices has another table of the same name. */
  readonly tableLimits: readonly Limit[]
  /** What each limit of the table counts, as the node labels it. Empty if the slices tell them apart. */
  readonly roles: readonly string[]
  /** The time of the sample, by the node's clock. */
  readonly nowMs: number
  /**
   * The counts that the fold reads. Counts that are ahead move the horizon of a bucket, but a window
   * still reads the older slices of the other actors. So it can have more slices than a ring.
   */
  readonly folded: TableCounts
  /** What the key has used under other limits. */
  readonly elsewhere: readonly TableCounts[]
  /** The level computed from the counts, in tokens. Undefined if the node does not know the key. */
  levelAt(nowMs: number): number | undefined
  /** The node's table has been full, so counts may have been evicted. */
  readonly mayHaveEvicted: boolean
}

/** Each key is sampled in this many consecutive intervals, so that two samples can be compared. */
const INTERVALS_PER_KEY = 2

/**
 * The key whose replicas are compared now. Comparing all keys all the time would take longer than
 * the run itself, so each has its turn. All oracles of a simulation share one sample, and the nodes
 * are read once per interval.
 */
export class KeySample {
  readonly #world: Simulation
  readonly #model: ReferenceModel
  #held: readonly HeldKey[] = []
  #heldAtMs = -1
  #intervals = 0

  constructor(world: Simulation, model: ReferenceModel) {
    this.#world = world
    this.#model = model
    world.addObserver({ onInterval: () => this.#onInterval() })
  }

  /** Intervals so far. */
  get intervals(): number {
    return this.#intervals
  }

  /** Whether this is the first interval of the current key. */
  get isNew(): boolean {
    return this.#intervals % INTERVALS_PER_KEY === 0
  }

  get key(): ReferenceKey | undefined {
    const { keys } = this.#model
    // Idle keys hold nothing. Keys in use take turns.
    const turn = Math.floor(this.#intervals / INTERVALS_PER_KEY)
    return keys[turn % Math.max(1, keys.length)]
  }

  /** What all live nodes that are not paused hold of the sampled key, by node and limit. */
  get held(): readonly HeldKey[] {
    if (this.#heldAtMs === this.#world.nowMs) return this.#held
    this.#heldAtMs = this.#world.nowMs
    const { key } = this
    this.#held = key === undefined ? [] : heldByLiveNodes(this.#world, key)
    return this.#held
  }

  #onInterval(): void {
    this.#intervals += 1
    this.#heldAtMs = -1
  }
}

/** What all live nodes hold of a key now, unless they are paused or have another rule than its decider. */
export function heldByLiveNodes(world: Simulation, key: ReferenceKey): HeldKey[] {
  return world.liveNodes.flatMap((id) => {
    const host = world.host(id)
    const hasOtherRule = world.individualLimits.ofRule(id, key.rule) !== key.ruleLimits
    return host.isPaused || hasOtherRule ? [] : heldBy(id, host.node.limiter, key, host.nowMs)
  })
}

/**
 * The store of a node with the present limits of a key. Undefined if the node has no table for them
 * yet: reading must not create one.
 */
export function storeOf(limiter: Limiter, key: ReferenceKey) {
  const { rule, limits, hash } = key
  if (findTable(limiter, tableNameOf(key)) === undefined) return undefined
  const state = limiter.rule(limits === undefined ? rule : limitsName(rule, limits))
  return state && (state.tables?.presentStore(state.store, hash) ?? state.store)
}

/** By the meters of a key, which it replaces when its limits change. */
const TABLE_NAMES = new WeakMap<readonly Meter[], string>()

/** Where nodes store the counts of a key under its present limits. No expected value depends on it. */
export function tableNameOf({ rule, limits, policiesOfRule, meters }: ReferenceKey): string {
  if (limits === undefined) return rule
  const known = TABLE_NAMES.get(meters)
  if (known !== undefined) return known
  const ofRule = limitsOfRule({ name: rule, limits: policiesOfRule }, GOSSIP_INTERVAL_MS, 0)
  const isOfRule = limitsName(rule, limits) === limitsName(rule, policiesOfRule)
  const name = isOfRule
    ? rule
    : sharedTableName(rule, limitsOfKey(limits, ofRule, GOSSIP_INTERVAL_MS))
  TABLE_NAMES.set(meters, name)
  return name
}

/** The key table with this name, as in messages with counts. */
export function findTable(limiter: Limiter, name: string): KeyStore | undefined {
  return limiter.rules.find(({ rule }) => rule.name === name)?.store
}

function heldBy(node: NodeId, limiter: Limiter, key: ReferenceKey, nowMs: number): HeldKey[] {
  const store = storeOf(limiter, key)
  if (store === undefined) return []
  const { table } = store
  const row = table.find(key.hash.hi, key.hash.lo)
  const rows = countedRows(store, row)
  const isCredit = (at: number) => table.hasFlag(at, CREDIT)
  const counted = {
    debits: rows.filter((at) => !isCredit(at)),
    credits: rows.filter(isCredit),
    debts: row === NO_ROW ? undefined : store.rows(row).debts,
  }
  const others = limiter.rule(key.rule)?.tables?.otherRows(store, key.hash) ?? []
  // Late counts may be too old for all but the limit that remembers longest.
  const elsewhere = others.map((other) => {
    const remembered = other.store.limits.map(rememberedMs)
    return tableCounts(limiter, key, other, remembered.indexOf(Math.max(...remembered)), nowMs)
  })
  const { roles = [] } = row === NO_ROW ? store : store.ofKey(row)
  return key.policies.map((policy, limitIndex) => {
    const limit = store.limits[limitIndex] as Limit
    const counters = store.counters[limitIndex] as SlicedCounters
    const levelAt = (atMs: number) => {
      // Without what the key has used under other limits, as on nodes that do not decide it.
      const units =
        table.findActorRow(row, ELSEWHERE) === NO_ROW
          ? store.replicatedLevel(row, limitIndex, atMs)
          : limit.algorithm.fold(limit, counters, counted, atMs)
      return row === NO_ROW ? undefined : units / limit.tokenUnits
    }
    const mayHaveEvicted = table.highWaterRow >= table.rowsMax
    const live = tableCounts(limiter, key, { store, row }, limitIndex, nowMs)
    const firstSlice = oldestLive(limit, sliceAt(limit, nowMs))
    const folded =
      isDraining(policy) || firstSlice === live.oldestSlice
        ? live
        : tableCounts(limiter, key, { store, row }, limitIndex, nowMs, firstSlice)
    return {
      node,
      limit,
      limitIndex,
      tableLimits: store.limits,
      roles: roles.map(({ kind, rank }, at) => `${store.limits[at]?.sliceMs} ${kind} ${rank}`),
      nowMs,
      ...live,
      folded,
      elsewhere,
      levelAt,
      mayHaveEvicted,
    }
  })
}

/** The rows of a key with counts of this table. */
function countedRows({ table }: KeyStore, row: number): readonly number[] {
  const rows: number[] = []
  for (let at = row; at !== NO_ROW; at = table.next(at)) {
    if (table.actor(at) !== ELSEWHERE) rows.push(at)
  }
  return rows
}

function tableCounts(
  limiter: Limiter,
  key: ReferenceKey,
  { store, row }: TableRow,
  limitIndex: number,
  nowMs: number,
  firstSlice?: number,
): TableCounts {
  const limit = store.limits[limitIndex] as Limit
  const counters = store.counters[limitIndex] as SlicedCounters
  const rows = countedRows(store, row)
  const newestSlice = newestHeldSlice(counters, rows, sliceAt(limit, nowMs))
  const oldestSlice = firstSlice ?? oldestLive(limit, newestSlice)
  const slices = newestSlice - oldestSlice + 1
  const counts: HeldCounts[] = []
  for (const at of rows) {
    const actor = limiter.actors.get(store.table.actor(at))
    const { node, incarnation } = key.actor(actor) ?? actor
    const writer = { node, incarnation, credit: actor.credit } as Actor
    // A process counts large penalties under several actors.
    const known = countsOfActor(counts, writer)
    const tokens = (known?.tokens as number[] | undefined) ?? new Array<number>(slices)
    for (let age = 0; age < slices; age++) {
      tokens[age] = (tokens[age] ?? 0) + counters.count(at, oldestSlice + age)
    }
    if (known === undefined) counts.push({ ...writer, tokens })
  }
  const debts = row === NO_ROW ? undefined : store.rows(row).debts
  const owed = Array.from({ length: debts === undefined ? 0 : slices }, (_, age) => {
    const sum = (rings: readonly number[] = []) => counters.sum(rings, oldestSlice + age)
    return Math.max(0, sum(debts?.taken) - sum(debts?.returned))
  })
  return { table: store.tableName, oldestSlice, newestSlice, counts, owed }
}

/** Finds the counts of the same actor in another sample. */
export function countsOfActor(counts: readonly HeldCounts[], actor: Actor): HeldCounts | undefined {
  return counts.find(
    ({ node, incarnation, credit }) =>
      node === actor.node && incarnation === actor.incarnation && credit === actor.credit,
  )
}

function newestHeldSlice(
  counters: SlicedCounters,
  rows: readonly number[],
  current: number,
): number {
  let newest = current
  for (const row of rows) {
    const head = counters.newest(row, current)
    if (head > newest && counters.count(row, head) > 0) newest = head
  }
  return newest
}
