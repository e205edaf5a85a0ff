import { expect, onTestFinished, test, vi } from 'vitest'
import { FlushScheduler } from '../../../src/runtime/timing/flush-scheduler.ts'

/** Lets the event loop go round once, after what is planned for this round already. */
const round = () => new Promise<void>((resolve) => setImmediate(resolve))

test('a single event ends its turn with this round of the event loop', async () => {
  let ended = 0
  const turn = new FlushScheduler(() => ended++)
  turn.schedule()
  expect(ended).toBe(0)
  await round()
  expect(ended).toBe(1)
  await round()
  expect(ended).toBe(1)
})

test('several events are followed by what the next rounds bring, until one brings nothing more', async () => {
  // On a machine that is full three rounds may take longer than a turn.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  let ended = 0
  const turn = new FlushScheduler(() => ended++)
  for (const events of [2, 3, 2]) {
    for (let event = 0; event < events; event++) turn.schedule()
    await round()
    expect(ended).toBe(0)
  }
  await round()
  expect(ended).toBe(1)
  clock.mockRestore()
})

test('a turn ends soon, whatever goes on', async () => {
  let ended = 0
  const turn = new FlushScheduler(() => ended++)
  const clock = vi.spyOn(performance, 'now')
  onTestFinished(() => clock.mockRestore())
  for (let nowMs = 0; ended === 0 && nowMs < 1_000; nowMs++) {
    clock.mockReturnValue(nowMs)
    turn.schedule()
    turn.schedule()
    await round()
  }
  expect(ended).toBe(1)
})

test('a flush within a time comes at the earliest of these times', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  let flushes = 0
  const turn = new FlushScheduler(() => flushes++)
  for (const ms of [30, 5, 10]) turn.scheduleWithin(ms)
  vi.advanceTimersByTime(4)
  await round()
  expect(flushes).toBe(0)
  vi.advanceTimersByTime(1)
  await round()
  expect(flushes).toBe(1)
  vi.useRealTimers()
})

test('no timer is left when no flush is due any more', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  const turn = new FlushScheduler(() => undefined)
  for (const ms of [30, 5]) turn.scheduleWithin(ms)
  expect(vi.getTimerCount()).toBe(1)
  turn.scheduleWithin(Number.POSITIVE_INFINITY)
  expect(vi.getTimerCount()).toBe(0)
  vi.useRealTimers()
})
