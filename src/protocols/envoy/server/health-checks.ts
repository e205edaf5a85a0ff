import { writer as createWriter, type Reader } from 'protons-runtime'
import { BYTES, decode, readTextField, skipField, tagOf, VARINT } from './codec/fields.ts'
import { endMessages, startMessages } from './grpc/call.ts'
import { packMessage } from './grpc/message.ts'
import type { GrpcError } from './grpc/status.ts'
import type { Http2Stream } from './http2/http2-stream.ts'
import { HEALTH_WATCH_INTERVAL_MS } from './resource-limits.ts'

/** The names under which clients ask for the health of this service. */
const SERVICES = ['ratelimit', '']

const MALFORMED: GrpcError = { error: 'INTERNAL', message: 'the message is no HealthCheckRequest' }

interface Watch {
  readonly stream: Http2Stream
  readonly service: string
  sent: HealthStatus
}

/** The methods of `grpc.health.v1.Health`. */
export class HealthChecks {
  readonly #isServing: () => boolean
  readonly #watches = new Set<Watch>()
  #timer: NodeJS.Timeout | undefined

  constructor(isServing: () => boolean) {
    this.#isServing = isServing
  }

  check(message: Uint8Array): Uint8Array | GrpcError {
    const service = decodeHealthRequest(message)
    if (service === undefined) return MALFORMED
    const status = this.#statusOf(service)
    if (status === 'SERVICE_UNKNOWN') {
      return { error: 'NOT_FOUND', message: `the names are "ratelimit" and "", not "${service}"` }
    }
    return encodeHealthResponse(status)
  }

  /** Sends the status now and whenever it changes. Returns an error if the message is malformed. */
  watch(message: Uint8Array, stream: Http2Stream): GrpcError | undefined {
    const service = decodeHealthRequest(message)
    if (service === undefined) return MALFORMED
    const watch = { stream, service, sent: this.#statusOf(service) }
    startMessages(stream)
    stream.write(packMessage(encodeHealthResponse(watch.sent)))
    this.#watches.add(watch)
    stream.onClose = () => this.#remove(watch)
    this.#timer ??= setInterval(() => this.#sendChanges(), HEALTH_WATCH_INTERVAL_MS).unref()
    return undefined
  }

  /** Ends all watches, because open calls keep their connections open. */
  close(): void {
    this.#sendChanges()
    for (const { stream } of [...this.#watches]) endMessages(stream)
  }

  #statusOf(service: string): HealthStatus {
    if (!SERVICES.includes(service)) return 'SERVICE_UNKNOWN'
    return this.#isServing() ? 'SERVING' : 'NOT_SERVING'
  }

  #sendChanges(): void {
    for (const watch of this.#watches) {
      const status = this.#statusOf(watch.service)
      if (status === watch.sent) continue
      watch.sent = status
      watch.stream.write(packMessage(encodeHealthResponse(status)))
    }
  }

  #remove(watch: Watch): void {
    this.#watches.delete(watch)
    if (this.#watches.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}

/** The status of a service in `grpc.health.v1`. */
const HEALTH_STATUSES = { SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } as const
type HealthStatus = keyof typeof HEALTH_STATUSES

const SERVICE = tagOf(1, BYTES)
const STATUS = tagOf(1, VARINT)

/** Returns the name of the service, or undefined if the bytes are not a `HealthCheckRequest`. */
function decodeHealthRequest(bytes: Uint8Array): string | undefined {
  return decode(bytes, readHealthRequest)
}

function readHealthRequest(reader: Reader, end: number): string {
  let service = ''
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === SERVICE) service = readTextField(reader)
    else skipField(reader, tag)
  }
  return service
}

function encodeHealthResponse(status: HealthStatus): Uint8Array {
  return createWriter().uint32(STATUS).uint32(HEALTH_STATUSES[status]).finish()
}
