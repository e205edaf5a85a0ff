import { describe, expect, test } from 'vitest'
import {
  againstFormula,
  fleetTable,
  formulaBytesPerS,
} from '../../../bench/benchmarks/fleet-cost.ts'
import { tablesOf } from '../../../bench/results/report.ts'
import { createFigure, type Row } from '../../../bench/results/row.ts'

const KIB = 1_024
const measured = (nodes: number, idle: number, busy: number) => ({
  nodes,
  quiet: { bytesPerS: idle, cpuShare: 0.01 },
  busy: { bytesPerS: busy, cpuShare: 0.125 },
})

describe('the formula', () => {
  test.each([
    [2, 6.25],
    [3, 25],
    [8, 131.25],
    [9, 12.5],
    [1_000, 12.5],
  ])('for 100 keys of each of %i nodes is %d KiB/s', (nodes, kib) => {
    expect(formulaBytesPerS(nodes, 100) / KIB).toBe(kib)
  })

  test('is of counts alone: heartbeats are left out', () => {
    expect(againstFormula(measured(18, 50_000, 50_000 + 16_000), 100)).toBe(1.25)
  })
})

const TABLE = fleetTable(
  [
    measured(16, 20_000, 308_000),
    { nodes: 100, quiet: { bytesPerS: 1_000 }, busy: { bytesPerS: 7_400 } },
  ],
  100,
)

describe('a document', () => {
  const row: Row = { name: 'r', measures: 'a / b', unit: '×', target: { atMost: 1.25 }, mark: 'm' }

  test('gets the table of a row under the name of its markers', () => {
    const reading = { ...createFigure([1.26], ''), table: TABLE }
    expect(tablesOf([{ row, reading }])).toEqual({ m: TABLE })
  })

  test('gets nothing from a row without a table', () => {
    expect(tablesOf([{ row, reading: createFigure([1], '') }])).toEqual({})
  })
})
