import { areActorsOfOneProcess } from '../../../../crdt/node-id.ts'
import type { SliceDigest } from '../../../../crdt/slice-digest.ts'
import {
  oldestLive,
  type SlicedCounters,
  type SlicedTokens,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { inOrder, type Order } from '../tables/limit-roles.ts'
import { ELSEWHERE } from './actor-table.ts'
import type { KeyMemory } from './key-memory.ts'
import { CREDIT, DEBT, NO_ROW } from './key-table.ts'

/**
 * A key has one row of counts for each actor. These functions add, change and remove such rows, so
 * that the digests contain exactly their counts, and each row holds one reference to its actor.
 */

/** The parts of a `KeyStore` that hold its counts. */
interface Rows extends Pick<KeyMemory, 'table' | 'dates' | 'actors'> {
  readonly counters: readonly SlicedCounters[]
  readonly digests: readonly SliceDigest[]
}

/** Adds a further row to a key. NO_ROW if the table is full. */
export function addActorRow(store: Rows, key: number, actor: number): number {
  const row = initialiseRow(store, store.table.addActorRow(key, actor), actor)
  if (row !== NO_ROW && continuesPenalty(store, key, row)) store.table.setFlag(row, DEBT)
  return row
}

/** Initialises a row that was just created for an actor. Accepts NO_ROW. */
export function initialiseRow({ table, actors }: Rows, row: number, actor: number): number {
  if (row === NO_ROW) return row
  actors.retain(actor)
  table.setFlag(row, actors.rowFlags(actor))
  return row
}

/**
 * Release 0.3.0 has no actors for debts. A second row of the same process contains one. Such an actor
 * cannot be renamed when a file is read: peers would send the row under its former name, and both would count.
 */
function continuesPenalty({ table, actors }: Rows, key: number, row: number): boolean {
  const actor = actors.get(table.actor(row))
  for (let other = key; other !== NO_ROW && !actor.credit; other = table.next(other)) {
    if (table.hasFlag(other, CREDIT | DEBT)) continue
    if (areActorsOfOneProcess(actor, actors.get(table.actor(other)))) return true
  }
  return false
}

/** Call it after each change of a count. */
export function updateDigest(
  store: Rows,
  row: number,
  index: number,
  slice: number,
  change: number,
): void {
  const { table } = store
  const actor = table.actor(row)
  if (actor === ELSEWHERE) return
  const tag = store.actors.tag(actor)
  const digest = store.digests[index] as SliceDigest
  digest.add(table.hi(row), table.lo(row), tag, slice, change)
}

/** Removes the row behind `row`: the counts of one actor. */
export function removeNextRow(store: Rows, row: number, nowMs: number): void {
  clearRow(store, store.table.next(row), nowMs)
  store.table.removeNextRow(row)
}

/** Clears a row that is about to be freed. */
export function clearRow(store: Rows, row: number, nowMs: number): void {
  clearRings(store, row, nowMs)
  store.dates?.clear(row)
  store.actors.release(store.table.actor(row))
}

/** Replaces rows of one key, given in their order, by one row of `actor`. Returns that row. */
export function replaceRows(
  store: Rows,
  rows: readonly number[],
  actor: number,
  rings: readonly SlicedTokens[],
  nowMs: number,
): number {
  const { table, actors } = store
  const first = rows[0] as number
  actors.retain(actor)
  for (let row = first, next = 1; next < rows.length;) {
    if (table.next(row) !== rows[next]) row = table.next(row)
    else {
      removeNextRow(store, row, nowMs)
      next += 1
    }
  }
  clearRow(store, first, nowMs)
  table.setActor(first, actor)
  fillRings(store, initialiseRow(store, first, actor), rings)
  actors.release(actor)
  return first
}

/** Moves the counts of one row between rings of the same size. */
export function reorderRings(store: Rows, row: number, order: Order, nowMs: number): void {
  const rings = inOrder(store.counters, order).map((counters): SlicedTokens => {
    const { slicing } = counters
    const first = oldestLive(slicing, counters.newest(row, sliceAt(slicing, nowMs)))
    const countAt = (_: unknown, at: number) => counters.count(row, first + at)
    return { first, tokens: Array.from({ length: slicing.slices }, countAt) }
  })
  clearRings(store, row, nowMs)
  fillRings(store, row, rings)
}

function clearRings(store: Rows, row: number, nowMs: number): void {
  for (let index = 0; index < store.counters.length; index++) {
    const counters = store.counters[index] as SlicedCounters
    const newest = counters.newest(row, sliceAt(counters.slicing, nowMs))
    for (let age = 0; age < counters.slicing.slices; age++) {
      const count = counters.count(row, newest - age)
      if (count !== 0) updateDigest(store, row, index, newest - age, -count)
    }
    counters.clear(row)
  }
}

function fillRings(store: Rows, row: number, rings: readonly SlicedTokens[]): void {
  for (const [index, { first, tokens }] of rings.entries()) {
    for (const [at, count] of tokens.entries()) {
      const rise = (store.counters[index] as SlicedCounters).raise(row, first + at, count)
      if (rise > 0) updateDigest(store, row, index, first + at, rise)
    }
  }
}
