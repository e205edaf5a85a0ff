import { expect, test } from 'vitest'
import { DIAGNOSTICS } from '../../../src/base/documents/diagnostic-code.ts'
import { PROBLEMS } from '../../../src/protocols/server/problem.ts'
import { documentedCodes } from '../../compatibility/surface/codes.ts'

test('the reference of errors explains every code, with its status or severity', () => {
  const answered = Object.entries(PROBLEMS).map(([code, { status }]) => [code, `${status}`])
  const actual = [...answered, ...Object.entries(DIAGNOSTICS)]
  expect(documentedCodes().sort()).toEqual(actual.sort())
})
