import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import protobuf from 'protobufjs'

/** The part of a span in OTLP that tests read. */
interface OtlpSpan {
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly name: string
  readonly startTimeUnixNano: string
  readonly endTimeUnixNano: string
  readonly attributes: readonly {
    readonly key: string
    readonly value: Readonly<Record<string, string | number | boolean>>
  }[]
  readonly status: { readonly code?: number }
}

interface OtlpBody {
  readonly resourceSpans: readonly {
    readonly scopeSpans: readonly { readonly spans: readonly OtlpSpan[] }[]
  }[]
}

export interface ReceivedSpan extends Omit<OtlpSpan, 'attributes'> {
  readonly attributes: Readonly<Record<string, unknown>>
}

/** The part of the protocol's definition that tests read. Ids are bytes there, and text in JSON. */
const { root } = protobuf.parse(`syntax = "proto3";
  message Value { oneof value {
    string string_value = 1; bool bool_value = 2; int64 int_value = 3; double double_value = 4; } }
  message Attribute { string key = 1; Value value = 2; }
  message Status { string message = 2; int32 code = 3; }
  message Span {
    bytes trace_id = 1; bytes span_id = 2; bytes parent_span_id = 4; string name = 5;
    fixed64 start_time_unix_nano = 7; fixed64 end_time_unix_nano = 8;
    repeated Attribute attributes = 9; Status status = 15; }
  message ScopeSpans { repeated Span spans = 2; }
  message ResourceSpans { repeated ScopeSpans scope_spans = 2; }
  message Traces { repeated ResourceSpans resource_spans = 1; }
  message Rejection { int64 rejected_spans = 1; string error_message = 2; }
  message Answer { Rejection partial_success = 1; }`)
const PROTOBUF = 'application/x-protobuf'

/** A collector on loopback that accepts traces in OTLP over HTTP, and keeps them. */
export class TraceCollector {
  readonly spans: ReceivedSpan[] = []
  /** Everything that was received, as text. */
  text = ''
  /** The media types of all requests. */
  readonly mediaTypes = new Set<string | undefined>()
  /** The status of all responses. */
  status = 200
  /** The body of all responses. */
  answer: { readonly partialSuccess?: object } = {}
  readonly #server = createServer((request, response) => {
    const mediaType = request.headers['content-type']
    this.mediaTypes.add(mediaType)
    void buffer(request).then((body) => {
      this.text += body.toString('latin1')
      const traces = mediaType === PROTOBUF ? decode(body) : JSON.parse(body.toString())
      for (const span of spansOf(traces as OtlpBody)) this.spans.push(span)
      response.writeHead(this.status, { 'content-type': mediaType })
      response.end(mediaType === PROTOBUF ? encode(this.answer) : JSON.stringify(this.answer))
    })
  })

  /** Returns the URL for `OTEL_EXPORTER_OTLP_ENDPOINT`. */
  async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve))
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  named(name: string): ReceivedSpan[] {
    return this.spans.filter((span) => span.name === name)
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}

function decode(body: Buffer): unknown {
  const type = root.lookupType('Traces')
  return JSON.parse(JSON.stringify(type.toObject(type.decode(body), { longs: Number }), idsAsText))
}

function idsAsText(_name: string, value: unknown): unknown {
  const isBytes = value instanceof Object && 'type' in value && value.type === 'Buffer'
  return isBytes ? Buffer.from((value as { data?: number[] }).data ?? []).toString('hex') : value
}

function encode(answer: object): Uint8Array {
  return root.lookupType('Answer').encode(answer).finish()
}

function spansOf({ resourceSpans }: OtlpBody): ReceivedSpan[] {
  return resourceSpans.flatMap(({ scopeSpans }) =>
    scopeSpans.flatMap(({ spans }) =>
      spans.map((span) => {
        const values = span.attributes.map(({ key, value }) => [key, Object.values(value)[0]])
        return { ...span, attributes: Object.fromEntries(values) }
      }),
    ),
  )
}
