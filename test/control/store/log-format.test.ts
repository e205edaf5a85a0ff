import { expect, it } from 'vitest'
import { EntryLogParser, encodeHeader } from '../../../src/control/store/log-format.ts'

it.each([
  ['version', Buffer.from('weir limits 2\n')],
  ['damaged', Buffer.concat([encodeHeader('12345678'), Buffer.alloc(8, 0xff)])],
])('a large log that cannot be read (%s) takes no longer than others', (condition, start) => {
  const chunk = Buffer.alloc(1024 * 1024, 1)
  const parser = new EntryLogParser()
  const startMs = performance.now()
  for (const part of [start, ...Array.from({ length: 200 }, () => chunk)]) {
    expect([...parser.add(part)]).toEqual([])
  }
  expect(parser.finish()).toBe(condition)
  expect(performance.now() - startMs).toBeLessThan(1_000)
})
