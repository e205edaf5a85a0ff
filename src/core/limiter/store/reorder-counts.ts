import { reorderBuckets } from '../level/other-limits.ts'
import {
  areEqualRoles,
  inOrder,
  orderBetween,
  type Roles,
  rolesOf,
  withRoles,
} from '../tables/limit-roles.ts'
import { reorderRings } from './actor-rows.ts'
import type { KeyStore } from './key-store.ts'
import { NO_ROW } from './key-table.ts'

/** Moves limits to other positions together with their counts and levels: see `limit-roles.ts`. */

/** Brings a table whose keys all have the same limits into the order of `roles`. O(rows). */
export function reorderTable(store: KeyStore, roles: Roles): void {
  const order = orderBetween(store, store.roles, roles)
  if (order === undefined) return
  for (let row = 0; row < store.table.highWaterRow; row++) reorderBuckets(store, row, order)
  store.discardLoweredLevels()
  store.reorderLimits(order)
}

/**
 * Brings one key of a shared table into the order of `roles`. For counts of a peer, `shared` is the
 * store of unknown limits. Then the key remembers the roles.
 */
export function reorderKey(shared: KeyStore, row: number, roles: Roles, nowMs: number): void {
  if (roles === undefined || row === NO_ROW || !shared.isShared) return
  const store = shared.ofKey(row)
  if (areEqualRoles(store.roles, roles)) return
  const order = orderBetween(store, store.roles, roles)
  if (order !== undefined) {
    for (let next = row; next !== NO_ROW; next = store.table.next(next))
      reorderRings(store, next, order, nowMs)
    reorderBuckets(store, row, order)
    store.loweredLevels?.remove(row)
  }
  const limits = order === undefined ? store.limits : inOrder(store.limits, order)
  // Other roles show that the key no longer has the limits that this node remembers.
  const isOutdated = !areEqualRoles(rolesOf(limits), roles)
  const present = isOutdated && shared.hasUnknownLimits ? withRoles(shared.limits, roles) : limits
  if (present !== store.limits) store.withLimits(present).assignKey(row)
}
