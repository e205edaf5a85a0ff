import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { filesOfShard, parseShard } from './shards.ts'

test('shards have each file once, and differ by at most the longest file', async () => {
  const times = fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1, maxLength: 40 })
  await fc.assert(
    fc.property(times, fc.integer({ min: 1, max: 6 }), (seconds, count) => {
      const files = seconds.map((one, at) => ({ path: `${at}.test.ts`, seconds: one }))
      // Each machine may list the files in another order.
      const shards = Array.from({ length: count }, (_, at) =>
        filesOfShard(at % 2 === 0 ? files : files.toReversed(), { index: at + 1, count }),
      )
      const paths = (list: typeof files) => list.map(({ path }) => path).sort()
      expect(paths(shards.flat())).toEqual(paths(files))
      const loads = shards.map((shard) => shard.reduce((sum, file) => sum + file.seconds, 0))
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(Math.max(...seconds))
    }),
  )
})

test.each(['0/2', '3/2', '1', '1/', 'a/b', '1/2/3', '-1/2'])('%s is no shard', (text) => {
  expect(parseShard(text)).toBeUndefined()
})
