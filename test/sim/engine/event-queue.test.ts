import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { EventQueue } from '../../../sim/engine/event-queue.ts'

/** Delays of events, and delays of the events that these schedule. */
const plans = fc.array(
  fc.tuple(fc.integer({ min: 0, max: 5 }), fc.array(fc.integer({ min: 0, max: 5 }))),
)

test('events run in order of time, and at the same time in order of scheduling', async () => {
  await fc.assert(
    fc.property(plans, (list) => {
      const schedule = new EventQueue()
      const happened: { atMs: number; order: number }[] = []
      let planned = 0
      let nowMs = 0
      const plan = (atMs: number, then: readonly number[]) => {
        const order = planned++
        schedule.push(atMs, () => {
          happened.push({ atMs, order })
          for (const afterMs of then) plan(nowMs + afterMs, [])
        })
      }
      for (const [atMs, then] of list) plan(atMs, then)
      while (schedule.nextEventAtMs() < Number.POSITIVE_INFINITY) {
        nowMs = schedule.nextEventAtMs()
        schedule.pop()?.()
        expect(happened.at(-1)?.atMs).toBe(nowMs)
      }
      expect(happened).toHaveLength(planned)
      const inOrder = [...happened].sort((a, b) => a.atMs - b.atMs || a.order - b.order)
      expect(happened).toEqual(inOrder)
    }),
  )
})

test('an empty queue returns undefined', () => {
  const schedule = new EventQueue()
  expect(schedule.nextEventAtMs()).toBe(Number.POSITIVE_INFINITY)
  expect(schedule.pop()).toBeUndefined()
})
