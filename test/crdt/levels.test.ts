import { expect, test } from 'vitest'
import { readEntries, writeEntry } from '../../crdt/levels.ts'

const BUCKET = [10, 1, 100]
const WINDOW = [1, 0, 100]

test('the third number of a limit is a time for a bucket, and an age for a window', () => {
  const entries = [7, 8, 30, 40, 5_000, 3, 4, 250, 9, 10, 1, 2, 0, 5, 6, 0]
  const keys = readEntries({ rule: 'api', meters: [...BUCKET, ...WINDOW], entries })
  expect(keys[0]).toEqual({
    hi: 7,
    lo: 8,
    levels: [
      { level: 30, counted: 40, atMs: 5_000, windowAgeMs: 0 },
      { level: 3, counted: 4, atMs: undefined, windowAgeMs: 250 },
    ],
  })
  expect(keys[1]?.levels.map(({ atMs }) => atMs)).toEqual([undefined, undefined])

  const written: number[] = []
  for (const key of keys) writeEntry(written, key)
  expect(written).toEqual(entries)
})
