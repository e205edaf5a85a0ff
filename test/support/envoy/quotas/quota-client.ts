import {
  ChannelCredentials,
  Client,
  type ClientDuplexStream,
  Metadata,
  status,
} from '@grpc/grpc-js'
import type {
  BucketAction,
  BucketId,
  BucketUsage,
} from '../../../../src/protocols/envoy/quota-protocol.ts'
import { decodeActions, encodeReport } from './quota-messages.ts'

export const STREAM_QUOTAS =
  '/envoy.service.rate_limit_quota.v3.RateLimitQuotaService/StreamRateLimitQuotas'

/** The bucket id that `QuotaEnvoy` gives to the requests of a user. */
export function bucketOf(user: string): BucketId {
  return [{ key: 'user', value: user }]
}

/** Absent numbers are 0. */
export type ReportedUsage = Pick<BucketUsage, 'bucket'> & Partial<BucketUsage>

/** One quota stream on its own connection, with a gRPC client of another implementation. */
export class QuotaClient {
  /** All actions that have arrived, in their order. */
  readonly actions: BucketAction[] = []
  /** The number of messages that had these actions. */
  messages = 0
  /** Resolves with the name of the status, such as `OK`, when the stream has ended. */
  readonly ended: Promise<string>
  readonly #client: Client
  readonly #stream: ClientDuplexStream<Buffer, BucketAction[]>

  /** `address` is `host:port`, or a URL as `listen` returns it. */
  constructor(address: string, headers: Readonly<Record<string, string>> = {}) {
    const target = address.replace(/^http:\/\//, '')
    const options = { 'grpc.use_local_subchannel_pool': 1 }
    this.#client = new Client(target, ChannelCredentials.createInsecure(), options)
    const serialize = (bytes: Buffer) => bytes
    const metadata = Metadata.fromHttp2Headers(headers)
    this.#stream = this.#client.makeBidiStreamRequest(
      STREAM_QUOTAS,
      serialize,
      decodeActions,
      metadata,
    )
    this.#stream.on('data', (actions: BucketAction[]) => {
      this.messages++
      this.actions.push(...actions)
    })
    this.#stream.on('error', () => undefined)
    this.ended = new Promise((resolve) => {
      this.#stream.on('status', ({ code }) => resolve(status[code]))
    })
  }

  report(usages: readonly ReportedUsage[], domain = 'shop'): void {
    const complete = usages.map((usage) => ({ elapsedMs: 0, allowed: 0, denied: 0, ...usage }))
    this.send(encodeReport({ domain, usages: complete }))
  }

  send(report: Buffer): void {
    this.#stream.write(report)
  }

  /** Says that no more reports follow. */
  end(): void {
    this.#stream.end()
  }

  /** Cancels the stream, and closes the connection. */
  close(): void {
    this.#stream.cancel()
    this.#client.close()
  }
}
