import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { InFlightTable } from '../../../cluster/routing/in-flight-table.ts'

describe('the in-flight table', () => {
  it('finds an entry by its id until it is taken', () => {
    const inFlight = new InFlightTable<string>()
    inFlight.add(7, 'seven')
    inFlight.add(9, 'nine')
    expect(inFlight.get(7)).toBe('seven')
    expect(inFlight.get(8)).toBeUndefined()
    expect(inFlight.take(7)).toBe('seven')
    expect(inFlight.take(7)).toBeUndefined()
    expect(inFlight.get(7)).toBeUndefined()
    expect(inFlight.size).toBe(1)
  })

  it('distinguishes ids with the same low bits', () => {
    const inFlight = new InFlightTable<string>()
    for (let id = 0; id < 1_000; id++) {
      inFlight.add(id, `${id}`)
      if (id > 0) inFlight.take(id)
    }
    expect(inFlight.get(0)).toBe('0')
    expect(inFlight.get(64)).toBeUndefined()
    expect(inFlight.get(-64)).toBeUndefined()
    expect(inFlight.get(2 ** 40)).toBeUndefined()
  })

  it('supports ids above 32 bits', () => {
    const inFlight = new InFlightTable<number>()
    const first = 2 ** 32 - 100
    for (let id = first; id < first + 200; id++) inFlight.add(id, id)
    for (let id = first; id < first + 200; id++) expect(inFlight.take(id)).toBe(id)
    expect(inFlight.size).toBe(0)
  })

  it('allows entries to be taken during iteration', () => {
    const inFlight = new InFlightTable<string>()
    for (const id of [1, 2, 3]) inFlight.add(id, `${id}`)
    const seen: string[] = []
    inFlight.forEach((item, id) => {
      seen.push(item)
      inFlight.take(id)
      inFlight.take(2)
    })
    expect(seen).toEqual(['1', '3'])
    expect(inFlight.size).toBe(0)
  })

  it('contains the same as a map, in the same order', async () => {
    const step = fc.oneof(
      fc.record({ type: fc.constant('add' as const), skip: fc.integer({ min: 1, max: 90 }) }),
      fc.record({ type: fc.constant('take' as const), ago: fc.integer({ min: 0, max: 400 }) }),
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
        const inFlight = new InFlightTable<number>()
        const map = new Map<number, number>()
        let newest = 0
        for (const operation of steps) {
          if (operation.type === 'add') {
            newest += operation.skip
            inFlight.add(newest, newest)
            map.set(newest, newest)
          } else {
            const id = newest - operation.ago
            expect(inFlight.take(id)).toBe(map.get(id))
            map.delete(id)
          }
          expect(inFlight.size).toBe(map.size)
        }
        const entries: [number, number][] = []
        inFlight.forEach((item, id) => {
          entries.push([id, item])
        })
        expect(entries).toEqual([...map])
      }),
    )
  })
})
