import { expect, test } from 'vitest'
import { usageBars, usageText } from '../../../ui/keys/usage-view.ts'

const HOUR_MS = 3_600_000
const NOW_MS = Date.parse('2026-12-23T12:30:00Z')
const row = (time: string, used: number, refused = 0) => ({ time, used, refused })

test.each([
  { hours: 1, bars: 61 },
  { hours: 24, bars: 25 },
  { hours: 168, bars: 57 },
  { hours: 720, bars: 61 },
])('$hours hours have $bars bars', ({ hours, bars }) => {
  expect(usageBars([], hours * HOUR_MS, NOW_MS)).toHaveLength(bars)
})

test('a bar has the sum of its hours, and rows of another clock are not lost', () => {
  const rows = [
    row('2026-12-01T00:00:00Z', 1),
    row('2026-12-23T09:00:00Z', 10, 2),
    row('2026-12-23T11:00:00Z', 20, 3),
    row('2026-12-24T00:00:00Z', 4),
  ]
  expect(usageBars(rows, 168 * HOUR_MS, NOW_MS).filter(({ used }) => used > 0)).toEqual([
    row('2026-12-16T12:00:00.000Z', 1),
    row('2026-12-23T09:00:00.000Z', 30, 5),
    row('2026-12-23T12:00:00.000Z', 4),
  ])
})

test('the text says what may be missing, and shows no 0 for nodes that store nothing', () => {
  const usage = { rows: [], used: 1_200, refused: 1, usedMore: 30, refusedMore: 0, missing: ['n2'] }
  expect(usageText(usage, 'last hour', 90_000)).toBe(
    'Stored for the last hour, up to 00:01 UTC, without the current minute: 1,200 to 1,230 tokens used. ' +
      'Usage is missing from n2: not reachable, or no --data-dir.',
  )
  expect(usageText({ ...usage, used: 0, refused: 0, usedMore: 0 }, 'last hour', 90_000)).toBe(
    'Usage is missing from n2: not reachable, or no --data-dir.',
  )
})

test('a key whose first minute is not stored yet is not shown as unused', () => {
  const usage = { rows: [], used: 0, refused: 0, usedMore: 0, refusedMore: 0, missing: [] }
  expect(usageText(usage, 'last hour', 90_000)).toBe(
    'Nothing is stored for the last hour, up to 00:01 UTC, without the current minute. Nodes store each minute when it ends.',
  )
})
