import { expect, it } from 'vitest'
import { EntryLogParser, encodeHeader } from '../../../src/control/store/log-format.ts'
import { processorMs } from '../../support/processor-time.ts'

it.each([
  ['version', Buffer.from('weir limits 2\n')],
  ['damaged', Buffer.concat([encodeHeader('12345678'), Buffer.alloc(8, 0xff)])],
])('a large log that cannot be read (%s) takes no longer than others', async (condition, start) => {
  const chunk = Buffer.alloc(1024 * 1024, 1)
  const ms = await processorMs(() => {
    const parser = new EntryLogParser()
    for (const part of [start, ...Array.from({ length: 200 }, () => chunk), Buffer.alloc(0)]) {
      expect([...parser.add(part)]).toEqual([])
    }
    expect(parser.condition).toBe(condition)
  })
  // Fresh memory costs several times as much on a busy virtual machine. Keeping all chunks copies 30 times as much.
  const copyMs = await processorMs(() => {
    for (let left = 200; left > 0; left--) Buffer.concat([chunk, chunk, chunk])
  })
  expect(ms).toBeLessThan(Math.max(1_000, 5 * copyMs))
})
