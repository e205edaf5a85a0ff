import { COUNT_MAX, type SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { countsPenalties } from '../adjustments/permits.ts'
import { sliceToCount } from '../algorithms/billing-window.ts'
import type { Limit } from '../limit.ts'
import { DEBT_ACTORS, OWN_ACTORS, SELF } from '../store/actor-table.ts'
import { creditedTokens } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/**
 * Takes tokens even if there is not enough room. The key then owes the missing tokens. In a partition
 * they cost as much as those of a check, because a refund returns as much.
 *
 * `isSlot`: the tokens are used only when they are refilled, so they are counted as no debt.
 */
export function takePenalty(
  store: KeyStore,
  row: number,
  cost: number,
  isSlot: boolean,
  nowMs: number,
): void {
  const weight = store.partitionMultiplier(row)
  for (const [index, limit] of store.limits.entries()) {
    if (!countsPenalties(limit, store.limits)) continue
    const { tokenUnits, debtUnitsMax } = limit
    const level = store.level(row, index, nowMs)
    const owed = Math.min(level + Math.ceil(weight * cost * tokenUnits), debtUnitsMax)
    const taken = Math.max(0, Math.min(cost, Math.ceil((owed - level) / tokenUnits)))
    // The debt of a window ends with the window, so the counts need not mark it.
    const mayOwe = limit.drainPerMs > 0 && !isSlot
    const room = Math.floor((limit.capacityUnits - level) / (weight * tokenUnits))
    const debt = mayOwe ? Math.max(0, taken - Math.max(0, room)) : 0
    countPenalty(store, row, index, { cost, taken, debt }, nowMs)
    store.setLevel(row, index, Math.max(level, owed), nowMs)
  }
  store.markDirty(row, cost)
}

/** The tokens of a penalty under one limit. */
interface PenaltyTokens {
  readonly cost: number
  /** Less than `cost` if the bucket has reached its largest debt. */
  readonly taken: number
  /** Those of the taken tokens that are beyond the burst. */
  readonly debt: number
}

/**
 * Writes a penalty into the counts: its debt under the actors for debts, and the rest like an
 * admission. Peers reject a count above the limit, so tokens for which one actor has no room continue
 * under the next. Tokens that fit into none of them are owed only at this node.
 */
export function countPenalty(
  store: KeyStore,
  key: number,
  index: number,
  tokens: PenaltyTokens,
  nowMs: number,
  slice = sliceToCount(store.limits[index] as Limit, store, key, index, nowMs),
): void {
  // The usual key has one row, which is this node's and has room.
  const { table } = store
  const isOwnRow = table.actor(key) === SELF && table.next(key) === NO_ROW
  const sum = (store.counters[index] as SlicedCounters).count(key, slice) + tokens.cost
  const isPlain = tokens.debt === 0 && tokens.taken === tokens.cost
  if (isOwnRow && isPlain && sum <= validCountMax(store, index))
    store.raiseCount(key, index, slice, sum, nowMs)
  else countAmongActors(store, key, index, tokens, nowMs, slice)
}

function countAmongActors(
  store: KeyStore,
  key: number,
  index: number,
  { cost, taken, debt }: PenaltyTokens,
  nowMs: number,
  slice: number,
): void {
  const counters = store.counters[index] as SlicedCounters
  const countMax = validCountMax(store, index) + creditedTokens(store, key, index, slice)
  const count = (actors: readonly number[], tokens: number) => {
    let counted = 0
    for (const actor of actors) {
      const row = counted < tokens ? store.ensureActorRow(key, actor, nowMs) : NO_ROW
      if (row === NO_ROW) break
      const raised = Math.min(countMax, counters.count(row, slice) + tokens - counted)
      counted += store.raiseCount(row, index, slice, raised, nowMs)
    }
    return counted
  }
  // Tokens beyond the largest debt are counted up to one valid count, because other limits of the key
  // may have room for them later.
  const rows = OWN_ACTORS.map((actor) => store.table.findActorRow(key, actor))
  const known = counters.sum(
    rows.filter((row) => row !== NO_ROW),
    slice,
  )
  const tokens = Math.max(taken, Math.min(cost, countMax - known))
  count(OWN_ACTORS, tokens - count(DEBT_ACTORS, debt))
}

/**
 * The highest count that a penalty may write into a slice without credits. A window that opens on its first
 * use may end in this slice, so the penalty takes only one burst and leaves room for the next window.
 */
function validCountMax(store: KeyStore, index: number): number {
  const { algorithm, policy, sliceMs, drainPerMs, tokenUnits } = store.limits[index] as Limit
  // Not `sliceCountMax`: a node also accepts the counts of its former limits, and any count in a table
  // that it has got from a peer before the rule changed here. Other peers may accept neither.
  const byPolicy = policy.burst + Math.ceil((drainPerMs * sliceMs) / tokenUnits)
  return store.isShared && !algorithm.opensOnFirstHit ? COUNT_MAX : byPolicy
}
