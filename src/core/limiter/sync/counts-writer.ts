import type { Counts, CountsBlock, KeyRef } from '../../../../crdt/counts.ts'
import type { Actor, NodeId } from '../../../../crdt/node-id.ts'
import {
  oldestChanged,
  oldestLive,
  type SlicedCounters,
  type Slicing,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { slicesForDates, wordsOfDates } from '../../../../crdt/use-dates.ts'
import { SLOTS_RULE } from '../modifiers/slot-record.ts'
import { type ActorTable, DEBT_CREDIT, ELSEWHERE, OWN_ACTORS } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { areEqualRoles, mayHaveRoles, type Roles } from '../tables/limit-roles.ts'

export type CountsAuthor =
  { readonly type: 'self' } | { readonly type: 'all'; readonly except: NodeId }

interface OpenBlock extends CountsBlock {
  readonly entries: number[]
}

/** Maximum size of one counts message. */
export interface CountsMessageBounds {
  readonly numbersMax: number
  readonly actorsMax: number
  readonly rulesMax: number
}

/**
 * The slices of a limit that a message can have. They follow from its rings, because the limits of a key may
 * have more or fewer slices than their table.
 */
interface Span {
  readonly counters: SlicedCounters
  readonly dates: KeyStore['dates']
  readonly current: number
  /** The oldest live slice, and the room for dates before it. */
  readonly base: number
  readonly before: number
  /** So many fit into a row of a message. */
  readonly slicesMax: number
}

/** The numbers of the row that a writer is adding. */
const rowCounts: number[] = []

export type NewWriter = (nowMs: number) => CountsWriter

/** The messages that `write` adds for each recipient. */
export function writeByRecipient<Recipient>(
  newWriter: NewWriter,
  nowMs: number,
  write: (writerOf: (recipient: Recipient) => CountsWriter) => void,
): Map<Recipient, Counts[]> {
  const writers = new Map<Recipient, CountsWriter>()
  write((recipient) => {
    let writer = writers.get(recipient)
    if (writer === undefined) {
      writer = newWriter(nowMs)
      writers.set(recipient, writer)
    }
    return writer
  })
  const counts = new Map<Recipient, Counts[]>()
  for (const recipient of writers.keys())
    counts.set(recipient, (writers.get(recipient) as CountsWriter).finish())
  return counts
}

/**
 * Collects rows into counts messages of bounded size. Each message has its own numbering of actors.
 */
export class CountsWriter {
  readonly #actors: ActorTable
  readonly #bounds: CountsMessageBounds
  readonly #nowMs: number
  readonly #messages: Counts[] = []
  // There are few entries, and usually the last one is needed: lists are faster than maps.
  #blocks: OpenBlock[] = []
  #messageActors: Actor[] = []
  /** This node's numbers of the actors in the message. */
  #actorNumbers: number[] = []
  #numbersWritten = 0
  #encodedBlocks = 0
  #rowLength = 0
  /** The last table, and the span of each of its limits. */
  #spannedStore: KeyStore | undefined
  #spans: readonly Span[] = []
  /** The block of the last row. The next row of the same table usually belongs there, too. */
  #last: { readonly store: KeyStore; readonly roles: Roles; readonly block: OpenBlock } | undefined

  constructor(actors: ActorTable, bounds: CountsMessageBounds, nowMs: number) {
    this.#actors = actors
    this.#bounds = bounds
    this.#nowMs = nowMs
  }

  /** Numbers written into the current message. */
  get numbersWritten(): number {
    return this.#numbersWritten
  }

  /** Adds one row's live counts from the slices of `sinceMs` on. Skips a row without counts. */
  addRow(store: KeyStore, row: number, sinceMs: number): void {
    if (store.table.actor(row) === ELSEWHERE) return
    this.#rowLength = 0
    let hasAny = false
    const spans = this.#spansOf(store)
    for (let limit = 0; limit < spans.length; limit++) {
      if (this.#appendCounts(spans[limit] as Span, row, sinceMs)) hasAny = true
    }
    if (!hasAny) return
    const size = 3 + this.#rowLength
    const roles = rolesOfRow(store, row)
    if (this.#isFull(store, roles, size)) this.#finishMessage()
    const { entries } = this.#blockFor(store, roles)
    entries.push(store.table.hi(row))
    entries.push(store.table.lo(row))
    entries.push(this.#actorIndex(row, store))
    for (let at = 0; at < this.#rowLength; at++) entries.push(rowCounts[at] as number)
    this.#numbersWritten += size
  }

  /**
   * Adds these rows of a key to one message, if they fit. A receiver that has replaced them by a summary
   * compares it with their sum.
   */
  addRows(store: KeyStore, rows: readonly number[]): void {
    const { numbersMax, actorsMax } = this.#bounds
    const size = store.counters.reduce(
      (sum, { slicing }) => sum + 2 + slicing.slices + slicesBefore(store, slicing),
      3,
    )
    const fits =
      this.#numbersWritten + rows.length * size <= numbersMax &&
      this.#messageActors.length + rows.length <= actorsMax
    if (rows.length > 1 && !fits) this.#finishMessage()
    for (const row of rows) this.addRow(store, row, 0)
  }

  /** Adds the rows of a key that this node writes. */
  addOwnRows(store: KeyStore, key: number, changedSinceMs: number): void {
    // A record of slots may also change in an earlier slice.
    const sinceMs =
      store.tableName === SLOTS_RULE.name ? 0 : store.dirtyKeys.unsentSinceMs(key, changedSinceMs)
    // Credits may belong to any slice. Without them, the admissions may exceed the valid maximum.
    const { table } = store
    const credit = this.#actors.creditNumber
    for (let row = key; row !== NO_ROW; row = table.next(row)) {
      const actor = table.actor(row)
      if (actor === credit || actor === DEBT_CREDIT) this.addRow(store, row, 0)
    }
    for (let row = key; row !== NO_ROW; row = table.next(row)) {
      if (OWN_ACTORS.includes(table.actor(row))) this.addRow(store, row, sinceMs)
    }
  }

  /** Adds the counts of a key in the current and the previous slice. */
  addRecentRows(store: KeyStore, { hashHi, hashLo }: KeyRef, by: CountsAuthor): void {
    const { table } = store
    const key = table.find(hashHi, hashLo)
    if (key === NO_ROW) return
    // Usually only the receiver has counted the key.
    const isSingleRow = table.next(key) === NO_ROW
    if (isSingleRow && by.type === 'all' && this.#nodeOf(store, key) === by.except) return
    let sliceMs = 0
    for (const limit of store.limits) sliceMs = Math.max(sliceMs, limit.sliceMs)
    if (by.type === 'self') {
      this.addOwnRows(store, key, this.#nowMs - sliceMs)
      return
    }
    for (const row of creditRowsFirst(store, key)) {
      if (this.#nodeOf(store, row) !== by.except) this.addRow(store, row, this.#nowMs - sliceMs)
    }
  }

  #nodeOf({ table }: KeyStore, row: number): NodeId {
    return this.#actors.get(table.actor(row)).node
  }

  finish(): Counts[] {
    if (this.#blocks.length > 0) this.#finishMessage()
    return this.#messages
  }

  /**
   * Appends `[offset, n, count × n]`, from the first to the last slice with a count. Returns
   * whether there is any. A row must fit into one message; if it has too many slices, only the
   * newest are sent.
   */
  #appendCounts(span: Span, row: number, sinceMs: number): boolean {
    const { counters, dates, current, base, before, slicesMax } = span
    // The time of the row's writer may be ahead.
    let last = counters.newest(row, current)
    const fitting = Math.max(current, last) - slicesMax + 1
    const from = Math.max(base, oldestChanged(counters.slicing, sinceMs), fitting)
    const first = counters.nextCounted(row, from)
    while (last > first && counters.count(row, last) === 0) last -= 1
    const hasAny = first <= last
    const lengthWithDates = before + last - base + 1
    if (hasAny && before > 0 && lengthWithDates <= slicesMax && dates?.word(row, 0)) {
      this.#append(0)
      this.#append(lengthWithDates)
      this.#append(0)
      for (let at = 0; at < wordsOfDates(dates.dating); at++) this.#append(dates.word(row, at))
      for (let slice = base - 1; slice < first; slice++) this.#append(0)
    } else {
      this.#append(hasAny ? before + first - base : 0)
      this.#append(hasAny ? last - first + 1 : 0)
    }
    for (let slice = first; slice <= last; slice++) this.#append(counters.count(row, slice))
    return hasAny
  }

  #spansOf(store: KeyStore): readonly Span[] {
    if (store === this.#spannedStore) return this.#spans
    const { dates, limits } = store
    const slicesMax = Math.floor((this.#bounds.numbersMax - 3) / limits.length) - 2
    this.#spannedStore = store
    this.#spans = store.counters.map((counters) => {
      const current = sliceAt(counters.slicing, this.#nowMs)
      const base = oldestLive(counters.slicing, current)
      const before = slicesBefore(store, counters.slicing, base)
      return { counters, dates, current, base, before, slicesMax }
    })
    return this.#spans
  }

  #append(value: number): void {
    rowCounts[this.#rowLength++] = value
  }

  #isFull(store: KeyStore, roles: Roles, size: number): boolean {
    const { numbersMax, actorsMax, rulesMax } = this.#bounds
    return (
      this.#numbersWritten + size > numbersMax ||
      this.#messageActors.length >= actorsMax ||
      (this.#encodedBlocks + encodedBlocks(roles) > rulesMax &&
        this.#findBlock(store, roles) === undefined)
    )
  }

  #findBlock(store: KeyStore, roles: Roles): OpenBlock | undefined {
    return this.#blocks.findLast(({ rule, sliceMs, base, roles: rolesOfBlock }) => {
      if (rule !== store.tableName || !store.hasSlices(sliceMs)) return false
      if (!areEqualRoles(rolesOfBlock, roles)) return false
      // A table that is being copied into another one has more or fewer slices.
      return this.#spansOf(store).every((span, index) => base[index] === span.base - span.before)
    })
  }

  #blockFor(store: KeyStore, roles: Roles): OpenBlock {
    if (this.#last?.store !== store || this.#last.roles !== roles) {
      const block = this.#findBlock(store, roles) ?? this.#addBlock(store, roles)
      this.#last = { store, roles, block }
    }
    return this.#last.block
  }

  #addBlock(store: KeyStore, roles: Roles): OpenBlock {
    const sliceMs = store.limits.map((limit) => limit.sliceMs)
    const base = this.#spansOf(store).map((span) => span.base - span.before)
    const rule = store.tableName
    const block: OpenBlock =
      roles === undefined
        ? { rule, sliceMs, base, entries: [] }
        : { rule, sliceMs, base, entries: [], roles }
    this.#blocks.push(block)
    this.#encodedBlocks += encodedBlocks(roles)
    return block
  }

  #actorIndex(row: number, store: KeyStore): number {
    const actor = store.table.actor(row)
    const last = this.#actorNumbers.length - 1
    if (last >= 0 && this.#actorNumbers[last] === actor) return last
    const known = this.#actorNumbers.lastIndexOf(actor)
    if (known >= 0) return known
    this.#messageActors.push(this.#actors.get(actor))
    return this.#actorNumbers.push(actor) - 1
  }

  #finishMessage(): void {
    if (this.#blocks.length > 0)
      this.#messages.push({ actors: this.#messageActors, blocks: this.#blocks })
    this.#blocks = []
    this.#last = undefined
    this.#encodedBlocks = 0
    this.#messageActors = []
    this.#actorNumbers = []
    this.#numbersWritten = 0
  }
}

/** The room for dates before the `oldest` live slice: see `slicesForDates`. No slice is negative. */
function slicesBefore(
  { dates }: KeyStore,
  { sliceMs }: Slicing,
  oldest = Number.POSITIVE_INFINITY,
): number {
  const slices = dates?.sliceMs === sliceMs ? slicesForDates(dates.dating) : 0
  return slices <= oldest ? slices : 0
}

/** In a frame, the roles of a block take the room of a second block. */
function encodedBlocks(roles: Roles): number {
  return roles === undefined ? 1 : 2
}

/** In a shared table, each key has its own order of limits. */
function rolesOfRow(store: KeyStore, row: number): Roles {
  const { table } = store
  if (!store.isShared || !mayHaveRoles(store.limits)) return store.roles
  return store.ofKey(table.find(table.hi(row), table.lo(row))).roles
}

/** The rows of a key, credits first: without them, the admissions may exceed the valid maximum. */
export function creditRowsFirst(store: KeyStore, key: number): readonly number[] {
  if (key === NO_ROW) return []
  const { debits, credits } = store.rows(key)
  return credits.length === 0 ? debits : [...credits, ...debits]
}
