import type { Refused } from '../decision.ts'
import type { Limit } from '../limit.ts'
import { RowNumbers } from '../store/reserved-memory.ts'

/**
 * Nodes need this time to notice a split. Each side already gets only a part of a key's checks then, so a key at
 * its limit would seem to recover. A refusal without a share therefore counts for this much longer.
 */
export const UNNOTICED_MS = 3_000
/** A small bucket can refill while a flood happens to reach only the other side, so that is no recovery yet. */
const RECOVERY_MS_MIN = 2_000
/** A longer window is a quota. */
const SHORT_WINDOW_MS = 60_000

/**
 * When a key has recovered from a refusal at `atMs`. Undefined if the key has not run into its limit.
 *
 * - A bucket must have had time to refill.
 * - A flood would get the whole of each new window. So a short fixed window must also pass once without a refusal.
 * - A quota refuses by itself while it is used up. What it has left or gets back stays whole.
 */
export function recoveryMsOf(
  limits: readonly Limit[],
  refusal: Refused,
  atMs: number,
): number | undefined {
  if (refusal.reason === 'overloaded') return undefined
  const { policy, drainPerMs, algorithm } = limits[refusal.limit] as Limit
  const { periodMs } = policy.rate
  if (drainPerMs === 0 && periodMs > SHORT_WINDOW_MS)
    return refusal.reason === 'over_limit' ? atMs + RECOVERY_MS_MIN : undefined
  const nextWindowMs = drainPerMs === 0 && !algorithm.derivesLevelFromCounts ? periodMs : 0
  return atMs + Math.max(RECOVERY_MS_MIN, refusal.resetMs + nextWindowMs)
}

/**
 * For `on_partition: fair`: the keys of a table that have run into a limit, until they have recovered. Only
 * they get a share in a split.
 */
export class RefusedKeys {
  readonly #recoveryMs: RowNumbers

  constructor(rowsMax: number) {
    this.#recoveryMs = new RowNumbers(rowsMax)
  }

  has(key: number, nowMs: number): boolean {
    return nowMs < this.recoveryMs(key)
  }

  recoveryMs(key: number): number {
    return this.#recoveryMs.get(key)
  }

  set(key: number, recoveryMs: number): void {
    this.#recoveryMs.set(key, recoveryMs)
  }

  remove(key: number): void {
    if (this.recoveryMs(key) > 0) this.set(key, 0)
  }
}

/** Whether the rule has `on_partition: fair`, and the key has no recent refusal. */
export function isWithinLimits(
  store: { readonly refusedKeys: RefusedKeys | undefined },
  row: number,
  nowMs: number,
): boolean {
  return store.refusedKeys !== undefined && !store.refusedKeys.has(row, nowMs)
}
