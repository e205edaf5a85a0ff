import { expect, test } from 'vitest'
import {
  errorOf,
  type KeyCounts,
  mergeCounts,
} from '../../../../src/insight/keys/top/key-counts.ts'

const counted = (key: string, count: number, variance = 0) => ({ key, count, variance })

test('the counts of several nodes are added, with the error of keys that one does not list', () => {
  const one: KeyCounts = { total: 100, unlisted: 3, keys: [counted('a', 60), counted('b', 30, 16)] }
  const two: KeyCounts = { total: 50, unlisted: 4, keys: [counted('a', 20), counted('c', 20)] }
  const merged = mergeCounts([one, two], 2)
  expect(merged).toEqual({
    total: 150,
    unlisted: 20,
    keys: [counted('a', 80), counted('b', 30, 16 + 16)],
  })
  expect(merged.keys.map(errorOf)).toEqual([0, 12])
})

test('nothing is the sum of no reports', () => {
  expect(mergeCounts([], 10)).toEqual({ total: 0, unlisted: 0, keys: [] })
})
