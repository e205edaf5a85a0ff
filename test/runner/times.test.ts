import { describe, expect, test } from 'vitest'
import { growth } from './times.ts'

describe('a suite of five files of 10 s', () => {
  const names = ['a', 'b', 'c', 'd', 'e']
  const recorded = { totalSeconds: 30, files: new Map(names.map((name) => [name, 10])) }
  const took = (...times: number[]) =>
    growth(
      times.map((seconds, at) => ({ path: names[at] ?? 'new', seconds })),
      recorded,
    )

  test('has not grown on a machine with a third of the speed', () => {
    expect(took(30, 36, 30, 25, 33, 8)).toBeUndefined()
  })

  test('has grown by a file that takes longer, also on a slow machine', () => {
    expect(took(10, 30, 10, 10, 10)).toContain('most of all b (10 s, now 30 s):')
    expect(took(30, 90, 30, 30, 30)).toContain('most of all b (10 s, now 30 s):')
  })

  test('has grown by a long new file', () => {
    expect(took(10, 10, 10, 10, 10, 20)).toContain('most of all new (3 s, now 20 s):')
  })

  test('has not grown because most files have become faster', () => {
    expect(took(2, 2, 2, 10, 10)).toBeUndefined()
  })
})
