import { expect, test } from 'vitest'
import { QUERY_BODY_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import {
  decodeCursor,
  encodeCursor,
  nodeInCursor,
} from '../../../../src/insight/keys/refusals/refusal-cursor.ts'

function cursorOf(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url')
}

test('a cursor has the latest positions, and fits into a question to other nodes', () => {
  const positions = Array.from({ length: 2_000 }, (_, index) => {
    return [nodeInCursor(`12D3KooW${index}`.padEnd(52, 'x')), 1.8e12 + index] as const
  })
  const decoded = decodeCursor(encodeCursor(new Map(positions))) ?? new Map()
  expect([...decoded.values()].at(0)).toBe(1.8e12 + 1_999)
  expect(JSON.stringify([...decoded]).length).toBeLessThan(QUERY_BODY_BYTES_MAX)
})

test('the id of a node without a cluster is its name', () => {
  const positions = new Map([[nodeInCursor('ada’s mac.example.com'), 1]])
  expect(decodeCursor(encodeCursor(positions))).toEqual(positions)
})

test.each([
  ['something else', { n1: 1 }],
  ['a position that is none', [['n1', -1]]],
  ['the name of a node that is too long for a question', [['x'.repeat(30_000), 1]]],
])('a cursor with %s is refused', (_, value) => {
  expect(decodeCursor(cursorOf(value))).toBeUndefined()
})
