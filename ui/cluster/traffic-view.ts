import { byId, setText, svgElement } from '../dom/element.ts'
import { percent, whereText, wholeNumber } from '../dom/numbers.ts'
import { CHART_SECONDS, sum, type TrafficHistory, type TrafficSample } from './traffic-history.ts'

/** The height of the chart in its own units. Its width has one unit for each second. */
const HEIGHT = 100
/** Figures are averages of a few seconds, so that they can be read. */
const FIGURE_SECONDS = 3
const ACCURACY_SECONDS = 60

/** The chart of all checks, and how exact their answers were. */
export class TrafficView {
  readonly #history: TrafficHistory
  readonly #chart = byId<SVGSVGElement>('traffic-chart')
  /** When a node has failed, in milliseconds since 1970. */
  readonly #failures: number[] = []

  constructor(history: TrafficHistory) {
    this.#history = history
  }

  markFailure(timeMs: number): void {
    this.#failures.push(timeMs)
  }

  /** `missing`: the nodes whose present checks are not known. */
  update(missing: readonly string[]): void {
    setText(byId('traffic-heading'), `Checks of all keys, ${whereText(missing)}`)
    const samples = this.#history.last(CHART_SECONDS)
    const scale = niceMaximum(Math.max(...samples.map(({ answers }) => answers)))
    byId('traffic-answers').setAttribute(
      'd',
      area(samples, ({ answers }) => answers / scale),
    )
    byId('traffic-refused').setAttribute(
      'd',
      area(samples, ({ refused }) => refused / scale),
    )
    setText(byId('traffic-scale'), `${wholeNumber(scale)}/s`)
    this.#showFailures()

    const latest = samples.slice(-FIGURE_SECONDS).reduce(sum)
    const answers = wholeNumber(latest.answers / FIGURE_SECONDS)
    const refused = wholeNumber(latest.refused / FIGURE_SECONDS)
    setText(byId('answers-rate'), answers)
    setText(byId('refused-rate'), refused)
    const label = `Chart of the last five minutes. Now ${answers} checks per second, ${refused} refused.`
    this.#chart.setAttribute('aria-label', label)
    showAccuracy(samples.slice(-ACCURACY_SECONDS).reduce(sum))
  }

  #showFailures(): void {
    const places = this.#failures
      .map((timeMs) => CHART_SECONDS - 1 - this.#history.ageOf(timeMs))
      .filter((place) => place >= 0)
    const lines = places.map((x) =>
      svgElement('path', { class: 'failure', d: `M${x} 0V${HEIGHT}` }),
    )
    byId('traffic-failures').replaceChildren(...lines)
  }
}

/** An area below a line; `heightOf` returns fractions of the height. */
function area(
  samples: readonly TrafficSample[],
  heightOf: (sample: TrafficSample) => number,
): string {
  const line = samples.map((sample, x) => `L${x} ${(HEIGHT * (1 - heightOf(sample))).toFixed(1)}`)
  return `M0 ${HEIGHT}${line.join('')}L${samples.length - 1} ${HEIGHT}Z`
}

/** The next of 10, 15, 20, 30, 40, 60, 80, 100 ... */
function niceMaximum(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 10)))
  return (
    [1, 1.5, 2, 3, 4, 6, 8, 10].map((factor) => factor * power).find((it) => it >= value) ?? value
  )
}

function showAccuracy(sample: TrafficSample): void {
  const accuracy = accuracyOf(sample)
  setText(byId('answer-share-label'), accuracy.shareLabel)
  setText(byId('answer-share'), accuracy.share)
  setText(byId('inexact-answers'), accuracy.inexactAnswers)
  setText(byId('overshoot-label'), accuracy.overshootLabel)
  setText(byId('overshoot-bound'), accuracy.overshootBound)
  byId('accuracy').classList.toggle('inexact', accuracy.hasFault)
}

/** How exact the answers of some time were, as texts. */
interface Accuracy {
  readonly hasFault: boolean
  readonly shareLabel: string
  readonly share: string
  /** Only these can admit more than their rule permits. */
  readonly inexactAnswers: string
  readonly overshootLabel: string
  readonly overshootBound: string
}

/** A rule with `overshoot` gives up exactness to answer at once, so the share says how often it does. */
export function accuracyOf(sample: TrafficSample): Accuracy {
  const { answers, degraded, partitioned, bounded, atOnce, overshootBound, overshootRule } = sample
  const rule = overshootRule === '' ? 'any rule' : `the rule ${overshootRule}`
  const inexact = degraded + partitioned
  const exactShare = answers === 0 ? '–' : percent((answers - inexact) / answers)
  return {
    hasFault: inexact > 0,
    shareLabel: bounded > 0 ? 'answered at once, in rules with overshoot' : 'exact answers',
    share: bounded > 0 ? percent(atOnce / bounded) : exactShare,
    inexactAnswers: wholeNumber(inexact),
    overshootLabel: `worst-case overshoot of ${rule}, not measured`,
    overshootBound: wholeNumber(Math.ceil(overshootBound)),
  }
}
