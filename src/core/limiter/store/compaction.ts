import { COUNT_MAX, oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import {
  compareScopes,
  distinctSum,
  overlap,
  type Scope,
  type StartRange,
  summaryOf,
} from '../../../../crdt/summary.ts'
import { combineDates } from '../../../../crdt/use-dates.ts'
import { replaceRows } from './actor-rows.ts'
import type { KeyStore } from './key-store.ts'
import { NO_ROW } from './key-table.ts'

/**
 * Replaces the rows of ended processes by summaries: see `crdt/summary.ts`.
 *
 * Invariant: no rows of a key overlap, so all other code adds them up. The exception is a process
 * that runs although a summary covers its start. It keeps its rows.
 */

/** Replaces each actor of a key for which `rangeOf` has a range by the summary of that range. */
export function compactKey(
  store: KeyStore,
  key: number,
  rangeOf: (scope: Scope) => StartRange | undefined,
  nowMs: number,
): void {
  const { table, actors } = store
  for (let row = key; row !== NO_ROW; row = table.next(row)) {
    const scope = actors.scope(table.actor(row))
    const range = rangeOf(scope)
    if (range === undefined || actors.isRunning(table.actor(row))) continue
    row = summarise(store, key, { ...scope, ...range, isSummary: true }, nowMs) ?? row
  }
}

/** Whether a row of this actor would overlap another one of the key. */
export function overlapsRow({ table, actors }: KeyStore, key: number, actor: number): boolean {
  if (!actors.hasSummaries) return false
  for (let row = key; row !== NO_ROW; row = table.next(row)) {
    const other = table.actor(row)
    if (other === actor || !overlap(actors.scope(actor), actors.scope(other))) continue
    if (!actors.isRunning(actor) && !actors.isRunning(other)) return true
  }
  return false
}

/** Restores the invariant after counts from elsewhere were added to a key. */
export function removeOverlaps(store: KeyStore, key: number, nowMs: number): void {
  const { table, actors } = store
  for (let row = key; row !== NO_ROW; row = table.next(row)) {
    const scope = actors.scope(table.actor(row))
    if (scope.isSummary && overlapsRow(store, key, table.actor(row)))
      row = summarise(store, key, scope, nowMs) ?? row
  }
}

/**
 * Replaces all rows in a scope by one, and returns it. The scope grows by summaries that it covers only
 * in part. Returns undefined if there is no room for a further actor, or for the sum.
 */
function summarise(store: KeyStore, key: number, scope: Scope, nowMs: number): number | undefined {
  const { table, actors } = store
  const scopeAt = (row: number) => actors.scope(table.actor(row))
  const rows: number[] = []
  let { fromMs, toMs } = scope
  for (let row = key; row !== NO_ROW; row = table.next(row)) {
    if (!overlap(scope, scopeAt(row)) || actors.isRunning(table.actor(row))) continue
    rows.push(row)
    fromMs = Math.min(fromMs, scopeAt(row).fromMs)
    toMs = Math.max(toMs, scopeAt(row).toMs)
  }
  if (fromMs < scope.fromMs || toMs > scope.toMs)
    return summarise(store, key, { ...scope, fromMs, toMs }, nowMs)
  const sorted = rows.toSorted((a, b) => compareScopes(scopeAt(a), scopeAt(b)))
  const scopes = sorted.map(scopeAt)
  const rings = store.counters.map((counters) => {
    const current = sliceAt(counters.slicing, nowMs)
    const first = oldestLive(counters.slicing, current)
    const tokens: number[] = []
    // The clock of a writer may have been ahead.
    for (let slice = first; slice <= current + 1; slice++)
      tokens.push(distinctSum(scopes, (at) => counters.count(sorted[at] as number, slice)))
    return { first, tokens }
  })
  const overflows = rings.some(({ tokens }) => tokens.some((count) => count > COUNT_MAX))
  if (overflows && !rows.some((row) => overlapsRow(store, key, table.actor(row)))) return undefined
  const range = { fromMs, toMs, isRestored: scopes.every(({ isRestored }) => isRestored) }
  const summary = actors.register(summaryOf(range, actors.get(table.actor(rows[0] as number))))
  if (summary === undefined) return undefined
  const { dates } = store
  const sumOf = (tokens: readonly number[]) => distinctSum(scopes, (at) => tokens[at] as number)
  const ofRows = dates === undefined ? [] : sorted.map((row) => dates.get(row))
  const row = replaceRows(store, rows, summary, rings, nowMs)
  dates?.raise(row, combineDates(dates.dating, ofRows, sumOf))
  return row
}
