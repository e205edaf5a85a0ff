import { type SlicedCounters, sliceAt } from '../../../crdt/sliced-counter.ts'
import { currentDecision, overloadedDecision } from './admission.ts'
import type { Decision } from './decision.ts'
import type { KeyHash } from './key-hash.ts'
import type { Limit } from './limit.ts'
import { countsPermits, hasPermitsAndTokens } from './permits.ts'
import { OWN_ACTORS, SELF } from './store/actor-table.ts'
import { creditedTokens } from './store/credit.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW } from './store/key-table.ts'
import { decideFromNowOn } from './store/limit-change.ts'

/**
 * Takes tokens even if there is not enough room. The key then owes the missing tokens. In a partition
 * they cost as much as those of a check, because a refund returns as much.
 */
export function penalise(store: KeyStore, key: KeyHash, cost: number, nowMs: number): Decision {
  const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
  if (row === NO_ROW) return overloadedDecision()
  decideFromNowOn(store, row, nowMs)
  const weight = store.partitionMultiplier(row)
  const sparesPermits = hasPermitsAndTokens(store.limits)
  for (const [index, limit] of store.limits.entries()) {
    if (sparesPermits && countsPermits(limit)) continue
    const { tokenUnits, debtUnitsMax } = limit
    const level = store.level(row, index, nowMs)
    const owed = Math.min(level + Math.ceil(weight * cost * tokenUnits), debtUnitsMax)
    const tokens = { cost, owed: Math.min(cost, Math.ceil((owed - level) / tokenUnits)) }
    countPenalty(store, row, index, tokens, nowMs)
    store.setLevel(row, index, Math.max(level, owed), nowMs)
  }
  store.markDirty(row, cost)
  return currentDecision(store, row, nowMs)
}

/**
 * Writes a penalty into the counts. Peers reject a count above the limit, so a large penalty is
 * spread over this node's actors: see `OWN_ACTORS`. The first counts up to `cost`. The others count
 * only up to `owed`, the debt that the bucket keeps. Tokens that fit into none of them are owed
 * only at this node.
 */
function countPenalty(
  store: KeyStore,
  key: number,
  index: number,
  { cost, owed }: { readonly cost: number; readonly owed: number },
  nowMs: number,
): void {
  const slice = sliceAt(store.limits[index] as Limit, nowMs)
  const countMax = validCountMax(store, key, index, slice)
  let counted = 0
  for (const actor of OWN_ACTORS) {
    const left = (actor === SELF ? cost : owed) - counted
    const row = left > 0 ? store.ensureActorRow(key, actor, nowMs) : NO_ROW
    if (row === NO_ROW) return
    const count = (store.counters[index] as SlicedCounters).count(row, slice)
    counted += store.raiseCount(row, index, slice, Math.min(countMax, count + left))
  }
}

/**
 * The highest count that a penalty may write into a slice. A window that opens on its first use may
 * end in this slice, so the penalty takes only one burst and leaves room for the next window.
 */
function validCountMax(store: KeyStore, key: number, index: number, slice: number): number {
  const { algorithm, sliceCountMax, policy } = store.limits[index] as Limit
  const countMax = algorithm.opensOnFirstHit ? policy.burst : sliceCountMax
  return countMax + creditedTokens(store, key, index, slice)
}
