import { expect, test } from 'vitest'
import { TICK_MS } from '../../cluster/timing.ts'
import {
  STEP_MS,
  STEP_PAUSE_MS_MAX,
  STEP_ROWS_MAX,
  STEP_ROWS_MIN,
  WorkBudget,
} from '../../cluster/work-budget.ts'

const RUN_MS = 10_000

/** A job that always has further rows. */
function run(rowMs: number, lateMs = 0, budget = new WorkBudget({ rowCount: () => 500 })) {
  const steps: number[] = []
  for (let nowMs = 0; nowMs < RUN_MS; ) {
    budget.startTick(nowMs)
    const rows = budget.take('push', nowMs)
    if (rows > 0) steps.push(rows)
    budget.endTick(lateMs, nowMs + rows * rowMs)
    nowMs += Math.max(TICK_MS, rows * rowMs)
  }
  const busyShare = (steps.reduce((sum, rows) => sum + rows) * rowMs) / RUN_MS
  return { steps, busyShare, budget }
}

test('a fast node soon makes the largest step in each tick', () => {
  const { steps } = run(0.0005)
  expect(steps.slice(0, 5)).toEqual([256, 512, 1_024, 2_048, STEP_ROWS_MAX])
  expect(steps).toHaveLength(RUN_MS / TICK_MS)
})

test.each([0.004, 0.015, 0.03])(
  'with %f ms for a row, steps are short and take at most half the time',
  (rowMs) => {
    const { steps, busyShare } = run(rowMs)
    expect(Math.max(...steps) * rowMs).toBeLessThanOrEqual(STEP_MS)
    expect(busyShare).toBeLessThanOrEqual(0.5)
    expect(busyShare).toBeGreaterThan(0.25)
  },
)

test('a late node does far less, but goes on', () => {
  const { steps, busyShare } = run(0.03, 5_000)
  expect(busyShare).toBeLessThan(0.05)
  expect(steps.length).toBeGreaterThan(RUN_MS / (STEP_PAUSE_MS_MAX + 2 * TICK_MS))
})

test('urgent work does not pause', () => {
  expect(
    run(0.1, 100, new WorkBudget({ rowCount: () => 500, isUrgent: () => true })).busyShare,
  ).toBeGreaterThan(0.99)
})

test('a job begins with a small step, even if another job or an earlier run was fast', () => {
  const { budget } = run(0.0005)
  budget.startTick(RUN_MS)
  expect(budget.take('repair', RUN_MS)).toBe(STEP_ROWS_MIN)
  budget.startTick(RUN_MS + TICK_MS)
  expect(budget.isInUse).toBe(false)
  budget.startTick(2 * RUN_MS)
  expect(budget.take('push', 2 * RUN_MS)).toBe(STEP_ROWS_MIN)
})

test.each([2_000, 20_000, 120_000])('a late node still reads %i rows within 1.5 s', (rowCount) => {
  const { steps } = run(0, 5_000, new WorkBudget({ rowCount: () => rowCount }))
  const rowsPerMs = Math.min(...steps) * (steps.length / RUN_MS)
  expect(rowCount / rowsPerMs).toBeLessThan(1_500)
})
