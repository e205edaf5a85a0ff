import type { Counts, CountsBlock, MergeResult } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import {
  applyLateCounts,
  applyUseOfPeer,
  beforeMerge,
  subtractUncounted,
} from '../level/late-counts.ts'
import { type Limit, limitOf } from '../limit.ts'
import { addActorRow } from '../store/actor-rows.ts'
import type { ActorTable } from '../store/actor-table.ts'
import { overlapsRow } from '../store/compaction.ts'
import { allCreditedTokens, creditedTokens } from '../store/credit.ts'
import { WORTH_STEP } from '../store/eviction.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, CREDIT, DEBT, NO_ROW } from '../store/key-table.ts'
import { reorderKey } from '../store/reorder-counts.ts'
import { inOrder, type Order, orderBetween } from '../tables/limit-roles.ts'
import { withoutFutureCounts } from './future-counts.ts'
import { mergeDates } from './merge-dates.ts'
import { OverlappingEntries } from './overlapping-entries.ts'
import { ReceivedWorth } from './received-worth.ts'

/** The table for these counts, if this node can have it. */
type FindTable = (block: CountsBlock) => KeyStore | undefined

/** Called for each key for which another node has given tokens back. */
export type OnCredit = (rule: string, hashHi: number, hashLo: number, nowMs: number) => void
/** Called when counts arrive with tokens that another node has taken. */
export type OnUse = (rule: string, hashHi: number, hashLo: number) => void

/**
 * Merges counts from a peer into the stores of their rules. Every entry is fully validated before
 * it changes any state. Rejected entries are counted (invariant 23).
 */
export class CountsMerger {
  readonly #actors: ActorTable
  readonly #findTable: FindTable
  /** How far clocks differ without a fault. Slow limits take counts from further ahead: see `latestSlice`. */
  readonly #aheadMsMax: number
  readonly #onCredit: OnCredit
  readonly #onUse: OnUse
  readonly #hasAllotments: (table: string) => boolean
  #result: MutableMergeResult = emptyResult()
  #mayExceedLimits = false
  #hasAuthor = false
  #overlapping: OverlappingEntries | undefined
  /** See `#retainActors`. */
  #numbers: readonly number[] = []
  /** For the present block, once its table is full. */
  #worth: ReceivedWorth | undefined

  constructor(
    actors: ActorTable,
    findTable: FindTable,
    aheadMsMax: number,
    onCredit: OnCredit,
    onUse: OnUse,
    hasAllotments: (table: string) => boolean,
  ) {
    this.#actors = actors
    this.#findTable = findTable
    this.#aheadMsMax = aheadMsMax
    this.#onCredit = onCredit
    this.#onUse = onUse
    this.#hasAllotments = hasAllotments
  }

  /**
   * With an `author`, the message may only contain entries of the author's own actors.
   * `mayExceedLimits`: the counts come from a node with other rules, so they may be above this
   * node's limits.
   */
  merge(
    counts: Counts,
    author: NodeId | undefined,
    nowMs: number,
    mayExceedLimits = false,
  ): MergeResult {
    this.#result = emptyResult()
    this.#mayExceedLimits = mayExceedLimits
    this.#hasAuthor = author !== undefined
    this.#numbers = this.#retainActors(counts, author)
    for (const block of counts.blocks) this.#mergeBlock(block, nowMs)
    for (const number of this.#numbers) if (number >= 0) this.#actors.release(number)
    return this.#result
  }

  /**
   * This node's numbers of the message's actors, retained while the message is read. Negative for
   * actors whose entries are not merged.
   */
  #retainActors(counts: Counts, author: NodeId | undefined): number[] {
    return counts.actors.map((actor) => {
      if (author !== undefined && actor.node !== author) return FORGED
      // Only this node writes the counts of its current incarnation. Counts of an earlier
      // incarnation are merged.
      if (this.#actors.isOwn(actor)) return OWN
      const number = this.#actors.register(actor)
      if (number === undefined) return UNTRACKED
      this.#actors.retain(number)
      return number
    })
  }

  #mergeBlock(block: CountsBlock, nowMs: number): void {
    const table = this.#findTable(block)
    const store = table?.hasSlices(block.sliceMs) ? table : undefined
    const limits = block.sliceMs.length
    for (let at = 0; at < block.entries.length;) {
      const end = entryEnd(block.entries, at, limits)
      if (store === undefined) this.#result.foreign += 1
      else {
        const order = this.#orderOfEntry(store, block, at)
        if (order === undefined) this.#mergeEntry(store, block, at, nowMs)
        else this.#mergeEntry(store, reorderedEntry(block, at, order), 0, nowMs)
      }
      at = end
    }
    this.#mergeOverlapping(nowMs)
    this.#worth = undefined
  }

  #mergeOverlapping(nowMs: number): void {
    const entries = this.#overlapping
    if (entries === undefined) return
    this.#overlapping = undefined
    const tokens = entries.merge(
      (block, at) => this.#makeRoom(entries.store, entries.key, block, at, nowMs, true),
      nowMs,
    )
    if (entries.dropped) this.#dropOfKey(entries.store, entries.key, entries.dropped, nowMs)
    if (tokens === 0) return
    const { store, key, isCredit } = entries
    this.#result.raised += 1
    if (isCredit) this.#onCredit(store.tableName, store.table.hi(key), store.table.lo(key), nowMs)
    else this.#onUse(store.tableName, store.table.hi(key), store.table.lo(key))
    if (!store.table.hasFlag(key, ACTING))
      applyUseOfPeer({ store, row: key }, { tokens, isCredit }, nowMs)
  }

  /**
   * Evicts a key for the entry at `at`, if the table is full and has one that is worth less. New counts of
   * their author also replace an equal one, like their check: no node sends them again.
   */
  #makeRoom(
    store: KeyStore,
    key: number,
    block: CountsBlock,
    at: number,
    nowMs: number,
    overlaps = false,
  ): void {
    if (!store.table.isFull) return
    this.#worth ??= new ReceivedWorth(store, this.#numbers)
    const worth = this.#worth.of(key, block, at, overlaps, nowMs)
    const { evicted } = store
    store.evictKey(key, nowMs, this.#hasAuthor ? worth + WORTH_STEP : worth)
    if (store.evicted > evicted) this.#drop(1)
  }

  #dropOfKey({ eviction, table }: KeyStore, key: number, entries: number, nowMs: number): void {
    eviction.recordLoss(table.hi(key), table.lo(key), nowMs)
    this.#drop(entries)
  }

  #drop(entries: number): void {
    this.#result.foreign += entries
    this.#result.dropped = (this.#result.dropped ?? 0) + entries
  }

  /** How an entry must be reordered to fit the counts that this node has of its key. */
  #orderOfEntry(store: KeyStore, { entries, roles }: CountsBlock, at: number): Order | undefined {
    if (roles === undefined) return undefined
    const key = store.table.find(entries[at] as number, entries[at + 1] as number)
    if (key !== NO_ROW && this.#adoptsOrder(store, key)) return undefined
    return orderBetween(store, roles, (key === NO_ROW ? store : store.ofKey(key)).roles)
  }

  /**
   * Whether a key of a shared table takes the order of the message. A replica follows the node that
   * counts, so that it has the roles of the key's present limits, and need not reorder each entry.
   */
  #adoptsOrder(store: KeyStore, key: number): boolean {
    if (!store.isShared || store.table.hasFlag(key, ACTING)) return false
    return this.#hasAuthor || store.ofKey(key).roles === undefined
  }

  #mergeEntry(store: KeyStore, block: CountsBlock, at: number, nowMs: number): void {
    const { entries } = block
    const actor = this.#numbers[entries[at + 2] as number] ?? FORGED
    if (actor === OWN) return
    if (actor === FORGED) this.#result.violations += 1
    else if (actor === UNTRACKED) this.#drop(1)
    else {
      const present = withoutFutureCounts(store, block, at, nowMs, this.#aheadMsMax)
      if (present !== undefined) {
        this.#result.future += 1
        if (present.entries.slice(3).some(Boolean)) this.#mergeEntry(store, present, 0, nowMs)
        return
      }
      const hi = entries[at] as number
      const lo = entries[at + 1] as number
      const isCredit = this.#actors.isCredit(actor)
      if (this.#overlapping?.belongTo(hi, lo, isCredit) === false) this.#mergeOverlapping(nowMs)
      const hasNoMaximum = isCredit || this.#actors.scope(actor).isSummary
      if (!this.#isPlausible(store, block, at, hasNoMaximum, nowMs)) return
      let key = store.table.find(hi, lo)
      if (key === NO_ROW) {
        this.#makeRoom(store, NO_ROW, block, at, nowMs)
        key = store.addKey(hi, lo, actor)
      }
      if (key === NO_ROW) {
        store.eviction.recordLoss(hi, lo, nowMs)
        this.#drop(1)
      } else this.#mergeIntoKey(store, key, actor, block, at, nowMs)
    }
  }

  #mergeIntoKey(
    store: KeyStore,
    key: number,
    actor: number,
    block: CountsBlock,
    at: number,
    nowMs: number,
  ): void {
    const isCredit = this.#actors.isCredit(actor)
    if (block.roles && this.#adoptsOrder(store, key)) reorderKey(store, key, block.roles, nowMs)
    if (overlapsRow(store, key, actor)) {
      this.#overlapping ??= new OverlappingEntries(store, key, isCredit)
      this.#overlapping.add(actor, block, at)
      return
    }
    let row = store.table.findActorRow(key, actor)
    if (row === NO_ROW) {
      this.#makeRoom(store, key, block, at, nowMs)
      row = addActorRow(store, key, actor)
    }
    if (row === NO_ROW) {
      this.#dropOfKey(store, key, 1, nowMs)
      return
    }
    mergeDates(store, row, block, at, nowMs)
    // The limits matter only for the bucket of a key that this node decides.
    const isActing = store.table.hasFlag(key, ACTING)
    const place = { store: isActing ? store.ofKey(key) : store, row: key }
    const tokens = this.#applyEntry(place, row, block, at, nowMs)
    if (tokens > 0 && !isCredit) this.#onUse(block.rule, store.table.hi(key), store.table.lo(key))
    if (!isActing && tokens > 0)
      applyUseOfPeer(place, { tokens, isCredit, isDebt: store.table.hasFlag(row, DEBT) }, nowMs)
    if (isActing && isCredit && tokens > 0) subtractUncounted(place, tokens, nowMs)
  }

  /**
   * Whether an entry contains live counts and none that is impossible. A valid count of a slice is
   * at most the limit's `sliceCountMax`, plus the tokens that were given back and admitted again; see
   * `returnedTokens`. A slice in which other limits may have applied has no maximum.
   */
  #isPlausible(
    store: KeyStore,
    block: CountsBlock,
    at: number,
    hasNoMaximum: boolean,
    nowMs: number,
  ): boolean {
    const { entries } = block
    let cursor = at + 3
    let isLive = false
    for (let index = 0; index < store.limits.length; index++) {
      const limit = store.limits[index] as Limit
      const first = (block.base[index] as number) + (entries[cursor] as number)
      const last = first + (entries[cursor + 1] as number) - 1
      const end = cursor + 2 + (entries[cursor + 1] as number)
      const oldest = oldestLive(limit, sliceAt(limit, nowMs))
      for (let position = cursor + 2; position < end; position++) {
        const count = entries[position] as number
        if (hasNoMaximum || count <= limit.sliceCountMax) continue
        const slice = first + position - cursor - 2
        // The credits of an expired slice may be unknown. Its counts are ignored, too.
        if (slice < oldest || mayHaveOtherLimits(store.limits[index] as Limit, slice)) continue
        if (count > limit.sliceCountMax + returnedTokens(store, index, slice, entries, at, nowMs)) {
          if (!this.#acceptsExcess(store, nowMs)) return false
        }
      }
      if (last >= oldest && last >= first) isLive = true
      cursor = end
    }
    if (!isLive) this.#result.expired += 1
    return isLive
  }

  /** Only a node whose rules differ may admit more than these limits allow. That is no debt. */
  #acceptsExcess(store: KeyStore, nowMs: number): boolean {
    if (!this.#mayExceedLimits) {
      this.#result.violations += 1
      return false
    }
    const untilMs = nowMs + this.#aheadMsMax
    store.changeLimits(
      store.limits.map((limit) => {
        return limitOf({ ...limit, sinceMs: Math.max(limit.sinceMs ?? 0, untilMs) })
      }),
    )
    return true
  }

  /**
   * Merges an entry. Late counts also raise the acting owner's bucket. Returns the new tokens, by the
   * limit with the most.
   */
  #applyEntry(place: TableRow, row: number, block: CountsBlock, at: number, nowMs: number): number {
    const { store, row: key } = place
    const { entries } = block
    const isActing = store.table.hasFlag(key, ACTING)
    const isCredit = store.table.hasFlag(row, CREDIT)
    const isOfHolder =
      isActing && store.partitionMultiplier(key) > 1 && this.#hasAllotments(block.rule)
    let most = 0
    let cursor = at + 3
    for (let index = 0; index < store.limits.length; index++) {
      const limit = store.limits[index] as Limit
      const oldest = oldestLive(limit, sliceAt(limit, nowMs))
      const first = (block.base[index] as number) + (entries[cursor] as number)
      const n = entries[cursor + 1] as number
      const start = cursor + 2
      cursor = start + n
      const skip = Math.max(0, oldest - first)
      if (!hasNewCounts(store, row, index, first + skip, entries, start + skip, cursor)) continue
      const before = isActing ? beforeMerge(place, index, nowMs) : undefined
      let tokens = 0
      let newest = first
      for (let offset = skip; offset < n; offset++) {
        const received = entries[start + offset] as number
        const added = store.raiseCount(row, index, first + offset, received)
        if (added > 0) newest = first + offset
        tokens += added
      }
      this.#result.raised += 1
      most = Math.max(most, tokens)
      if (isCredit) this.#onCredit(block.rule, store.table.hi(key), store.table.lo(key), nowMs)
      if (before) applyLateCounts(before, { tokens, isCredit, isOfHolder, slice: newest }, nowMs)
    }
    return most
  }
}

/**
 * Whether the slice began before this node had the limit. A count in it may come from a higher limit.
 * A false one can only make this node stricter, like any other false count.
 */
function mayHaveOtherLimits(limit: Limit, slice: number): boolean {
  const { sinceMs = 0 } = limit
  return sinceMs > 0 && Number.isFinite(sinceMs) && slice <= sliceAt(limit, sinceMs)
}

type MutableMergeResult = { -readonly [Field in keyof MergeResult]: MergeResult[Field] }

function emptyResult(): MutableMergeResult {
  return { raised: 0, expired: 0, future: 0, foreign: 0, violations: 0 }
}

/** Whether any of these counts, for slices from `slice` on, is above the stored one. */
function hasNewCounts(
  store: KeyStore,
  row: number,
  limit: number,
  slice: number,
  entries: readonly number[],
  from: number,
  to: number,
): boolean {
  const counters = store.counters[limit] as SlicedCounters
  for (let at = from; at < to; at++) {
    if ((entries[at] as number) > counters.count(row, slice + at - from)) return true
  }
  return false
}

/**
 * Tokens that were given back for the entry's key and may have been admitted again in this slice, as
 * far as this node knows. Tokens given back from earlier slices were in use when this slice began. But
 * a key with other limits before may have used more than its bucket held, so all of that counts. So does
 * everything where windows open with their first use: earlier slices may have tokens of earlier windows.
 */
function returnedTokens(
  store: KeyStore,
  limit: number,
  slice: number,
  entries: readonly number[],
  at: number,
  nowMs: number,
): number {
  const [hi, lo] = [entries[at] as number, entries[at + 1] as number]
  return store.ruleTables.reduce(
    (tokens, other) => {
      const key = other === store ? NO_ROW : other.table.find(hi, lo)
      return key === NO_ROW ? tokens : tokens + allCreditedTokens(other, key, nowMs)
    },
    creditedIn(store, store.table.find(hi, lo), limit, slice, nowMs),
  )
}

function creditedIn(store: KeyStore, key: number, limit: number, slice: number, nowMs: number) {
  if (key === NO_ROW) return 0
  const { algorithm } = store.limits[limit] as Limit
  return algorithm.opensOnFirstHit
    ? allCreditedTokens(store, key, nowMs)
    : creditedTokens(store, key, limit, slice)
}

/** Placeholders for the numbers of actors whose entries are not merged. */
const FORGED = -1
const UNTRACKED = -2
const OWN = -3

/** A block with only the entry that starts at `at`, and with its limits in this order. */
function reorderedEntry(
  { rule, sliceMs, base, entries }: CountsBlock,
  at: number,
  order: Order,
): CountsBlock {
  const counts = order.flatMap((from) =>
    entries.slice(entryEnd(entries, at, from), entryEnd(entries, at, from + 1)),
  )
  return {
    rule,
    sliceMs,
    base: inOrder(base, order),
    entries: [...entries.slice(at, at + 3), ...counts],
  }
}

/** Where the entry that starts at `at` ends. The decoder has checked that it is complete. */
export function entryEnd(entries: readonly number[], at: number, limits: number): number {
  let cursor = at + 3
  for (let limit = 0; limit < limits; limit++) cursor += 2 + (entries[cursor + 1] as number)
  return cursor
}
