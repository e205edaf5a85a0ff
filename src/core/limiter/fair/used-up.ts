import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { PARTITION_MULTIPLIED } from '../store/key-table.ts'
import type { RuleState } from '../tables/rule-state.ts'

/** A key has no token of the limit with this index before `untilMs`. */
export interface UsedUp {
  /** Fingerprint of the key's limits. */
  readonly limitsId: number
  readonly limit: number
  readonly untilMs: number
}

/** News of a shorter wait is outdated before a side of a split can use it. */
export const USED_UP_MS_MIN = 10_000

/** For a key that this node decides by `store`. Undefined unless it has to wait long for its next token. */
export function usedUpOf(
  { rule, limitsId }: RuleState,
  store: KeyStore,
  { hi, lo }: KeyHash,
  nowMs: number,
): UsedUp | undefined {
  const row = store.table.find(hi, lo)
  // Under a share, the levels contain extra charges.
  if (store.table.hasFlag(row, PARTITION_MULTIPLIED)) return undefined
  let limit = 0
  let waitMs = 0
  for (let index = 0; index < rule.limits.length; index++) {
    const { tokenUnits, capacityUnits } = store.limits[index] as Limit
    const excess = store.level(row, index, nowMs) + tokenUnits - capacityUnits
    const ms = excess > 0 ? store.timeToFreeMs(row, index, excess, nowMs) : 0
    if (ms > waitMs) limit = index
    waitMs = Math.max(waitMs, ms)
  }
  return waitMs < USED_UP_MS_MIN ? undefined : { limitsId, limit, untilMs: nowMs + waitMs }
}
