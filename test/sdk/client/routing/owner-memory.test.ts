import { expect, test } from 'vitest'
import { OwnerMemory } from '../../../../src/sdk/client/routing/router.ts'

test('a key has an owner only after it was set, for each rule', () => {
  const memory = new OwnerMemory()
  const slot = memory.slotOf('per-user', 'a')
  expect(memory.get(slot)).toBe(-1)
  memory.set(slot, 0)
  expect(memory.get(memory.slotOf('per-user', 'a'))).toBe(0)
  expect(memory.get(memory.slotOf('login', 'a'))).toBe(-1)
  memory.set(slot, -1)
  expect(memory.get(slot)).toBe(-1)
})

test('few of 10,000 similar keys share a place', () => {
  const memory = new OwnerMemory()
  const slots = new Set<number>()
  for (let user = 0; user < 10_000; user++) slots.add(memory.slotOf('per-user', `user:${user}`))
  expect(slots.size).toBeGreaterThan(9_900)
})
