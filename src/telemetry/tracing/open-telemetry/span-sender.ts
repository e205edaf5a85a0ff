import { ExportResultCode } from '@opentelemetry/core'
import {
  convertLegacyHttpOptions,
  createOtlpHttpExportDelegate,
} from '@opentelemetry/otlp-exporter-base/node-http'
import {
  type IExportTraceServiceResponse,
  JsonTraceSerializer,
  ProtobufTraceSerializer,
  TraceExporterMetricsHelper,
} from '@opentelemetry/otlp-transformer'
import type { SpanExporter } from '@opentelemetry/sdk-trace'
import type { Logger } from 'pino'
import type { Collector } from '../collector.ts'

/** A collector that is down would otherwise cause a line for each batch. */
const LOG_INTERVAL_MS = 60_000
/** Characters of a collector's reason in the log. */
const REASON_LENGTH_MAX = 1_000

const NOT_SENT =
  'the collector does not accept traces: check OTEL_EXPORTER_OTLP_ENDPOINT, which must speak OTLP over HTTP'
const REJECTED = 'the collector rejects some spans: correct the cause, which it names'

const FORMS = {
  'http/json': { serializer: JsonTraceSerializer, mediaType: 'application/json' },
  'http/protobuf': { serializer: ProtobufTraceSerializer, mediaType: 'application/x-protobuf' },
} as const

/** Sends spans to the collector, and logs when it does not accept them. */
export function createSpanSender({ url, protocol }: Collector, log: Logger): SpanExporter {
  const { serializer, mediaType } = FORMS[protocol]
  const logLoss = createLossLog(log)
  const exporter = createOtlpHttpExportDelegate(
    // The other variables of OpenTelemetry apply, such as those for headers and certificates.
    convertLegacyHttpOptions({ url }, 'TRACES', '', { 'Content-Type': mediaType }),
    {
      serializeRequest: serializer.serializeRequest,
      deserializeResponse(data) {
        const response = serializer.deserializeResponse(data)
        const rejected = rejectionIn(response)
        if (rejected !== undefined) logLoss(rejected.spans, new Error(rejected.reason), REJECTED)
        return response
      },
    },
    'otlp_http_span_exporter',
    TraceExporterMetricsHelper,
    undefined,
  )
  return {
    export(spans, done) {
      exporter.export(spans, (result) => {
        done(result)
        if (result.code !== ExportResultCode.SUCCESS) logLoss(spans.length, result.error, NOT_SENT)
      })
    },
    shutdown: () => exporter.shutdown(),
  }
}

/** A collector can accept a request, and reject some of its spans. */
function rejectionIn(response: IExportTraceServiceResponse | null) {
  const { rejectedSpans, errorMessage } = response?.partialSuccess ?? {}
  // In JSON, the number is a text.
  const spans = Number(rejectedSpans)
  if (!(spans > 0)) return undefined
  const reason = String(errorMessage || 'the collector gives no reason')
  return { spans, reason: reason.slice(0, REASON_LENGTH_MAX) }
}

function createLossLog(log: Logger) {
  let lostSpans = 0
  let loggedMs = Number.NEGATIVE_INFINITY
  return (spans: number, err: Error | undefined, message: string): void => {
    lostSpans += spans
    const nowMs = performance.now()
    if (nowMs - loggedMs < LOG_INTERVAL_MS) return
    loggedMs = nowMs
    log.warn({ event: 'traces_lost', spans: lostSpans, err }, message)
    lostSpans = 0
  }
}
