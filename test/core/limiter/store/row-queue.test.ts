import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { RowQueue } from '../../../../src/core/limiter/store/dirty-keys.ts'

/** This many rows are pushed, and then this many are taken, if there are enough. */
const step = fc.record({ pushed: fc.nat(3_000), taken: fc.nat(4_000) })

it('returns rows in the order in which they were added, however it has grown', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 6 }), (steps) => {
      const queue = new RowQueue()
      let model: number[] = []
      let next = 0
      for (const { pushed, taken } of steps) {
        for (let row = 0; row < pushed; row++) {
          queue.push(next)
          model.push(next++)
        }
        const removed = model.slice(0, taken)
        model = model.slice(taken)
        expect(removed.map(() => queue.shift())).toEqual(removed)
        expect(queue.size).toBe(model.length)
        expect([...queue]).toEqual(model)
      }
    }),
    { numRuns: 50 },
  )
})
