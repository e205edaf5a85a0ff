import { expect, test } from 'vitest'
import { StartWait } from '../../../src/compose/life-cycle/start-wait.ts'

const DAY_MS = 86_400_000

test('a node that has crashed goes on with its wait', () => {
  const wait = new StartWait(DAY_MS)
  wait.resume(DAY_MS / 2)
  expect(wait.isOver()).toBe(false)
  wait.resume(DAY_MS)
  expect([wait.isOver(), wait.isOverInProcess]).toEqual([true, false])
})

test('a further attempt to start does not begin the wait again', () => {
  const wait = new StartWait(performance.now())
  wait.resume(0)
  expect(wait.isOver()).toBe(true)
})

test('the wait `none` has no end', () => {
  const wait = new StartWait(null)
  wait.resume(DAY_MS)
  expect(wait.isOver()).toBe(false)
})
