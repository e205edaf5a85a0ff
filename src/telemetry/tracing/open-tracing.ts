import { type Collector, readCollector } from './collector.ts'
import type { Tracing, TracingOptions } from './tracing.ts'

/** Returns undefined if the address of the collector is not valid, and logs it. */
export async function openTracing(options: TracingOptions): Promise<Tracing | undefined> {
  const { log } = options
  let collector: Collector
  try {
    collector = readCollector(process.env)
  } catch (error) {
    log.error({ event: 'traces_lost' }, `no traces are sent, because ${(error as Error).message}`)
    return undefined
  }
  const { ignoredProtocol } = collector
  if (ignoredProtocol !== undefined) {
    log.warn(
      { event: 'traces_as_json' },
      `traces are sent as http/json, because nodes do not support ${ignoredProtocol}: set http/protobuf or http/json, and the port of the collector for HTTP`,
    )
  }
  // Loaded on demand, because most nodes send no traces.
  const { OpenTelemetryTracing } = await import('./open-telemetry/open-telemetry-tracing.ts')
  return new OpenTelemetryTracing(options, collector)
}
