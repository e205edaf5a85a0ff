import { expect, test } from 'vitest'
import { Load } from '../../../cluster/scheduler/load.ts'
import {
  type Job,
  STEP_MS,
  STEP_PAUSE_MS_MAX,
  STEP_ROWS_MAX,
  STEP_ROWS_MIN,
  WorkBudget,
} from '../../../cluster/scheduler/work-budget.ts'
import { TICK_MS } from '../../../cluster/timing.ts'

const RUN_MS = 10_000

/** A job that always has further rows. */
function run(rowMs: number, lagMs = 0, { rowCount = 500, isUrgent = false } = {}) {
  const load = new Load()
  const budget = new WorkBudget({ load, rowCount: () => rowCount, isUrgent: () => isUrgent })
  const steps: number[] = []
  for (let nowMs = 0; nowMs < RUN_MS;) {
    load.onTick(lagMs, nowMs)
    budget.startTick(nowMs)
    const rows = budget.take('push', nowMs)
    if (rows > 0) steps.push(rows)
    budget.endTick(nowMs + rows * rowMs)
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
  expect(run(0.1, 100, { isUrgent: true }).busyShare).toBeGreaterThan(0.99)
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
  const { steps } = run(0, 5_000, { rowCount })
  const rowsPerMs = Math.min(...steps) * (steps.length / RUN_MS)
  expect(rowCount / rowsPerMs).toBeLessThan(1_500)
})

/** The steps that each job makes in 40 steps, if all have further rows. They ask in the order of the list. */
function stepsOf(jobs: readonly Job[], lagMs: number): number[] {
  const load = new Load()
  const budget = new WorkBudget({ load, rowCount: () => 500 })
  const steps = jobs.map(() => 0)
  for (let nowMs = 0; nowMs < 40_000; nowMs += 1_000) {
    load.onTick(lagMs, nowMs)
    budget.startTick(nowMs)
    jobs.forEach((job, at) => {
      if (budget.take(job, nowMs) > 0) steps[at] = (steps[at] as number) + 1
    })
    budget.endTick(nowMs)
  }
  return steps
}

test('a late node first sends counts that could be lost, then repairs, and then keeps house', () => {
  expect(stepsOf(['compaction', 'repair', 'push'], 100)).toEqual([10, 10, 40])
  expect(stepsOf(['compaction', 'repair', 'digest'], 100)).toEqual([10, 40, 40])
  expect(stepsOf(['compaction'], 100)).toEqual([40])
})

test('a node in time serves all jobs in each step', () => {
  expect(stepsOf(['compaction', 'repair', 'push'], 0)).toEqual([40, 40, 40])
})
