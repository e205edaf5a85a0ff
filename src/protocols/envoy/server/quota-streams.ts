import { isIPv6, type Socket } from 'node:net'
import type { DataAuth } from '../../server/auth/data-auth.ts'
import type { BucketAction, QuotaService, QuotaSession } from '../quota-protocol.ts'
import { encodeBucketActions } from './codec/bucket-actions.ts'
import { decodeUsageReport } from './codec/usage-report.ts'
import { endMessages, sendError, startMessages, tokenErrorOf } from './grpc/call.ts'
import { packMessage, TRUNCATED } from './grpc/message.ts'
import { MessageSplitter } from './grpc/message-splitter.ts'
import type { GrpcError } from './grpc/status.ts'
import type { Http2Stream, PartReader } from './http2/http2-stream.ts'
import type { IncompleteBodies } from './http2/request-body.ts'
import {
  QUOTA_REPORT_BYTES_MAX,
  QUOTA_STREAMS_MAX,
  QUOTA_UNSENT_BYTES_MAX,
} from './resource-limits.ts'

const STREAM_QUOTAS =
  '/envoy.service.rate_limit_quota.v3.RateLimitQuotaService/StreamRateLimitQuotas'

const UNIMPLEMENTED: GrpcError = { error: 'UNIMPLEMENTED', message: 'this node assigns no quotas' }
const CLOSING: GrpcError = { error: 'UNAVAILABLE', message: 'the node stops: use another' }
const TOO_MANY: GrpcError = {
  error: 'RESOURCE_EXHAUSTED',
  message: `a node has at most ${QUOTA_STREAMS_MAX} quota streams: use another`,
}
const NO_DOMAIN: GrpcError = {
  error: 'INVALID_ARGUMENT',
  message: 'the first report of a stream needs a domain',
}
const INTERNAL: GrpcError = { error: 'INTERNAL', message: 'the node failed to answer' }

/** The method `StreamRateLimitQuotas`. */
export class QuotaStreams {
  readonly #service: QuotaService | undefined
  readonly #auth: DataAuth | undefined
  readonly #onInternalError: (error: unknown) => void
  readonly #calls = new Set<QuotaCall>()
  /** Reports have no deadline, so they must not use the memory of other calls. */
  readonly #incomplete: IncompleteBodies = { bytes: 0 }
  #isClosed = false

  constructor(
    service: QuotaService | undefined,
    auth: DataAuth | undefined,
    onInternalError: (error: unknown) => void,
  ) {
    this.#service = service
    this.#auth = auth
    this.#onInternalError = onInternalError
    auth?.tokens?.onChange(() => {
      for (const call of [...this.#calls]) call.endIfUnauthorized(auth)
    })
  }

  /** Takes over the stream if it calls this method. */
  readonly onOpen = (stream: Http2Stream, socket: Socket): void => {
    const { headers } = stream
    if (headers.get(':path') !== STREAM_QUOTAS) return
    if (!headers.get('content-type')?.startsWith('application/grpc')) return
    const tokenError = tokenErrorOf(stream, this.#auth)
    if (tokenError !== undefined) sendError(stream, tokenError)
    else if (this.#service === undefined) sendError(stream, UNIMPLEMENTED)
    else if (this.#isClosed) sendError(stream, CLOSING)
    else if (this.#calls.size >= QUOTA_STREAMS_MAX) sendError(stream, TOO_MANY)
    else {
      const call = new QuotaCall(stream, socket, this.#incomplete, this.#onInternalError)
      this.#calls.add(call)
      stream.onClose = () => {
        this.#calls.delete(call)
        call.onClose()
      }
      call.start(this.#service)
    }
  }

  /** Ends all streams and refuses new ones, because open calls keep their connections open. */
  close(): void {
    this.#isClosed = true
    for (const call of [...this.#calls]) call.end(CLOSING)
  }
}

/** Connects one stream with its session. */
class QuotaCall implements PartReader {
  readonly #stream: Http2Stream
  readonly #socket: Socket
  readonly #splitter: MessageSplitter
  readonly #onInternalError: (error: unknown) => void
  #session: QuotaSession | undefined
  #firstDomain = ''
  #isOverflowed = false

  constructor(
    stream: Http2Stream,
    socket: Socket,
    incomplete: IncompleteBodies,
    onInternalError: (error: unknown) => void,
  ) {
    this.#stream = stream
    this.#socket = socket
    const encoding = stream.headers.get('grpc-encoding')
    this.#splitter = new MessageSplitter(incomplete, QUOTA_REPORT_BYTES_MAX, encoding)
    this.#onInternalError = onInternalError
  }

  start(service: QuotaService): void {
    this.#stream.readParts(this)
    startMessages(this.#stream)
    this.#guard(() => {
      this.#session = service.open({ address: addressOf(this.#socket), send: this.#send })
    })
  }

  onPart(part: Buffer): void {
    for (const item of this.#splitter.add(part)) {
      if (this.#stream.isClosed) return
      if ('error' in item) this.end(item)
      else this.#onMessage(item)
    }
  }

  onEnd(): void {
    this.end(this.#splitter.isInMessage ? TRUNCATED : undefined)
  }

  onClose(): void {
    this.#splitter.clear()
    this.#guard(() => this.#session?.onClose())
  }

  /**
   * Closes the stream at once. If actions are still unsent, it resets the stream, because the
   * status would have to wait behind them.
   */
  end(error: GrpcError | undefined): void {
    if (this.#stream.unsentBytes > 0) this.#stream.reset('CANCEL')
    else endMessages(this.#stream, error)
  }

  endIfUnauthorized(auth: DataAuth): void {
    const error = tokenErrorOf(this.#stream, auth)
    if (error !== undefined) this.end(error)
  }

  #onMessage(message: Buffer): void {
    const report = decodeUsageReport(message)
    if ('error' in report) {
      this.end(report)
      return
    }
    this.#firstDomain ||= report.domain
    const domain = report.domain || this.#firstDomain
    if (domain === '') this.end(NO_DOMAIN)
    else this.#guard(() => this.#session?.onReport({ domain, usages: report.usages }))
  }

  readonly #send = (actions: readonly BucketAction[]): void => {
    const stream = this.#stream
    if (stream.isClosed || this.#isOverflowed) return
    for (const message of encodeBucketActions(actions)) {
      // Data waits in the stream if the window is small, and in the socket if it is large.
      if (stream.unsentBytes + this.#socket.writableLength > QUOTA_UNSENT_BYTES_MAX) {
        this.#isOverflowed = true
        // Later, so that the session does not close while the service sends.
        queueMicrotask(() => stream.reset('ENHANCE_YOUR_CALM'))
        return
      }
      stream.write(packMessage(message))
    }
  }

  #guard(callService: () => void): void {
    try {
      callService()
    } catch (error) {
      this.#onInternalError(error)
      this.end(INTERNAL)
    }
  }
}

function addressOf({ remoteAddress: host, remotePort: port }: Socket): string {
  if (host === undefined) return 'local'
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`
}
