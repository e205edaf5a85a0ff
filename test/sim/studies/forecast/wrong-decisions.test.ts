import { expect, test } from 'vitest'
import { bucket } from '../../../../sim/scenarios/scenario.ts'
import { compareWithExactLimiter } from '../../../../sim/studies/forecast/wrong-decisions.ts'

/** One request each millisecond. `+` is admitted, `-` is refused. */
function requestsOf(key: string, decisions: string, fromMs = 0) {
  return [...decisions].map((decision, index) => {
    const atMs = fromMs + index
    return { key, atMs, admittedMs: decision === '+' ? atMs : undefined }
  })
}

test.each([
  ['+++--', 0, 0],
  ['--+++', 0, 0],
  ['+++++', 2, 0],
  ['+----', 0, 2],
])('%s with a burst of 3 has %i above the limit and %i refused wrongly', (...row) => {
  const [decisions, aboveLimit, refusedWrongly] = row
  const count = compareWithExactLimiter(requestsOf('a', decisions), [bucket(1, 3)], 1)
  expect(count(0, 100)).toMatchObject({ requested: 5, aboveLimit, refusedWrongly })
})

test('the excess of one key does not hide the refusals of another', () => {
  const requests = [...requestsOf('a', '++++'), ...requestsOf('b', '++--', 10)]
  const count = compareWithExactLimiter(requests, [bucket(1, 3)], 1)
  expect(count(0, 100)).toMatchObject({ aboveLimit: 1, refusedWrongly: 1 })
  expect(count(10, 100)).toMatchObject({ aboveLimit: 0, refusedWrongly: 1 })
})

test('a request needs room for its cost in every limit', () => {
  const count = compareWithExactLimiter(requestsOf('a', '++++'), [bucket(1, 9), bucket(1, 4)], 2)
  expect(count(0, 100).aboveLimit).toBe(2)
})
