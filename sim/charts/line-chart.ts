import { Axis, type AxisOptions, type Point } from './axis.ts'
import type { ChartSpec, JsonObject, Layer } from './chart-spec.ts'
import {
  BOLD,
  COLOURS,
  chart,
  FONT_SIZE,
  NARROW_PLOT,
  PLOT,
  type PlotSize,
  seriesColour,
  textAt,
  textWidth,
  withNarrowChart,
} from './theme.ts'

export interface Series {
  readonly name: string
  /** Measured values, ordered by x: a solid line. */
  readonly points?: readonly Point[]
  /** The spread of the measured values, ordered by x: a pale area around the line. */
  readonly band?: readonly { readonly x: number; readonly low: number; readonly high: number }[]
  /** Values of a formula, such as a bound: a dashed line in the same colour. */
  readonly formula?: readonly Point[]
  /** Default: the next colour of the theme. */
  readonly colour?: string
  /** Whether this line hides others with equal values. Default: the last one does. */
  readonly isInFront?: boolean
  /** Thin and grey, because it is not the subject of the chart. */
  readonly isMuted?: boolean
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
  /** Of the plotting area on a wide screen, in pixels. Default: that of `PLOT`. */
  readonly height?: number
}

/** Lines with few points also have dots. */
const DOTS_MAX = 20
const LINE_PX = FONT_SIZE + 4

/**
 * Values that depend on one parameter or on the time. The lines have their names at their ends, and on
 * a narrow screen above the chart.
 */
export function lineChart({
  x,
  y,
  series,
  periods = [],
  height = PLOT.height,
}: LineChart): ChartSpec {
  const widePlot = { ...PLOT, height }
  const all = series.flatMap(({ points = [], formula = [], band = [] }) => {
    return [...points, ...formula, ...band.map((at) => ({ x: at.x, y: at.high }))]
  })
  const xAxis = new Axis('x', x, all)
  const yAxis = new Axis('y', y, all)
  const line = (points: readonly Point[], style: JsonObject): Layer => ({
    data: { values: points.map((point) => ({ x: point.x, y: point.y })) },
    mark: { type: 'line', clip: points.length > DOTS_MAX, ...style },
    encoding: { x: xAxis.encoding, y: yAxis.encoding },
  })
  const colourOf = ({ colour, isMuted }: Series, index: number) =>
    isMuted ? COLOURS.axis : (colour ?? seriesColour(index))
  const ends = series.map(({ points = [], formula = [] }) => {
    return yAxis.pixelOf([...formula, ...points].at(-1)?.y ?? 0, widePlot)
  })
  const heights = separateLabels(ends, LINE_PX, height)
  const backToFront = [...series.entries()].sort(
    ([, a], [, b]) => Number(a.isInFront ?? false) - Number(b.isInFront ?? false),
  )
  const curves = [
    ...series.flatMap(({ band = [], ...rest }, index): Layer[] => {
      const mark = { type: 'area', clip: true, color: colourOf(rest, index), opacity: 0.16 }
      const values = band.map((at) => ({ x: at.x, y: at.low, high: at.high }))
      const encoding = { x: xAxis.encoding, y: yAxis.encoding, y2: { field: 'high' } }
      return band.length === 0 ? [] : [{ data: { values }, mark, encoding }]
    }),
    ...series.flatMap(({ formula = [], ...rest }, index) => {
      const color = colourOf(rest, index)
      return formula.length === 0 ? [] : [line(formula, { color, strokeDash: [6, 4] })]
    }),
    ...backToFront.flatMap(([index, { points = [], ...rest }]) => {
      const color = colourOf(rest, index)
      const hasDots = points.length <= DOTS_MAX
      const style = { color, point: hasDots && { color }, ...(rest.isMuted && { strokeWidth: 1 }) }
      return points.length === 0 ? [] : [line(points, style)]
    }),
  ]
  const layers = (plot: PlotSize, places: readonly Point[]) => [
    ...periods.flatMap((period) => shade(period, xAxis, plot)),
    ...curves,
    ...series.map((one, index) => {
      const style = one.isMuted
        ? { color: COLOURS.quiet }
        : { color: colourOf(one, index), fontWeight: BOLD }
      return textAt(one.name, places[index] as Point, style)
    }),
  ]
  const atEnds = heights.map((end) => ({ x: PLOT.width + 8, y: end }))
  const above = legendPlaces(series, periods.length > 0 ? -14 - LINE_PX : -14)
  return withNarrowChart(
    chart(layers(widePlot, atEnds), widePlot),
    layers(NARROW_PLOT, above),
    NARROW_PLOT,
  )
}

/** Places the names in rows above a narrow chart. The last row is at the height `lastY`. */
function legendPlaces(series: readonly Series[], lastY: number): Point[] {
  let [x, row] = [0, 0]
  const places = series.map(({ name }) => {
    if (x > 0 && x + textWidth(name) > NARROW_PLOT.width) [x, row] = [0, row + 1]
    const place = { x, row }
    x += textWidth(name) + LINE_PX
    return place
  })
  return places.map((place) => ({ x: place.x, y: lastY - (row - place.row) * LINE_PX }))
}

function shade({ name, from, to }: Period, x: Axis, plot: PlotSize): Layer[] {
  const area: Layer = {
    data: { values: [{}] },
    mark: { type: 'rect', color: COLOURS.fault, opacity: 0.14 },
    encoding: {
      x: { value: x.pixelOf(from, plot) },
      x2: { value: x.pixelOf(to, plot) },
      y: { value: 0 },
      y2: { value: plot.height },
    },
  }
  return [area, textAt(name, { x: x.pixelOf(from, plot), y: -9 }, { color: COLOURS.quiet })]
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
