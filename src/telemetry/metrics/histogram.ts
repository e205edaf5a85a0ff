import type { Metric, Registry } from 'prom-client'

/**
 * A fast histogram for values that are observed at every check. The one of prom-client looks up
 * labels and bucket by name for each observation. This one adds plain numbers, and adds the names
 * when it is collected. The output is the same.
 */
export class Histogram {
  beforeCollect: (() => void) | undefined
  readonly #name: string
  readonly #bounds: Float64Array
  readonly #series: HistogramSeries[] = []

  constructor({ name, help, buckets, registers }: HistogramOptions) {
    this.#name = name
    this.#bounds = Float64Array.from(buckets)
    const get = async () => {
      this.beforeCollect?.()
      const values = this.#series.flatMap((series) => this.#values(series))
      return { name, help, type: 'histogram', aggregator: 'sum', values }
    }
    // A registry only uses these fields, but its type requires a class of prom-client.
    const metric = { name, help, type: 'histogram', aggregator: 'sum', get } as unknown as Metric
    for (const register of registers) register.registerMetric(metric)
  }

  /**
   * Adds a series with these labels. It appears in the output from the start, or from its first
   * observation.
   */
  series(labels: Labels = {}, fromStart = true): Observations {
    const observations = new Observations(this.#bounds)
    this.#series.push({ labels, fromStart, observations })
    return observations
  }

  #values({ labels, fromStart, observations: { counts, sum } }: HistogramSeries): Sample[] {
    const count = counts.reduce((total, value) => total + value, 0)
    if (count === 0 && !fromStart) return []
    const buckets: Sample[] = []
    let cumulativeCount = 0
    for (const [index, bound] of [...this.#bounds, '+Inf'].entries()) {
      cumulativeCount += counts[index] as number
      const bucketLabels = { le: bound, ...labels }
      buckets.push({
        metricName: `${this.#name}_bucket`,
        labels: bucketLabels,
        value: cumulativeCount,
      })
    }
    return [
      ...buckets,
      { metricName: `${this.#name}_sum`, labels, value: sum },
      { metricName: `${this.#name}_count`, labels, value: count },
    ]
  }
}

export interface HistogramOptions {
  readonly name: string
  readonly help: string
  /** Inclusive upper bounds in ascending order. */
  readonly buckets: readonly number[]
  readonly registers: readonly Registry[]
}

type Labels = Readonly<Record<string, string>>

interface HistogramSeries {
  readonly labels: Labels
  readonly fromStart: boolean
  readonly observations: Observations
}

interface Sample {
  readonly metricName: string
  readonly labels: Readonly<Record<string, string | number>>
  readonly value: number
}

/** The number of observations in each bucket and above the last one, and their sum. */
export class Observations {
  readonly #bounds: Float64Array
  readonly counts: Float64Array
  sum = 0

  constructor(bounds: Float64Array) {
    this.#bounds = bounds
    this.counts = new Float64Array(bounds.length + 1)
  }

  observe(value: number): void {
    const bounds = this.#bounds
    let bucket = 0
    while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket += 1
    this.counts[bucket] = (this.counts[bucket] as number) + 1
    this.sum += value
  }
}
