import type { Shedding } from '../../../src/protocols/server/overload/shedding.ts'
import {
  LOW_OVERLOAD_INTERVAL_MS,
  LOW_OVERLOAD_LAG_MS,
} from '../../../src/protocols/server/resource-limits.ts'

/** Reports a lag at which only requests with a low priority are rejected. */
export function makeLate(shedding: Pick<Shedding, 'observeLag'>): void {
  shedding.observeLag(LOW_OVERLOAD_LAG_MS + 1, 0)
  shedding.observeLag(LOW_OVERLOAD_LAG_MS + 1, LOW_OVERLOAD_INTERVAL_MS)
}
