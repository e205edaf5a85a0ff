import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { AcknowledgementTracker } from '../../../../src/core/limiter/store/acknowledgement-tracker.ts'

const NEVER = Number.POSITIVE_INFINITY

describe('the unacknowledged tokens', () => {
  test('are the admissions until all members have their sync message', () => {
    const tracker = new AcknowledgementTracker()
    tracker.add(7, 3, NEVER, 100)
    expect(tracker.takeUnsynced(1, 10)).toEqual([{ row: 7, sinceMs: 100 }])
    tracker.add(7, 2, NEVER, 200)
    expect(tracker.tokens(7)).toBe(5)
    tracker.acknowledge(1)
    expect(tracker.tokens(7)).toBe(2)
    expect(tracker.takeUnsynced(2, 10)).toEqual([{ row: 7, sinceMs: 200 }])
    tracker.acknowledge(2)
    expect(tracker.tokens(7)).toBe(0)
    expect(tracker.keyCount).toBe(0)
  })

  test('are sent in parts if there are many keys, oldest first', () => {
    const tracker = new AcknowledgementTracker()
    for (const row of [5, 6, 7]) tracker.add(row, 1, NEVER, 0)
    expect(tracker.takeUnsynced(1, 2).map(({ row }) => row)).toEqual([5, 6])
    tracker.acknowledge(1)
    expect([tracker.tokens(5), tracker.tokens(7), tracker.unsyncedKeys]).toEqual([0, 1, 1])
  })

  test('request a flush when a key has more unsent tokens than its threshold', () => {
    const tracker = new AcknowledgementTracker()
    tracker.add(1, 4, 4, 0)
    expect(tracker.flushRequested).toBe(false)
    tracker.add(1, 1, 4, 0)
    expect(tracker.flushRequested).toBe(true)
    tracker.takeUnsynced(1, 10)
    expect(tracker.flushRequested).toBe(false)
  })

  test('of a removed key do not count for the next key in its row', () => {
    const tracker = new AcknowledgementTracker()
    tracker.add(1, 4, NEVER, 0)
    tracker.takeUnsynced(1, 10)
    tracker.removeKey(1)
    tracker.add(1, 2, NEVER, 0)
    tracker.acknowledge(1)
    expect(tracker.tokens(1)).toBe(2)
  })

  test('equal all admissions minus those in acknowledged sync messages, whatever happens', () => {
    const anyEvent = fc.oneof(
      fc.record({ type: fc.constant('add' as const), row: fc.nat(3), tokens: fc.nat(5) }),
      fc.record({ type: fc.constant('take' as const), most: fc.nat(4) }),
      fc.record({
        type: fc.constant('acknowledge' as const),
        share: fc.double({ min: 0, max: 1, noNaN: true }),
      }),
    )
    fc.assert(
      fc.property(fc.array(anyEvent, { maxLength: 60 }), (events) => {
        const tracker = new AcknowledgementTracker()
        const unsent = new Map<number, number>()
        const steps: Map<number, number>[] = []
        let acknowledged = 0
        for (const event of events) {
          if (event.type === 'add') {
            tracker.add(event.row, event.tokens, NEVER, 0)
            unsent.set(event.row, (unsent.get(event.row) ?? 0) + event.tokens)
          } else if (event.type === 'take') {
            const step = new Map<number, number>()
            for (const { row } of tracker.takeUnsynced(steps.length + 1, event.most)) {
              step.set(row, unsent.get(row) ?? 0)
              unsent.delete(row)
            }
            steps.push(step)
          } else {
            acknowledged = Math.max(acknowledged, Math.floor(event.share * steps.length))
            tracker.acknowledge(acknowledged)
          }
          for (let row = 0; row <= 3; row++) {
            const pending = steps
              .slice(acknowledged)
              .reduce((sum, step) => sum + (step.get(row) ?? 0), 0)
            expect(tracker.tokens(row)).toBe(pending + (unsent.get(row) ?? 0))
          }
        }
      }),
    )
  })
})
