import { Axis, type AxisOptions, type Point } from './axis.ts'
import type { ChartSpec, JsonObject, Layer } from './chart-spec.ts'
import { BOLD, COLOURS, chart, FONT_SIZE, PLOT, seriesColour, textAt } from './theme.ts'

export interface Series {
  readonly name: string
  /** Measured values, ordered by x: a solid line. */
  readonly points?: readonly Point[]
  /** Values of a formula, such as a bound: a dashed line in the same colour. */
  readonly formula?: readonly Point[]
  /** Default: the next colour of the theme. */
  readonly colour?: string
}

/** A period with a fault, as a shaded area. */
export interface Period {
  readonly name: string
  readonly from: number
  readonly to: number
}

export interface LineChart {
  readonly x: AxisOptions
  readonly y: AxisOptions
  readonly series: readonly Series[]
  readonly periods?: readonly Period[]
}

/** Lines with few points also have dots. */
const DOTS_MAX = 20

/** Values that depend on one parameter or on the time. The lines have their names at their ends. */
export function lineChart({ x, y, series, periods = [] }: LineChart): ChartSpec {
  const all = series.flatMap(({ points = [], formula = [] }) => [...points, ...formula])
  const xAxis = new Axis('x', x, all)
  const yAxis = new Axis('y', y, all)
  const line = (points: readonly Point[], style: JsonObject): Layer => ({
    data: { values: points.map((point) => ({ x: point.x, y: point.y })) },
    mark: { type: 'line', clip: points.length > DOTS_MAX, ...style },
    encoding: { x: xAxis.encoding, y: yAxis.encoding },
  })
  const colourOf = ({ colour }: Series, index: number) => colour ?? seriesColour(index)
  const ends = series.map(({ points = [], formula = [] }) => {
    return yAxis.pixelOf([...formula, ...points].at(-1)?.y ?? 0)
  })
  const heights = separateLabels(ends, FONT_SIZE + 4, PLOT.height)
  return chart([
    ...periods.flatMap((period) => shade(period, xAxis)),
    ...series.flatMap(({ formula = [], ...rest }, index) => {
      const color = colourOf(rest, index)
      return formula.length === 0 ? [] : [line(formula, { color, strokeDash: [6, 4] })]
    }),
    ...series.flatMap(({ points = [], ...rest }, index) => {
      const color = colourOf(rest, index)
      const hasDots = points.length <= DOTS_MAX
      return points.length === 0 ? [] : [line(points, { color, point: hasDots && { color } })]
    }),
    ...series.map((one, index) => {
      const place = { x: PLOT.width + 8, y: heights[index] ?? 0 }
      return textAt(one.name, place, { color: colourOf(one, index), fontWeight: BOLD })
    }),
  ])
}

function shade({ name, from, to }: Period, x: Axis): Layer[] {
  const area: Layer = {
    data: { values: [{}] },
    mark: { type: 'rect', color: COLOURS.fault, opacity: 0.14 },
    encoding: {
      x: { value: x.pixelOf(from) },
      x2: { value: x.pixelOf(to) },
      y: { value: 0 },
      y2: { value: PLOT.height },
    },
  }
  return [area, textAt(name, { x: x.pixelOf(from), y: -9 }, { color: COLOURS.quiet })]
}

/**
 * Moves heights as little as necessary, so that neighbours are `apart` pixels from each other and
 * the last one is at most at `bottom`. First each one is pushed down by the one above it, then up
 * by the one below it. The result keeps the order of the input.
 */
export function separateLabels(
  heights: readonly number[],
  apart: number,
  bottom: number,
): number[] {
  const order = [...heights.keys()].sort((a, b) => (heights[a] ?? 0) - (heights[b] ?? 0))
  const placed = [...heights]
  let ceiling = Number.NEGATIVE_INFINITY
  for (const index of order) {
    placed[index] = Math.max(placed[index] ?? 0, ceiling)
    ceiling = placed[index] + apart
  }
  let floor = bottom
  for (const index of order.reverse()) {
    placed[index] = Math.min(placed[index] ?? 0, floor)
    floor = placed[index] - apart
  }
  return placed
}
