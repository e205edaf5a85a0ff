import { expect, test } from 'vitest'
import {
  areActorsOfOneProcess,
  countsDebts,
  debtActorsOf,
  INCARNATION_MAX,
  incarnationAt,
  type NodeId,
  startOfIncarnation,
} from '../../crdt/node-id.ts'

const node = 'n1' as NodeId
const SEPTEMBER_2039_MS = 2 ** 41
const STARTS_MS = [
  Date.UTC(2027, 0),
  SEPTEMBER_2039_MS - 1,
  SEPTEMBER_2039_MS,
  SEPTEMBER_2039_MS + 1,
  Date.UTC(2110, 0) + 1,
  Date.UTC(9999, 11, 31) + 1,
]
const RANDOM_BITS = Array.from({ length: 4_096 }, (_, bits) => bits)

test('up to 2039, an incarnation is the number that stored data has', () => {
  expect(incarnationAt(1_700_000_000_000, 7)).toBe(6_963_200_000_000_007)
  expect(incarnationAt(SEPTEMBER_2039_MS - 1, 4_092)).toBe(Number.MAX_SAFE_INTEGER - 3)
})

test.each(STARTS_MS)('the actors of a start at %i differ, and have its time', (startMs) => {
  const processes = RANDOM_BITS.map((bits) => ({ node, incarnation: incarnationAt(startMs, bits) }))
  const debts = debtActorsOf({ node, incarnation: incarnationAt(startMs, 1) })
  const all = [...processes, ...debts].map(({ incarnation }) => incarnation)
  expect(new Set(all.map(startOfIncarnation))).toEqual(new Set([startMs]))
  expect(Math.max(...all)).toBeLessThan(Math.min(INCARNATION_MAX, incarnationAt(startMs + 1, 0)))
  expect(processes.filter(countsDebts)).toEqual([])
  expect(new Set(debts.filter(countsDebts).map(({ incarnation }) => incarnation)).size).toBe(3)
})

test('no process after 2039 is taken for one of release 0.3.0', () => {
  const actors = RANDOM_BITS.slice(0, 16).map((bits) => {
    return { node, incarnation: incarnationAt(SEPTEMBER_2039_MS, bits) }
  })
  expect(actors.some((one) => actors.some((other) => areActorsOfOneProcess(one, other)))).toBe(
    false,
  )
})
