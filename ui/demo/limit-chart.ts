import { perSecondText } from '../../src/base/terminal/per-second-text.ts'
import {
  CHART_SECONDS,
  type DemoMark,
  type TrafficSecond,
  type TrafficState,
} from '../../src/cli/dev/demo-state.ts'
import { byId, element, setText } from '../dom/element.ts'
import { wholeNumber } from '../dom/numbers.ts'

/** The height of the chart in its own units. Its width has one unit for each second. */
const HEIGHT = 100
/** Room above the demand. A higher bar is cut off, so that the limit stays in its place. */
const HEADROOM = 1.25
const FIGURE_SECONDS = 3
/** Labels of marks take turns in these rows, so that neighbours do not cover each other. */
const LABEL_ROWS = 2

type Count = (second: TrafficSecond) => number

const allowedOf: Count = ({ allowedBy }) => Object.values(allowedBy).reduce((a, b) => a + b, 0)

/** The average of a few seconds, so that it can be read. */
export function recentMean(seconds: readonly TrafficSecond[], countOf: Count): number {
  return seconds.slice(-FIGURE_SECONDS).reduce((sum, it) => sum + countOf(it), 0) / FIGURE_SECONDS
}

/** Draws the answers of each second against the limit. */
export function showLimitChart(
  { rule, key, demand, seconds }: TrafficState,
  marks: readonly DemoMark[],
): void {
  const scale = Math.max(HEADROOM * demand, ...seconds.map(allowedOf))
  const yOf = (count: number) => (HEIGHT * (1 - Math.min(1, count / scale))).toFixed(1)
  const bars = (from: Count, to: Count) => {
    return seconds.map((it, x) => `M${x} ${yOf(from(it))}V${yOf(to(it))}h0.85V${yOf(from(it))}Z`)
  }
  const draw = (id: string, parts: readonly string[]) => byId(id).setAttribute('d', parts.join(''))
  draw(
    'demo-allowed-bars',
    bars(() => 0, allowedOf),
  )
  draw(
    'demo-refused-bars',
    bars(allowedOf, (it) => allowedOf(it) + it.refused),
  )
  draw(
    'demo-limit-line',
    seconds.map(({ limit }, x) => (limit === null ? '' : `M${x} ${yOf(limit)}h1`)),
  )
  draw(
    'demo-mark-lines',
    marks.map(({ second }) => `M${second} 0V${HEIGHT}`),
  )
  byId('demo-marks').replaceChildren(...marks.map(markLabel))

  const limit = seconds.at(-1)?.limit ?? null
  const limitText = limit === null ? '–' : perSecondText(limit)
  const allowed = wholeNumber(recentMean(seconds, allowedOf))
  const refused = wholeNumber(recentMean(seconds, (it) => it.refused))
  const unanswered = seconds.reduce((sum, it) => sum + it.unanswered, 0)
  setText(byId('demo-subject'), `Checks per second of the greedy key "${key}", rule ${rule}`)
  setText(byId('demo-limit'), limitText)
  setText(byId('demo-allowed'), allowed)
  setText(byId('demo-refused'), refused)
  const lost = `${wholeNumber(unanswered)} unanswered in this minute`
  setText(byId('demo-unanswered'), unanswered === 0 ? '' : lost)
  const label = `Chart of the last minute. Per second, the limit is ${limitText}, ${allowed} checks are allowed and ${refused} refused.`
  byId('demo-chart').setAttribute('aria-label', label)
}

/** It ends at its line, because new marks appear at the right edge. */
function markLabel({ second, text }: DemoMark, index: number, all: readonly DemoMark[]): Element {
  const label = element('span', {}, text)
  label.style.right = `${100 * (1 - second / CHART_SECONDS)}%`
  label.style.bottom = `${((all.length - 1 - index) % LABEL_ROWS) * 50}%`
  return label
}
