import { Axis, type AxisOptions, type Point } from './axis.ts'
import type { ChartSpec, Layer } from './chart-spec.ts'
import { BOLD, COLOURS, chart, FONT_SIZE, PLOT, seriesColour, textAt, textWidth } from './theme.ts'

export interface LabelledScatter {
  readonly points: readonly LabelledPoint[]
  readonly x: AxisOptions
  readonly y: AxisOptions
}

export interface LabelledPoint extends Point {
  readonly name: string
  /** The subject of the chart. */
  readonly highlight?: boolean
}

/** Compares a few named alternatives by two measures, such as latency and accuracy. */
export function labelledScatter({ points, x, y }: LabelledScatter): ChartSpec {
  const xAxis = new Axis('x', x, points)
  const yAxis = new Axis('y', y, points)
  const dots = points.map((point) => {
    return { text: point.name, x: xAxis.pixelOf(point.x), y: yAxis.pixelOf(point.y) }
  })
  const places = placeLabels(dots, PLOT.width)
  return chart(
    points.flatMap(({ name, highlight = false, ...values }, index): Layer[] => {
      const [dot, place] = [dots[index], places[index]]
      if (dot === undefined || place === undefined) return []
      const color = highlight ? seriesColour(0) : COLOURS.quiet
      // A line from the dot to its label, which is longer if the label is at another height.
      const line = { x: dot.x, y: dot.y, x2: place.x, y2: place.y }
      return [
        {
          data: { values: [{}] },
          mark: { type: 'rule', color: COLOURS.axis },
          encoding: Object.fromEntries(
            Object.entries(line).map(([end, value]) => [end, { value }]),
          ),
        },
        {
          data: { values: [values] },
          mark: { type: 'point', filled: true, opacity: 1, size: 100, color },
          encoding: { x: xAxis.encoding, y: yAxis.encoding },
        },
        textAt(name, place, { color, align: place.align, fontWeight: highlight ? BOLD : 400 }),
      ]
    }),
  )
}

/** The position of a label: its left or right end, and its middle line, in pixels. */
interface LabelPosition extends Point {
  readonly align: 'left' | 'right'
}

interface Box {
  readonly left: number
  readonly right: number
  readonly top: number
  readonly bottom: number
}

const GAP_PX = 11
const LINE_PX = FONT_SIZE + 3
const DOT_PX = 7
/** Distances of a label from the height of its dot in lines, in order of preference. */
const LINES_AWAY = [0, 1.4, -1.4, 2.4, -2.4, 3.4, -3.4, 4.4, -4.4]

/**
 * Finds a position for the label of each dot that covers no dot and no earlier label. If no
 * position is free, the label is on the right.
 */
export function placeLabels(
  dots: readonly { readonly x: number; readonly y: number; readonly text: string }[],
  width: number,
): LabelPosition[] {
  const taken: Box[] = dots.map(({ x, y }) => {
    return { left: x - DOT_PX, right: x + DOT_PX, top: y - DOT_PX, bottom: y + DOT_PX }
  })
  return dots.map(({ x, y, text }) => {
    const boxOf = ({ x: end, y: middle, align }: LabelPosition): Box => {
      const left = align === 'left' ? end : end - textWidth(text)
      const [top, bottom] = [middle - LINE_PX / 2, middle + LINE_PX / 2]
      return { left, right: left + textWidth(text), top, bottom }
    }
    const candidates = LINES_AWAY.flatMap((lines): [LabelPosition, LabelPosition] => [
      { x: x + GAP_PX, y: y + lines * LINE_PX, align: 'left' },
      { x: x - GAP_PX, y: y + lines * LINE_PX, align: 'right' },
    ])
    const isFree = (box: Box) =>
      box.left >= 0 && box.left <= width && !taken.some((other) => overlap(box, other))
    const [onTheRight] = candidates as [LabelPosition]
    const chosen = candidates.find((candidate) => isFree(boxOf(candidate))) ?? onTheRight
    taken.push(boxOf(chosen))
    return chosen
  })
}

function overlap(a: Box, b: Box): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}
