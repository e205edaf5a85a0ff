import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { formatNumber } from '../../../sim/charts/format-number.ts'
import { placeLabels } from '../../../sim/charts/labelled-scatter.ts'
import { separateLabels } from '../../../sim/charts/line-chart.ts'
import { textWidth } from '../../../sim/charts/theme.ts'

test('labels at the ends of lines move apart, keep their order, and stay above the bottom', async () => {
  expect(separateLabels([10, 200, 100], 16, 320)).toEqual([10, 200, 100])
  expect(separateLabels([318, 100, 319, 101], 16, 320)).toEqual([304, 100, 320, 116])
  await fc.assert(
    fc.property(fc.array(fc.nat(320), { maxLength: 12 }), (heights) => {
      const placed = separateLabels(heights, 16, 320).sort((a, b) => a - b)
      placed.slice(1).forEach((height, index) => {
        expect(height - (placed[index] ?? 0)).toBeGreaterThanOrEqual(16)
      })
    }),
  )
})

test('labels of dots cover no other dot or label', () => {
  const dots = [
    { x: 100, y: 100, text: 'first' },
    { x: 125, y: 102, text: 'second' },
    { x: 90, y: 118, text: 'third' },
  ]
  const boxes = placeLabels(dots, 660).map(({ x, y, align }, index) => {
    const width = textWidth(dots[index]?.text ?? '')
    const left = align === 'left' ? x : x - width
    return { left, right: left + width, top: y - 6, bottom: y + 6 }
  })
  const overlaps = boxes.flatMap((a, index) =>
    boxes
      .slice(index + 1)
      .filter((b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom),
  )
  expect(overlaps).toEqual([])
  for (const { left, right, top, bottom } of boxes) {
    expect(dots.filter(({ x, y }) => x > left && x < right && y > top && y < bottom)).toEqual([])
  }
})

test('numbers have the requested significant digits', () => {
  expect([0, 0.12345, 2.34567, 49.84, 999.6, 1234567].map((it) => formatNumber(it))).toEqual([
    ...['0', '0.123', '2.35', '49.8', '1,000', '1,234,567'],
  ])
})
