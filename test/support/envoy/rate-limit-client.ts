import {
  ChannelCredentials,
  Client,
  type ClientOptions,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js'
import { decodeMessage, encodeMessage } from './rate-limit-protocol.ts'

export const SHOULD_RATE_LIMIT = '/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit'

/** The JSON form of the response, or `error` with the name of the status, and `details`. */
export type CallResult = Record<string, unknown>

/** A gRPC client of another implementation. */
export class RateLimitClient {
  readonly #client: Client

  /** `url` as `listen` returns it. */
  constructor(
    url: string,
    credentials = ChannelCredentials.createInsecure(),
    options: ClientOptions = {},
  ) {
    this.#client = new Client(url.replace(/^https?:\/\//, ''), credentials, options)
  }

  /** With TLS. Without a `name` of the certificate, it would send the address, which Node 26 refuses. */
  static secure(url: string, authority: Buffer, name = 'localhost'): RateLimitClient {
    const options = { 'grpc.ssl_target_name_override': name }
    return new RateLimitClient(url, ChannelCredentials.createSsl(authority), options)
  }

  /** One call with a single descriptor, or with the given request in its JSON form. */
  call(
    request: object,
    deadlineMs = 10_000,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<CallResult> {
    const bytes = encodeMessage('RateLimitRequest', request)
    return this.send(SHOULD_RATE_LIMIT, bytes, 'RateLimitResponse', deadlineMs, headers)
  }

  health(service: string): Promise<CallResult> {
    const bytes = encodeMessage('HealthCheckRequest', { service })
    return this.send('/grpc.health.v1.Health/Check', bytes, 'HealthCheckResponse')
  }

  /** Calls `onStatus` with each status. Returns a function that ends the watch. */
  watchHealth(service: string, onStatus: (status: unknown) => void): () => void {
    const watch = this.#client.makeServerStreamRequest(
      '/grpc.health.v1.Health/Watch',
      (bytes: Buffer) => bytes,
      (bytes) => decodeMessage('HealthCheckResponse', bytes),
      encodeMessage('HealthCheckRequest', { service }),
    )
    watch.on('data', (message) => onStatus(message.status))
    watch.on('end', () => onStatus('end'))
    watch.on('error', () => undefined)
    return () => watch.cancel()
  }

  /** Sends any bytes to any method. */
  send(
    method: string,
    bytes: Buffer,
    answer: 'RateLimitResponse' | 'HealthCheckResponse' = 'RateLimitResponse',
    deadlineMs = 10_000,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<CallResult> {
    const metadata = new Metadata()
    for (const [name, value] of Object.entries(headers)) metadata.set(name, value)
    return new Promise((resolve) => {
      const done = (error: ServiceError | null, response?: Record<string, unknown>) => {
        if (error === null) resolve(response ?? {})
        else resolve({ error: status[error.code], details: error.details })
      }
      this.#client.makeUnaryRequest(
        method,
        (message: Buffer) => message,
        (message) => decodeMessage(answer, message),
        bytes,
        metadata,
        { deadline: Date.now() + deadlineMs },
        done,
      )
    })
  }

  close(): void {
    this.#client.close()
  }
}
