import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  IDLE_TICK_MS,
  LARGE_REST_TICK_MS_MAX,
  REST_TICK_MS,
  TICK_MS,
} from '../../../cluster/timing.ts'
import { TickTimer } from '../../../src/runtime/timing/tick-timer.ts'

function timer(onTick: () => void = () => undefined) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  let ticks = 0
  let isTested = false
  const load = { lagMs: 0 }
  const tick = () => {
    ticks += 1
    if (isTested) onTick()
  }
  const timer: TickTimer = new TickTimer(() => timer.run(tick), load)
  timer.start(-TICK_MS)
  vi.advanceTimersByTime(TICK_MS + 1)
  ticks = 0
  isTested = true
  const ticksAfter = (ms: number) => {
    vi.advanceTimersByTime(ms)
    return ticks
  }
  return { timer, load, ticksAfter }
}

test('the earliest plan counts', () => {
  const { timer: planned, ticksAfter } = timer()
  planned.plan(80, 0)
  expect(planned.isAsleep).toBe(true)
  planned.plan(TICK_MS, 0)
  planned.plan(90, 0)
  expect(planned.isAsleep).toBe(false)
  expect(ticksAfter(TICK_MS - 1)).toBe(0)
  expect(ticksAfter(2)).toBe(1)
})

test('a node never sleeps longer than a resting one, whatever its clock says', () => {
  const { timer: planned, ticksAfter } = timer()
  planned.plan(1_000_000, 0)
  expect(ticksAfter(LARGE_REST_TICK_MS_MAX + 1)).toBe(1)
})

test('a rest lasts until a tick is planned sooner', () => {
  const { timer: planned } = timer()
  planned.plan(REST_TICK_MS, 0)
  expect(planned.isResting).toBe(true)
  planned.plan(IDLE_TICK_MS, 0)
  expect(planned.isResting).toBe(false)
})

test.each([
  { lateMs: IDLE_TICK_MS, isAsleep: false },
  { lateMs: IDLE_TICK_MS - 1, isAsleep: true },
])('a node whose tick was very late has the next one soon: $lateMs ms', ({ lateMs, isAsleep }) => {
  const { timer: planned, load } = timer()
  load.lagMs = lateMs
  planned.plan(150 + lateMs, 50 + lateMs)
  expect(planned.isAsleep).toBe(isAsleep)
})

describe('an earlier plan beside the first one', () => {
  const EARLY_MS = 50

  function withEarlyPlan(onTick?: () => void) {
    const started = timer(onTick)
    started.timer.plan(REST_TICK_MS, 0)
    started.timer.plan(EARLY_MS, 0)
    return started
  }

  test('ends both plans with its tick, so the next plan is the first one again', () => {
    const { timer: planned, ticksAfter } = withEarlyPlan(() => planned.plan(200, EARLY_MS))
    expect(ticksAfter(EARLY_MS - 1)).toBe(0)
    expect(ticksAfter(1)).toBe(1)
    expect(vi.getTimerCount()).toBe(1)
    expect(ticksAfter(200 - EARLY_MS - 1)).toBe(1)
    expect(ticksAfter(1)).toBe(2)
  })

  test('gives way to a still earlier one', () => {
    const { timer: planned, ticksAfter } = withEarlyPlan()
    planned.plan(TICK_MS, 0)
    expect(ticksAfter(TICK_MS)).toBe(1)
    planned.plan(REST_TICK_MS, TICK_MS)
    expect(ticksAfter(EARLY_MS)).toBe(1)
  })

  test.each([IDLE_TICK_MS, REST_TICK_MS, REST_TICK_MS + 100])(
    'is postponed to %i ms, without a tick before',
    (dueMs) => {
      const { timer: planned, ticksAfter } = withEarlyPlan()
      planned.postpone(dueMs, 0)
      expect(ticksAfter(dueMs - 1)).toBe(0)
      expect(ticksAfter(1)).toBe(1)
    },
  )

  test('leaves the timer of the first plan running, so a return to that plan sets none', () => {
    const { timer: planned } = withEarlyPlan()
    const setTimer = vi.spyOn(globalThis, 'setTimeout')
    planned.postpone(REST_TICK_MS, 0)
    const timers = setTimer.mock.calls.length
    // After `mockRestore`, this call in a later file would bring the fake timers back.
    vi.restoreAllMocks()
    expect(timers).toBe(0)
  })

  test('ends with the stop, because its timer would keep the process alive', () => {
    withEarlyPlan().timer.stop()
    expect(vi.getTimerCount()).toBe(0)
  })
})

test('ticks continue after an error', () => {
  const { timer: planned, ticksAfter } = timer(() => {
    throw new Error('broken')
  })
  planned.plan(TICK_MS, 0)
  expect(() => ticksAfter(TICK_MS + 1)).toThrow('broken')
  expect(() => ticksAfter(TICK_MS + 1)).toThrow('broken')
})

test('nothing is planned before the start and after the stop', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  let ticks = 0
  const planned = new TickTimer(() => ticks++, { lagMs: 0 })
  planned.plan(TICK_MS, 0)
  vi.advanceTimersByTime(1_000)
  expect(ticks).toBe(0)
  planned.start(0)
  planned.stop()
  vi.advanceTimersByTime(1_000)
  expect(ticks).toBe(0)
})
