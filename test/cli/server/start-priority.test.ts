import { existsSync, readdirSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'
import { expect, test } from 'vitest'
import { lowerPriority } from '../../../src/cli/server/start-priority.ts'

const LOW = Math.min(constants.priority.PRIORITY_LOW, getPriority() + 10)
const THREADS = '/proc/self/task'

test('a process that starts has a lower priority if it can get its own back', () => {
  const usual = getPriority()
  const restore = lowerPriority()
  expect(getPriority()).toBe(usual < LOW && mayRaisePriority() ? LOW : usual)
  restore()
  expect(getPriority()).toBe(usual)
})

test('it gets its own priority back after some time, even if it has not joined', async () => {
  const usual = getPriority()
  lowerPriority(10)
  await expect.poll(() => getPriority()).toBe(usual)
})

test('all threads of a process that starts have a lower priority', ({ skip }) => {
  if (!existsSync(THREADS)) return skip('threads have no priority of their own on this system')
  if (getPriority() >= LOW || !mayRaisePriority()) return skip('this user may not raise priorities')
  const priorities = () => new Set(readdirSync(THREADS).map((id) => getPriority(Number(id))))
  const usual = priorities()
  const restore = lowerPriority()
  expect(priorities()).toEqual(new Set([LOW]))
  restore()
  expect(priorities()).toEqual(usual)
})

function mayRaisePriority(): boolean {
  const before = getPriority()
  try {
    setPriority(before - 1)
    setPriority(before)
    return true
  } catch {
    return false
  }
}
