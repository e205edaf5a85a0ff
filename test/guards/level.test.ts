import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { strayLevelWriters } from './level-rules.ts'
import { filesUnder } from './repository-files.ts'
import type { TreeFile } from './tidy-rules.ts'

const files = ['src', 'cluster', 'crdt'].flatMap(filesUnder)

test('only limiter/level/ and the algorithms set a level', () => {
  expect(strayLevelWriters(files)).toEqual([])
})

test.each([
  ['sync/merge-counts.ts', 'store.setLevel(key, index, 0, nowMs)'],
  ['sync/merge-counts.ts', 'store.setLevel(\n  key,\n  index,\n  0,\n  nowMs,\n)'],
  ['admission.ts', 'store.setBucket(row, 0, 0, nowMs)'],
  ['leasing.ts', 'setWindow(limit, store, row, index, 0, times)'],
  ['limiter.ts', 'limit.algorithm.initialiseBucket(limit, store, row, 0, nowMs)'],
  ['../node/node.ts', 'store.table.clearFlag(row, ESTIMATED)'],
  ['tables/rule-tables.ts', 'table.setFlag(table.find(hi, lo), DIRTY | ACTING)'],
  ['modifiers/slots.ts', 'store.loweredLevels?.add(row, 0, limits, 1, nowMs)'],
  ['store/key-store.ts', 'limit.algorithm.setLevel(limit, this, key, 0, 0, nowMs)'],
])('a writer that is planted in %s is reported: %j', (name, statement) => {
  const path = posix.join('src/core/limiter', name)
  const { text } = files.find((file) => file.path === path) as TreeFile
  expect(strayLevelWriters([{ path, text: text + statement }])).toEqual([
    expect.stringContaining(`${path}:${text.split('\n').length} sets a level`),
  ])
})
