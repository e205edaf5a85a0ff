import type { OverviewMember } from '../../src/insight/overview/cluster-overview.ts'
import type { AnswersPerSecond } from '../../src/telemetry/metrics/recent-answers.ts'

/** The width of the chart, in seconds. */
export const CHART_SECONDS = 299

/** The answers of one second. */
export interface TrafficSample {
  readonly answers: number
  readonly refused: number
  readonly degraded: number
  readonly partitioned: number
  readonly bounded: number
  /** Bounded answers that have waited for no other node. */
  readonly atOnce: number
  /** The largest of the nodes. */
  readonly overshootBound: number
  /** The rule of that bound. Empty if it is not known. */
  readonly overshootRule: string
}

const NOTHING: TrafficSample = {
  answers: 0,
  refused: 0,
  degraded: 0,
  partitioned: 0,
  bounded: 0,
  atOnce: 0,
  overshootBound: 0,
  overshootRule: '',
}

/**
 * The answers of the whole cluster by second. It keeps what nodes have reported before they failed.
 */
export class TrafficHistory {
  /** By second since 1970, then by the id of the node. */
  readonly #samples = new Map<number, Map<string, TrafficSample>>()
  #lastSecond = 0

  add(members: readonly Pick<OverviewMember, 'id' | 'report'>[]): void {
    const lastSeconds: number[] = []
    for (const { id, report } of members) {
      if (report === null) continue
      lastSeconds.push(report.recent.lastSecond)
      this.#addReport(id, report.recent)
    }
    // At the turn of a second, some nodes have not counted it yet.
    if (lastSeconds.length > 0) this.#lastSecond = Math.min(...lastSeconds)
    for (const second of this.#samples.keys()) {
      if (second <= this.#lastSecond - CHART_SECONDS) this.#samples.delete(second)
    }
  }

  /** The last seconds of the cluster, the latest last. */
  last(seconds: number): TrafficSample[] {
    return this.#read(seconds, (samples) => [...samples.values()].reduce(sum, NOTHING))
  }

  /** The last seconds of one node. */
  lastOf(id: string, seconds: number): TrafficSample[] {
    return this.#read(seconds, (samples) => samples.get(id) ?? NOTHING)
  }

  /** How long ago something was, as a number of samples before the latest. */
  ageOf(timeMs: number): number {
    return this.#lastSecond - Math.floor(timeMs / 1_000)
  }

  #read(
    seconds: number,
    sampleOf: (samples: ReadonlyMap<string, TrafficSample>) => TrafficSample,
  ): TrafficSample[] {
    const first = this.#lastSecond - seconds + 1
    return Array.from({ length: seconds }, (_, index) => {
      const samples = this.#samples.get(first + index)
      return samples === undefined ? NOTHING : sampleOf(samples)
    })
  }

  #addReport(id: string, recent: AnswersPerSecond): void {
    const { lastSecond, answers, refused, degraded, partitioned, overshootBound } = recent
    const first = lastSecond - answers.length + 1
    for (const [index, count] of answers.entries()) {
      const second = first + index
      const samples = this.#samples.get(second) ?? new Map<string, TrafficSample>()
      this.#samples.set(second, samples)
      samples.set(id, {
        answers: count,
        refused: refused[index] ?? 0,
        degraded: degraded[index] ?? 0,
        partitioned: partitioned[index] ?? 0,
        bounded: recent.bounded[index] ?? 0,
        atOnce: recent.atOnce[index] ?? 0,
        overshootBound: overshootBound[index] ?? 0,
        overshootRule: recent.overshootRule[index] ?? '',
      })
    }
  }
}

/** Adds two samples: of two nodes, or of two seconds. */
export function sum(one: TrafficSample, other: TrafficSample): TrafficSample {
  const { overshootBound, overshootRule } = one.overshootBound > other.overshootBound ? one : other
  return {
    answers: one.answers + other.answers,
    refused: one.refused + other.refused,
    degraded: one.degraded + other.degraded,
    partitioned: one.partitioned + other.partitioned,
    bounded: one.bounded + other.bounded,
    atOnce: one.atOnce + other.atOnce,
    overshootBound,
    overshootRule,
  }
}
