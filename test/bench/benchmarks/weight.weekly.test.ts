import { expect, test } from 'vitest'
import { ratioToFloor } from '../../../bench/benchmarks/weight/ratio-to-floor.ts'

test('a node is compared with the floor of the same round', () => {
  expect(ratioToFloor([300, 400, 900], [200, 100, 450], 'ms')).toEqual({
    type: 'figure',
    median: 2,
    min: 1.5,
    max: 4,
    note: 'node 400 ms, floor 200 ms',
  })
})
