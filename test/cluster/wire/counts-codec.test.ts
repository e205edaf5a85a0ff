import { expect, test } from 'vitest'
import { decodeCounts, encodeCounts } from '../../../cluster/wire/counts-codec.ts'
import { FrameReader, MalformedFrameError } from '../../../cluster/wire/frame-reader.ts'

const BLOCK = ['jobs', [50, 50], [7, 7], []]

const decode = (blocks: unknown[]) => decodeCounts(new FrameReader().open([[], blocks]))

test('roles are a block without entries, which earlier releases ignore', () => {
  const blocks = [BLOCK, ['^', [4, 2], [0, 0], []]]
  const counts = decode(blocks)
  expect(counts.blocks.map(({ roles }) => roles?.map(({ kind }) => kind))).toEqual([
    ['permits', 'rolling'],
  ])
  expect(encodeCounts(counts, undefined)).toEqual([[], blocks])
})

test.each([
  ['without a block before them', [['^', [4, 2], [0, 0], []]]],
  ['for another number of limits', [BLOCK, ['^', [4], [0], []]]],
  ['of an unknown kind', [BLOCK, ['^', [5, 2], [0, 0], []]]],
  ['with too high a rank', [BLOCK, ['^', [2, 2], [0, 2], []]]],
])('roles %s are malformed', (_, blocks) => {
  expect(() => decode(blocks)).toThrow(MalformedFrameError)
})
