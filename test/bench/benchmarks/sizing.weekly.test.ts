import { expect, test } from 'vitest'
import { memoryTable } from '../../../bench/benchmarks/sizing/node-memory.ts'
import { throughputTable } from '../../../bench/benchmarks/sizing/throughput.ts'

test('the tables for planning are Markdown, and leave out what was not measured', () => {
  const all = [
    { title: 'HTTP', own: 12_345.6, forwarded: 6_789.1 },
    { title: 'Envoy', own: 9_876.5 },
  ]
  expect(throughputTable(all)).toEqual([
    '| protocol | checks/s of a core, own keys | keys of another node, both together |',
    '| --- | ---: | ---: |',
    '| HTTP | 12,346 | 6,789 |',
    '| Envoy | 9,877 |  |',
  ])
  expect(memoryTable([{ keys: 1_000_000, megabytes: 310.6 }]).at(-1)).toBe('| 1,000,000 | 311 |')
})
