import type { Actor } from '../../../crdt/node-id.ts'
import { OWN_ACTORS } from '../../../src/core/limiter/store/actor-table.ts'
import { sliceTokensMax } from './count-retention.ts'
import type { HeldKey } from './key-sample.ts'
import { type ReferenceKey, tokensBySlice } from './reference-model.ts'

/**
 * By slice, from the oldest live one: the reported tokens that an owner has only in its bucket. Peers
 * accept one valid count from each of its actors, and reports under `1/node` can exceed them all.
 */
export function uncountedReports(
  key: ReferenceKey,
  self: Actor,
  { limit, oldestSlice, newestSlice }: HeldKey,
): number[] {
  if (!key.hasBookings) return []
  const room = OWN_ACTORS.length * sliceTokensMax(limit.policy)
  const taken = tokensBySlice(key.actor(self), limit, oldestSlice, newestSlice)
  return taken.map((tokens) => Math.max(0, tokens - room))
}
