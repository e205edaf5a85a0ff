/** A `Registry` of the application's own prom-client, such as its `register`. */
export interface ApplicationRegistry {
  readonly contentType: string
  registerMetric(metric: never): void
  getSingleMetric(name: string): unknown
  removeSingleMetric(name: string): void
}
