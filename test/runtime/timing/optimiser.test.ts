import { expect, test } from 'vitest'
import type { Driver } from '../../../src/runtime/driver.ts'
import {
  CALM_AFTER_MS,
  CALM_BUDGET,
  CHANGE_BUDGET,
  scheduleOptimiser,
} from '../../../src/runtime/timing/optimiser.ts'

function start(isLarge: boolean) {
  const budgets: number[] = []
  let nowMs = 0
  let onEvent = (_event: { type: string }) => undefined
  let onTick = (_nowMs: number) => undefined
  const driver = {
    core: { replica: { membership: { mode: { isLarge } } } },
    timeMs: () => nowMs,
    onClusterEvent(listener: typeof onEvent) {
      onEvent = listener
    },
    onTick(listener: typeof onTick) {
      onTick = listener
    },
  }
  scheduleOptimiser(driver as unknown as Driver, (bytes) => void budgets.push(bytes))
  const pass = (ms: number) => {
    nowMs += ms
    onTick(nowMs)
  }
  return { budgets, pass, emit: (type: string) => onEvent({ type }) }
}

test('a node of a large cluster optimises early once it is calm, and late during each later change', () => {
  const { budgets, pass, emit } = start(true)
  emit('ring_changed')
  pass(CALM_AFTER_MS - 1)
  emit('link')
  pass(CALM_AFTER_MS - 1)
  expect(budgets).toEqual([])
  emit('counts_merged')
  pass(1)
  pass(1)
  expect(budgets).toEqual([CALM_BUDGET])
  emit('ring_changed')
  pass(CALM_AFTER_MS - 1)
  expect(budgets).toEqual([CALM_BUDGET, CHANGE_BUDGET])
  pass(1)
  expect(budgets).toEqual([CALM_BUDGET, CHANGE_BUDGET, CALM_BUDGET])
})

test('a small cluster keeps the budget of V8', () => {
  const { budgets, pass, emit } = start(false)
  pass(CALM_AFTER_MS)
  emit('ring_changed')
  pass(CALM_AFTER_MS)
  expect(budgets).toEqual([])
})
