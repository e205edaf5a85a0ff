import { expect, test } from 'vitest'
import { failedPrecondition } from '../../../src/protocols/http/preconditions.ts'

// The comparisons of RFC 9110, 13.1.1 and 13.1.2.
test.each([
  // The field, whether If-Match holds, and whether If-None-Match holds.
  ['"v1"', true, false],
  ['"v2"', false, true],
  ['W/"v1"', false, false],
  ['"v2", "v1"', true, false],
  ['"v2","v3"', false, true],
  ['W/"v2" ,W/"v1"', false, false],
  ['*', true, false],
  ['"*"', false, true],
  ['"v2, v1"', false, true],
  ['""', false, true],
  ['', false, true],
  // The `version` of limits, as programs may send it.
  ['v1', true, false],
])('compares the tag v1 with %s', (field, matches, differs) => {
  const failed = (method: string, name: string, tag?: string) =>
    failedPrecondition({ method, headers: { [name]: field } }, tag)
  expect(failed('PUT', 'if-match', 'v1')).toBe(matches ? undefined : 412)
  expect(failed('GET', 'if-match', 'v1')).toBe(matches ? undefined : 412)
  expect(failed('PUT', 'if-none-match', 'v1')).toBe(differs ? undefined : 412)
  expect(failed('HEAD', 'if-none-match', 'v1')).toBe(differs ? undefined : 304)
  expect(failed('PUT', 'if-match')).toBe(412)
  expect(failed('PUT', 'if-none-match')).toBeUndefined()
})

test('If-Match comes first', () => {
  const headers = { 'if-match': '"v2"', 'if-none-match': '"v1"' }
  expect(failedPrecondition({ method: 'GET', headers }, 'v1')).toBe(412)
  expect(failedPrecondition({ method: 'GET', headers: {} }, 'v1')).toBeUndefined()
})
