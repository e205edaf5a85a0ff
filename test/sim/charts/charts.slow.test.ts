import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { Ajv } from 'ajv'
import { describe, expect, test } from 'vitest'
import { barChart } from '../../../sim/charts/bar-chart.ts'
import { lineChart } from '../../../sim/charts/line-chart.ts'
import {
  COLOURS,
  chart,
  DARK_COLOURS,
  narrowChartOf,
  SERIES_COLOURS,
  stackedCharts,
} from '../../../sim/charts/theme.ts'
import { renderChart } from '../../../sim/report/write-report.ts'
import { sampleFigures } from './chart-samples.ts'

const schemaPath = createRequire(import.meta.url).resolve('vega-lite/vega-lite-schema.json')
const ajv = new Ajv({ strict: false, validateFormats: false })
const validate = ajv.compile(JSON.parse(readFileSync(schemaPath, 'utf8')))

describe.each(sampleFigures.map((figure) => [figure.id, figure.spec] as const))('%s', (_, spec) => {
  test('is valid by the schema of Vega-Lite, and plain JSON', () => {
    validate(spec)
    expect(validate.errors).toBeNull()
    expect(JSON.parse(JSON.stringify(spec))).toEqual(spec)
  })

  test('compiles without warnings', async () => {
    expect(await renderChart(spec)).not.toMatch(/NaN|undefined|Infinity/)
  })
})

test.each([
  ['admissions', ['share', 'fair', 'split 2 / 1', 'time, s', 'admitted so far, tokens']],
  ['bytes', ['sent', 'nodes', '10', '1,000', '10,000']],
  ['bounds', ['0 of 0', '49.8 of 51 (97%)', '12,345 of 183 (6745%)', 'without a bound', '7']],
  ['architectures', ['Weir', 'central Redis', 'local split', 'accuracy', '100%']],
])('%s has its names, units and numbers', async (id, texts) => {
  const svg = await renderChart(sampleFigures.find((figure) => figure.id === id)?.spec ?? {})
  const found = Array.from(svg.matchAll(/<text[^>]*>([^<]*)</g), ([, text = '']) => text)
  expect(found).toEqual(expect.arrayContaining(texts))
})

test.each(['admissions', 'bytes', 'bounds'])('%s fits a phone without shrinking', async (id) => {
  const narrow = narrowChartOf(sampleFigures.find((figure) => figure.id === id)?.spec ?? {})
  const [, width] = /width="(\d+)"/.exec(await renderChart(narrow ?? {})) ?? []
  // The page has a margin of 16 pixels on each side.
  expect(Number(width)).toBeLessThanOrEqual(390 - 32)
})

test('stacked charts have their headings, also on a phone', async () => {
  const one = sampleFigures[0]?.spec ?? {}
  const spec = stackedCharts({ upper: one, lower: one })
  validate(spec)
  expect(validate.errors).toBeNull()
  const narrow = await renderChart(narrowChartOf(spec) ?? {})
  for (const svg of [await renderChart(spec), narrow]) expect(svg).toMatch(/>upper<.*>lower</)
  expect(Number(/width="(\d+)"/.exec(narrow)?.[1])).toBeLessThanOrEqual(390 - 32)
})

test('names with special characters are shown unchanged', async () => {
  const name = `<b> "quoted" \\ ' & \`1\``
  const svg = await renderChart(barChart([{ name, value: 1 }], { title: 'x' }))
  expect(svg).toContain('&lt;b&gt; "quoted" \\ \' &amp; `1`')
})

test('a run without data gives an empty frame', async () => {
  const spec = lineChart({ x: { title: 'x' }, y: { title: 'y' }, series: [{ name: 'none' }] })
  expect(await renderChart(spec)).not.toContain('NaN')
})

test('compiler warnings are errors, because the chart would lack something', async () => {
  const scale = { type: 'log', zero: true }
  const layer = {
    data: { values: [{ x: 1 }] },
    mark: 'point',
    encoding: { x: { field: 'x', type: 'quantitative', scale } },
  }
  await expect(renderChart(chart([layer]))).rejects.toThrow(/zero/)
})

test('every colour has one counterpart in dark mode', () => {
  const inks = [...Object.values(COLOURS), ...SERIES_COLOURS]
  expect(new Set(inks).size).toBe(inks.length)
  expect(Object.keys(DARK_COLOURS).sort()).toEqual([...inks].sort())
})
