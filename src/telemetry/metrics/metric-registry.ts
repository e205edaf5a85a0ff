import { Counter, Gauge, type Registry } from 'prom-client'
import { Histogram } from './histogram.ts'
import { LabelCounter, mapLabels } from './labelled-counters.ts'
import { METRIC_TEXTS, type MetricName } from './metric-texts.ts'

/** Adds metrics to a registry of prom-client. */
export class MetricRegistry {
  readonly #registers: Registry[]

  constructor(registry: Registry) {
    this.#registers = [registry]
  }

  counter(name: MetricName, labelNames: string[] = []): Counter {
    return new Counter({ ...this.#optionsOf(name), labelNames })
  }

  gauge(name: MetricName, labelNames: string[] = []): Gauge {
    return new Gauge({ ...this.#optionsOf(name), labelNames })
  }

  histogram(name: MetricName, buckets: readonly number[]): Histogram {
    return new Histogram({ ...this.#optionsOf(name), buckets })
  }

  /** Adds a counter that is emptied and filled each time it is collected. */
  collectCounter(name: MetricName, labelNames: string[], fill: (counter: Counter) => void): void {
    new Counter({ ...this.#optionsOf(name), labelNames, collect: refill(fill) })
  }

  /** The same for a gauge. */
  collectGauge(name: MetricName, labelNames: string[], fill: (gauge: Gauge) => void): void {
    new Gauge({ ...this.#optionsOf(name), labelNames, collect: refill(fill) })
  }

  /**
   * Adds a counter with a fixed set of label values, each starting at 0. The counts are plain numbers
   * until they are collected, because prom-client looks up labels by name for each increment.
   */
  counters<Label extends string>(
    name: MetricName,
    labelName: string,
    labels: readonly Label[],
  ): Record<Label, LabelCounter> {
    const counters = mapLabels(labels, () => new LabelCounter())
    this.collectCounter(name, [labelName], (counter) => {
      for (const label of labels) counter.inc({ [labelName]: label }, counters[label].count)
    })
    return counters
  }

  #optionsOf(name: MetricName): { name: string; help: string; registers: Registry[] } {
    return { name, help: METRIC_TEXTS[name], registers: this.#registers }
  }
}

function refill<Metric extends Counter | Gauge>(
  fill: (metric: Metric) => void,
): (this: Metric) => void {
  return function () {
    this.reset()
    fill(this)
  }
}
