import { describe, expect, it } from 'vitest'
import { TimeSorter } from '../../../src/cli/access-log/time-sorter.ts'

const ITEMS = 40_000

describe('sorting by time', () => {
  it.each<[string, (index: number) => number]>([
    ['in order', (index) => index],
    ['in reverse order', (index) => ITEMS - index],
    ['almost in order', (index) => index + (index % 7) * 3],
    ['in no order', (index) => (index * 7_919) % 1_009],
  ])('returns all items that arrive %s', async (_, timeOf) => {
    const items = Array.from({ length: ITEMS }, (_, index) => ({ atMs: timeOf(index), index }))
    const sorter = new TimeSorter<(typeof items)[number]>()
    for (const item of items) await sorter.add(item, 100)
    const sorted: typeof items = []
    for await (const item of sorter.sorted()) sorted.push(item)
    await sorter.close()
    expect(sorted).toEqual(items.sort((a, b) => a.atMs - b.atMs || a.index - b.index))
  })

  it('returns the items of its files a second time', async () => {
    const items = Array.from({ length: 1_200 }, (_, atMs) => ({ atMs, text: 'ä€'.repeat(9) }))
    const sorter = new TimeSorter<(typeof items)[number]>()
    for (const item of items) await sorter.add(item, 100)
    const sorted: typeof items = []
    for await (const item of sorter.sorted()) sorted.push(item)
    for await (const item of sorter.sorted()) sorted.push(item)
    await sorter.close()
    expect(sorted).toEqual([...items, ...items])
  })
})
