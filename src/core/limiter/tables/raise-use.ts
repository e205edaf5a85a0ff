import { type Actor, CARRIER, debtActorsOf } from '../../../../crdt/node-id.ts'
import { type SlicedCounters, type SlicedTokens, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { combineDates, datesOfUse, type UseDates } from '../../../../crdt/use-dates.ts'
import { countsPermits } from '../adjustments/permits.ts'
import { alignedWindow } from '../algorithms/aligned-window.ts'
import { neededMs } from '../changes/source-limit.ts'
import {
  forEachUse,
  lastUseMs,
  sourceIndexOfKey,
  type TableRow,
  usedElsewhere,
} from '../changes/use-elsewhere.ts'
import type { KeyHash } from '../key-hash.ts'
import { noteLastUse, stopDeciding } from '../level/take-over.ts'
import type { Limit } from '../limit.ts'
import type { Limiter } from '../limiter.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { reorderKey } from '../store/reorder-counts.ts'
import { datedLimit } from '../store/row-layout.ts'
import { longestOf } from './key-limits.ts'
import type { RuleState } from './rule-state.ts'

/** A key in a counter. Each counter hashes the text of a key differently. */
export interface KeyInCounter {
  readonly counter: RuleState
  readonly hash: KeyHash
}

/** A key whose counts can all be read, even if the limits of its counter have just changed. */
export function keyIn(counter: RuleState, hash: KeyHash, nowMs: number): KeyInCounter {
  counter.tables?.completeCopy(hash, nowMs)
  return { counter, hash }
}

/** The rows of the key in all tables of its counter. */
export function rowsOf({ counter: { store, tables }, hash }: KeyInCounter): readonly TableRow[] {
  const row = store.table.find(hash.hi, hash.lo)
  const others = tables?.otherRows(store, hash) ?? []
  return row === NO_ROW ? others : [{ store: store.ofKey(row), row }, ...others]
}

/** Whether this node has counts of the key. They stay after its tokens were returned. */
export function hasCounts(key: KeyInCounter): boolean {
  return rowsOf(key).length > 0
}

/**
 * Whether one of the `sources` has counted more tokens of the key than `target`. Only the longest limit
 * can say that, because the times of older use are estimates.
 */
export function lacksUse(
  limiter: Limiter,
  target: KeyInCounter,
  sources: readonly KeyInCounter[],
  nowMs: number,
): boolean {
  const limit = longestOfTokens(storeFor(limiter, target, sources).limits)
  return limit !== undefined && missingUse(limit, target, sources, nowMs).tokens.some(Boolean)
}

/**
 * Raises the use of a key in `target` to the most that one of the `sources` has counted. The missing
 * tokens become counts of `CARRIER`, in the slices in which they were used. The sources stay unchanged,
 * and a second call adds nothing. Permits do not move.
 *
 * Returns the key in the table that has changed. Gossip sends only a node's own counts, so the caller
 * has to send these.
 */
export function raiseUse(
  limiter: Limiter,
  target: KeyInCounter,
  sources: readonly KeyInCounter[],
  nowMs: number,
): TableRow | undefined {
  // After a change of the rule, this completes the copy of the key into its new table.
  target.counter.claim(target.hash, nowMs)
  if (!lacksUse(limiter, target, sources, nowMs)) return undefined
  const store = storeFor(limiter, target, sources)
  const missing = store.limits.map((limit) => missingUse(limit, target, sources, nowMs))
  const usedMs = [target, ...sources]
    .flatMap(rowsOf)
    .map((one) => lastUseMs(one.store, one.row, nowMs))
  const dates = missingDates(store, target, sources, nowMs)
  // The next check derives the levels from the counts, as a new owner does.
  for (const { store: other, row } of rowsOf(target)) {
    if (other.table.hasFlag(row, ACTING))
      stopDeciding(other, row, nowMs, lastUseMs(other, row, nowMs))
  }
  const key = store.ensureKey(target.hash.hi, target.hash.lo, SELF, nowMs)
  if (key === NO_ROW) return undefined
  reorderKey(store, key, store.roles, nowMs)
  for (const [index, { first, tokens, owed }] of missing.entries()) {
    if (countsPermits(store.limits[index] as Limit)) continue
    const debts = tokens.map((count, at) => Math.min(count, owed[at] ?? 0))
    const others = tokens.map((count, at) => count - (debts[at] ?? 0))
    addCounts(limiter, { store, row: key }, CARRIER, index, { first, tokens: others }, nowMs)
    addCounts(limiter, { store, row: key }, DEBT_CARRIER, index, { first, tokens: debts }, nowMs)
  }
  for (const row of store.rows(key).debits) {
    const { node, incarnation } = store.actors.get(store.table.actor(row))
    if (store.dates && dates && node === CARRIER.node && incarnation === CARRIER.incarnation)
      store.dates.raise(row, combineDates(store.dates.dating, [store.dates.get(row), dates]))
  }
  noteLastUse(store, key, Math.max(...usedMs))
  return { store, row: key }
}

/** The dates of the use that `target` lacks. Undefined if `store` keeps no dates. */
function missingDates(
  { limits }: KeyStore,
  target: KeyInCounter,
  sources: readonly KeyInCounter[],
  nowMs: number,
): UseDates | undefined {
  const limit = datedLimit(limits)
  const dating = limit?.calendar?.dating
  if (limit === undefined || dating === undefined) return undefined
  const all = [target, ...sources].map((key) => {
    const uses: UseDates[] = []
    for (const place of rowsOf(key)) {
      const index = sourceIndexOfKey(limit, place, nowMs)
      if (index < 0) continue
      forEachUse(place, index, nowMs, (tokens, atMs) => uses.push(datesOfUse(dating, tokens, atMs)))
    }
    return combineDates(dating, uses)
  })
  return combineDates(dating, all, (tokens) => Math.max(...tokens) - (tokens[0] as number))
}

const DEBT_CARRIER = debtActorsOf(CARRIER)[0] as Actor

function addCounts(
  { actors }: Limiter,
  { store, row: key }: TableRow,
  actor: Actor,
  index: number,
  { first, tokens }: SlicedTokens,
  nowMs: number,
): void {
  const number = tokens.some(Boolean) ? actors.register(actor) : undefined
  if (number === undefined) return
  // Making room may remove the last other row of the actor.
  actors.retain(number)
  const row = store.ensureActorRow(key, number, nowMs)
  actors.release(number)
  if (row === NO_ROW) return
  const { sliceCountMax } = store.limits[index] as Limit
  for (const [at, count] of tokens.entries()) {
    const counted = (store.counters[index] as SlicedCounters).count(row, first + at)
    store.raiseCount(row, index, first + at, Math.min(sliceCountMax, counted + count))
  }
}

/** The table of the target that gets the missing tokens. It remembers them as long as the sources do. */
function storeFor(
  limiter: Limiter,
  { counter }: KeyInCounter,
  sources: readonly KeyInCounter[],
): KeyStore {
  const longest = longestOfTokens(sources.flatMap(rowsOf).flatMap(({ store }) => store.limits))
  return (
    limiter.tablesOf(counter.rule.name)?.sharedStore(counter.rule.limits, longest) ?? counter.store
  )
}

function longestOfTokens(limits: readonly Limit[]): Limit | undefined {
  return longestOf(limits.filter((limit) => !countsPermits(limit)))
}

/** What `target` lacks in each slice of `limit` from `first` on, and how much of that is a debt. */
function missingUse(
  limit: Limit,
  target: KeyInCounter,
  sources: readonly KeyInCounter[],
  nowMs: number,
) {
  const present = usedElsewhere(limit, rowsOf(target), nowMs)
  const former = sources.map((source) => usedElsewhere(limit, rowsOf(source), nowMs))
  const sinceMs = limit.algorithm === alignedWindow ? nowMs : nowMs - neededMs(limit)
  const firstInUse = Math.max(0, sliceAt(limit, sinceMs) - present.first)
  const missing = (kind: 'tokens' | 'owed') => {
    const since = (used: typeof present, at: number) => sum(used[kind]?.slice(at) ?? [])
    const lackingSince = (at: number) =>
      Math.max(0, ...former.map((used) => since(used, at))) - since(present, at)
    const added = present.tokens.map(() => 0)
    for (let at = added.length - 1, total = 0; at >= 0; at--) {
      // A copy in longer slices makes tokens look newer than they are. The sum over the whole period of
      // the limit shows whether they are really missing.
      const inPeriod = lackingSince(at >= firstInUse ? firstInUse : 0)
      added[at] = Math.max(0, Math.min(lackingSince(at), inPeriod) - total)
      total += added[at] as number
    }
    return added
  }
  return { first: present.first, tokens: missing('tokens'), owed: missing('owed') }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0)
}
