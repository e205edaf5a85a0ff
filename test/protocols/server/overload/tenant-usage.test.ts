import { expect, test } from 'vitest'
import { TenantUsage } from '../../../../src/protocols/server/overload/tenant-usage.ts'
import {
  TENANT_HALF_LIFE_MS,
  TENANT_SLOTS,
} from '../../../../src/protocols/server/resource-limits.ts'

const SEED = Buffer.alloc(8)

/** Returns which tenants are above their share after this usage. */
function greedy(
  usage: Readonly<Record<string, number>>,
  tenants = new TenantUsage(SEED),
): string[] {
  for (const [tenant, time] of Object.entries(usage)) tenants.add(tenants.hashOf(tenant), time)
  tenants.updateShares()
  return Object.keys(usage).filter((tenant) => tenants.isAboveShare(tenants.hashOf(tenant)))
}

test('only tenants that use more than the others are above their share', () => {
  expect(greedy({ a: 100, b: 5, c: 1 })).toEqual(['a'])
  expect(greedy({ a: 100, b: 95, c: 1 })).toEqual(['a', 'b'])
  // The time that c leaves is for both others.
  expect(greedy({ a: 60, b: 40, c: 1 })).toEqual(['a'])
  expect(greedy({})).toEqual([])
})

test('an unknown tenant is never above its share', () => {
  const tenants = new TenantUsage(SEED)
  greedy({ a: 100 }, tenants)
  expect(tenants.isAboveShare(tenants.hashOf('new'))).toBe(false)
})

test('usage is forgotten, also after days', () => {
  const tenants = new TenantUsage(SEED)
  tenants.tick(0)
  expect(greedy({ a: 1_000, b: 10 }, tenants)).toEqual(['a'])
  tenants.tick(10 * TENANT_HALF_LIFE_MS)
  // Both use much less than the node can answer.
  expect(greedy({ a: 1, b: 10 }, tenants)).toEqual([])
  tenants.tick(10 * 86_400_000)
  expect(greedy({ a: 1, b: 10 }, tenants)).toEqual(['b'])
})

test('a small tenant is below its share while a greedy one is rejected', () => {
  const tenants = new TenantUsage(SEED)
  tenants.tick(0)
  expect(greedy({ a: 1_000, b: 100 }, tenants)).toEqual(['a'])
  tenants.tick(6 * TENANT_HALF_LIFE_MS)
  expect(greedy({ b: 100 }, tenants)).toEqual([])
})

test('a hundred thousand tenants need no more memory, and a greedy one is still found', () => {
  const tenants = new TenantUsage(SEED)
  const small = Array.from({ length: 100_000 }, (_, index) => `tenant-${index}`)
  for (const tenant of small) tenants.add(tenants.hashOf(tenant), 1)
  tenants.add(tenants.hashOf('greedy'), small.length)
  tenants.updateShares()
  expect(tenants.isAboveShare(tenants.hashOf('greedy'))).toBe(true)
  const confused = small.filter((tenant) => tenants.isAboveShare(tenants.hashOf(tenant)))
  // Those in both slots of the greedy tenant.
  expect(confused.length).toBeLessThan((10 * small.length) / TENANT_SLOTS ** 2 + 5)
})
