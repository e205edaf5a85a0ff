import type { ChartSpec, JsonObject, Layer } from './chart-spec.ts'

/**
 * The colours of all charts. Each one has a counterpart for dark mode, which the page selects by
 * the light colour's text. Therefore no two light colours may be equal.
 */
export const COLOURS = {
  paper: '#ffffff',
  text: '#1c2733',
  quiet: '#5b6875',
  axis: '#9aa5b1',
  grid: '#e8ecf0',
  /** Only bounds use this colour. */
  bound: '#d1410c',
  /** The ideal limiter. */
  ideal: '#3a4654',
  /** Background of a period with a fault. */
  fault: '#7b8794',
} as const

/**
 * Distinguishable with all common types of colour blindness and in greyscale; after Okabe and Ito.
 */
export const SERIES_COLOURS = [
  '#0b6fb8',
  '#0f9d77',
  '#b0579b',
  '#c98a00',
  '#55a7dd',
  '#6b5bd2',
] as const

/** The same colours in lighter tints for dark mode. */
export const DARK_COLOURS: Readonly<Record<string, string>> = {
  [COLOURS.paper]: '#10161d',
  [COLOURS.text]: '#e5ebf1',
  [COLOURS.quiet]: '#a3afbb',
  [COLOURS.axis]: '#5d6a77',
  [COLOURS.grid]: '#222c36',
  [COLOURS.bound]: '#ff7d4d',
  [COLOURS.ideal]: '#c3cdd7',
  [COLOURS.fault]: '#8d99a6',
  [SERIES_COLOURS[0]]: '#4ea8ea',
  [SERIES_COLOURS[1]]: '#35c79d',
  [SERIES_COLOURS[2]]: '#dc8cc8',
  [SERIES_COLOURS[3]]: '#eab02f',
  [SERIES_COLOURS[4]]: '#8fcdf5',
  [SERIES_COLOURS[5]]: '#a397f5',
}

export const FONT = 'Inter, system-ui, "Segoe UI", Roboto, "Helvetica Neue", Arial, sans-serif'
export const FONT_SIZE = 12
/** The PNG renderer has fonts of this weight and of 400. */
export const BOLD = 700
/** The plotting area in pixels, without axes and labels. */
export const PLOT = { width: 660, height: 320 } as const
/** The same on a phone. With its axes the chart fits a screen of 390 pixels. */
export const NARROW_PLOT = { width: 270, height: 230 } as const

export interface PlotSize {
  readonly width: number
  readonly height: number
}

/** The approximate width of a line of text in pixels. Charts are drawn without a screen. */
export function textWidth(text: string, fontSize = FONT_SIZE): number {
  return 0.58 * fontSize * text.length
}

export function seriesColour(index: number): string {
  return SERIES_COLOURS[index % SERIES_COLOURS.length] ?? SERIES_COLOURS[0]
}

/** A chart with several layers in one plotting area. */
export function chart(layers: readonly Layer[], size: JsonObject = PLOT): ChartSpec {
  return { $schema: SCHEMA, background: COLOURS.paper, ...size, layer: layers, config: CONFIG }
}

/** Adds a second drawing for narrow screens to a chart. Vega-Lite ignores `usermeta`. */
export function withNarrowChart(
  wide: ChartSpec,
  layers: readonly Layer[],
  size: JsonObject,
): ChartSpec {
  const config = { ...CONFIG, padding: 4, axisX: { grid: false, tickCount: 4 } }
  return { ...wide, usermeta: { narrow: { ...chart(layers, size), config } } }
}

/** The drawing of a chart for narrow screens, if it has one. */
export function narrowChartOf({ usermeta }: ChartSpec): ChartSpec | undefined {
  return (usermeta as { readonly narrow?: ChartSpec } | undefined)?.narrow
}

/** Charts below each other, by their headings. */
export function stackedCharts(charts: Readonly<Record<string, ChartSpec>>): ChartSpec {
  const stack = (drawingOf: (spec: ChartSpec) => ChartSpec): ChartSpec => {
    const vconcat = Object.entries(charts).map(([text, spec]) => {
      const { width = PLOT.width, height = PLOT.height, layer = [] } = drawingOf(spec)
      return { title: { text, fontSize: FONT_SIZE + 1, offset: 8 }, width, height, layer }
    })
    const { config = CONFIG } = drawingOf(Object.values(charts)[0] ?? {})
    return { $schema: SCHEMA, background: COLOURS.paper, vconcat, config }
  }
  const narrow = stack((spec) => narrowChartOf(spec) ?? spec)
  return { ...stack((spec) => spec), usermeta: { narrow } }
}

/** A text at a position of the plotting area, in pixels. */
export function textAt(
  text: string,
  place: { readonly x: number; readonly y: number },
  style: JsonObject,
): Layer {
  return {
    data: { values: [{}] },
    mark: { type: 'text', text, fontSize: FONT_SIZE, baseline: 'middle', align: 'left', ...style },
    encoding: { x: { value: place.x }, y: { value: place.y } },
  }
}

const SCHEMA = 'https://vega.github.io/schema/vega-lite/v6.json'

const CONFIG: JsonObject = {
  // Screen readers read the title and the caption. Thousands of data points would not help.
  aria: false,
  font: FONT,
  padding: 14,
  view: { stroke: null },
  axis: {
    labelColor: COLOURS.quiet,
    labelFontSize: FONT_SIZE,
    labelPadding: 6,
    labelFlush: false,
    titleColor: COLOURS.text,
    titleFontSize: FONT_SIZE,
    titleFontWeight: 400,
    titlePadding: 10,
    gridColor: COLOURS.grid,
    domainColor: COLOURS.axis,
    tickColor: COLOURS.axis,
    tickSize: 4,
  },
  axisX: { grid: false, tickCount: 10 },
  axisY: { domain: false, ticks: false, tickCount: 6 },
  line: { strokeWidth: 2, strokeJoin: 'round', strokeCap: 'round' },
  title: {
    anchor: 'start',
    frame: 'group',
    color: COLOURS.text,
    fontSize: 16,
    fontWeight: BOLD,
    offset: 16,
  },
}
