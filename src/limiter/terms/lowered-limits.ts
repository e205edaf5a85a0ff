import { type Limit, limitOf } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'

/** Checks with a low priority may use this share of a lowered burst. The rest is for the others. */
const LOW_PRIORITY_SHARE = 0.5

interface LoweredStores {
  /** The limits that were lowered. */
  readonly limits: readonly Limit[]
  readonly percent: number
  readonly normal: KeyStore
  readonly low: KeyStore
}

const lastLowered = new WeakMap<KeyStore, LoweredStores>()

/**
 * The same keys with a part of each rate and burst. Their levels drain more slowly, so they are never
 * below those by the full limits, and every bound holds. The counts stay valid, too.
 */
export function loweredStore(store: KeyStore, percent: number, isLowPriority: boolean): KeyStore {
  if (percent >= 100) return store
  const { limits } = store
  let stores = lastLowered.get(store)
  if (stores?.percent !== percent || stores.limits !== limits) {
    const lower = (share: number) => {
      return store.withLimits(limits.map((limit) => loweredLimit(limit, percent, share)))
    }
    stores = { limits, percent, normal: lower(1), low: lower(LOW_PRIORITY_SHARE) }
    lastLowered.set(store, stores)
  }
  return isLowPriority ? stores.low : stores.normal
}

/** The burst is at least one token. */
function loweredLimit(limit: Limit, percent: number, burstShare: number): Limit {
  const { capacityUnits, tokenUnits, drainPerMs } = limit
  const units = Math.floor((capacityUnits * burstShare * percent) / 100)
  return limitOf({
    ...limit,
    capacityUnits: Math.max(tokenUnits, units),
    drainPerMs: (drainPerMs * percent) / 100,
  })
}
