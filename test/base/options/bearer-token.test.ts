import { describe, expect, test } from 'vitest'
import { BearerTokens, parseTokens } from '../../../src/base/options/bearer-token.ts'

const FIRST = 'a'.repeat(32)
const SECOND = 'b'.repeat(32)

describe('a file of tokens', () => {
  test('can have names, and tokens that only allow to read', () => {
    const text = `${FIRST}\r\n\n ${SECOND}  billing \r${FIRST}1 read-only\n${FIRST}2\tgrafana read-only`
    expect(parseTokens(text, 'file')).toEqual([
      { secret: FIRST, name: '', isReadOnly: false },
      { secret: SECOND, name: 'billing', isReadOnly: false },
      { secret: `${FIRST}1`, name: '', isReadOnly: true },
      { secret: `${FIRST}2`, name: 'grafana', isReadOnly: true },
    ])
  })

  test.each([
    ['', 'has 0 tokens'],
    [`${FIRST}\nshort`, 'token 2 is not valid'],
    [`${FIRST} two names`, 'token 1 is not valid'],
    [`${FIRST} na/me`, 'token 1 is not valid'],
    [`${FIRST}\n`.repeat(65), 'has 65 tokens'],
  ])('is refused without showing a token: %#', (text, problem) => {
    const parse = () => parseTokens(text, 'admin token file x')
    expect(parse).toThrow(`admin token file x: ${problem}`)
    expect(parse).not.toThrow(FIRST)
  })
})

test('a token is recognized in an Authorization field', () => {
  const tokens = new BearerTokens([FIRST, ...parseTokens(`${SECOND} ops`, 'file')])
  expect(tokens.identify(`Bearer ${SECOND}`)).toMatchObject({ name: 'ops', isReadOnly: false })
  expect(tokens.identify(`bearer  ${FIRST}`)).toMatchObject({ name: '' })
  for (const text of [`${SECOND}x`, `${SECOND}\0`, SECOND.slice(0, -1), SECOND.repeat(99)]) {
    expect(tokens.identify(`Bearer ${text}`)).toBe('wrong')
  }
  expect([undefined, SECOND].map((field) => tokens.identify(field))).toEqual(['missing', 'missing'])
})
