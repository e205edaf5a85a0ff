import { PRIORITY_HEADER, type Priority, parsePriority } from '../../../rules/priority.ts'
import type { RequestOutcome, Tracing } from '../../../telemetry/tracing/tracing.ts'
import type { DataAuth } from '../../server/auth/data-auth.ts'
import type {
  RateLimitError,
  RateLimitRequest,
  RateLimitResponse,
  RateLimitService,
} from '../protocol.ts'
import { decodeRequest } from './codec/request.ts'
import { encodeResponse } from './codec/response.ts'
import { sendError, sendMessage, takeMessage, tokenErrorOf } from './grpc/call.ts'
import { GRPC_STATUSES, type GrpcError } from './grpc/status.ts'
import type { HealthChecks } from './health-checks.ts'
import { answerHttp } from './http/endpoints.ts'
import { encodeHeaders } from './http2/hpack/encode-headers.ts'
import type { Http2Stream } from './http2/http2-stream.ts'

export const SHOULD_RATE_LIMIT = '/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit'
const HEALTH_CHECK = '/grpc.health.v1.Health/Check'
const HEALTH_WATCH = '/grpc.health.v1.Health/Watch'
const METHODS = [SHOULD_RATE_LIMIT, HEALTH_CHECK, HEALTH_WATCH]

const MALFORMED_TIMEOUT: GrpcError = { error: 'INTERNAL', message: 'grpc-timeout is malformed' }
const TRACED_CALL = {
  name: SHOULD_RATE_LIMIT.slice(1),
  attributes: { 'rpc.system': 'grpc' },
  outcomeOf: outcomeOfCall,
}
const INTERNAL: GrpcError = { error: 'INTERNAL', message: 'the node failed to answer' }

export interface StreamDependencies {
  readonly service: RateLimitService
  readonly health: HealthChecks
  /** Absent: every caller is accepted. */
  readonly auth?: DataAuth | undefined
  readonly isServing: () => boolean
  /** Called for every error that is a bug in this program. */
  readonly onInternalError: (error: unknown) => void
  /** Absent: nothing is traced. */
  readonly tracing?: Tracing | undefined
}

/** Answers the calls and requests of HTTP/2 connections. */
export class StreamHandler {
  readonly #dependencies: StreamDependencies
  /** Calls that arrived in this turn of the event loop. */
  #arrived: Http2Stream[] = []

  constructor(dependencies: StreamDependencies) {
    this.#dependencies = dependencies
  }

  readonly onRequest = (stream: Http2Stream): void => {
    const path = stream.headers.get(':path')
    if (!isGrpc(stream)) {
      this.#answerHttp(stream).catch((error) => this.#fail(stream, error))
    } else if (path === SHOULD_RATE_LIMIT) this.#enqueue(stream)
    else if (path === HEALTH_CHECK) this.#answerHealthCheck(stream)
    else if (path === HEALTH_WATCH) this.#watchHealth(stream)
    else sendError(stream, unknownMethod(path))
  }

  /** Refuses an unknown method at once: a client of reflection waits before it ends its request. */
  refuseUnknownMethod(stream: Http2Stream): void {
    const path = stream.headers.get(':path')
    if (isGrpc(stream) && !METHODS.includes(path ?? '')) sendError(stream, unknownMethod(path))
  }

  #answerHealthCheck(stream: Http2Stream): void {
    const message = takeMessage(stream)
    send(stream, 'error' in message ? message : this.#dependencies.health.check(message))
  }

  #watchHealth(stream: Http2Stream): void {
    const message = takeMessage(stream)
    const error = 'error' in message ? message : this.#dependencies.health.watch(message, stream)
    if (error !== undefined) sendError(stream, error)
  }

  /**
   * Reads everything that has arrived before it decides a call. After a pause of the process, many
   * calls are already cancelled, and need no decision.
   */
  #enqueue(stream: Http2Stream): void {
    if (this.#arrived.push(stream) > 1) return
    setImmediate(() => {
      const arrived = this.#arrived
      this.#arrived = []
      for (const one of arrived) if (!one.isClosed) this.#shouldRateLimit(one)
    })
  }

  #shouldRateLimit(stream: Http2Stream): void {
    const call = tokenErrorOf(stream, this.#dependencies.auth) ?? readCall(stream)
    if ('error' in call) {
      sendError(stream, call)
      return
    }
    try {
      const { service, tracing } = this.#dependencies
      const answer = () => service.shouldRateLimit(call.request, call.timeoutMs, call.priority)
      const response = tracing === undefined ? answer() : traceCall(tracing, stream, answer)
      if (response instanceof Promise) {
        response.then(
          (answer) => sendAnswer(stream, answer),
          (error) => this.#fail(stream, error),
        )
      } else sendAnswer(stream, response)
    } catch (error) {
      this.#fail(stream, error)
    }
  }

  async #answerHttp(stream: Http2Stream): Promise<void> {
    const { headers, body } = stream
    const request = {
      method: headers.get(':method'),
      path: headers.get(':path'),
      head: { headers: Object.fromEntries(headers) },
      body: [body.take()],
    }
    const { service, isServing, auth } = this.#dependencies
    const answer = await answerHttp(request, service, isServing, auth)
    stream.start(encodeHeaders({ ':status': answer.status, ...answer.headers }))
    stream.write(Buffer.from(answer.body))
    stream.end()
  }

  #fail(stream: Http2Stream, error: unknown): void {
    this.#dependencies.onInternalError(error)
    sendError(stream, INTERNAL)
  }
}

function isGrpc({ headers }: Http2Stream): boolean {
  return headers.get('content-type')?.startsWith('application/grpc') === true
}

function unknownMethod(path: string | undefined): GrpcError {
  return { error: 'UNIMPLEMENTED', message: `unknown method ${path}` }
}

interface Call {
  readonly request: RateLimitRequest
  readonly timeoutMs: number | undefined
  readonly priority: Priority
}

function readCall(stream: Http2Stream): Call | GrpcError {
  const message = takeMessage(stream)
  if ('error' in message) return message
  const timeout = stream.headers.get('grpc-timeout')
  const timeoutMs = timeout === undefined ? undefined : parseTimeout(timeout)
  if (timeoutMs === 'malformed') return MALFORMED_TIMEOUT
  const request = decodeRequest(message)
  const priority = parsePriority(stream.headers.get(PRIORITY_HEADER))
  return 'error' in request ? request : { request, timeoutMs, priority }
}

function traceCall<Result>(tracing: Tracing, { headers }: Http2Stream, answer: () => Result) {
  const header = (name: string) => headers.get(name)
  return tracing.traceRequest({ ...TRACED_CALL, header }, answer)
}

function outcomeOfCall(answer: unknown, error?: unknown): RequestOutcome {
  const { error: status } = error === undefined ? (answer as Partial<RateLimitError>) : INTERNAL
  const isMistake = status === 'INVALID_ARGUMENT'
  return {
    attributes: { 'rpc.grpc.status_code': GRPC_STATUSES[status ?? 'OK'] },
    failure: isMistake ? undefined : status,
  }
}

function sendAnswer(stream: Http2Stream, answer: RateLimitResponse | RateLimitError): void {
  send(stream, 'error' in answer ? answer : encodeResponse(answer))
}

function send(stream: Http2Stream, answer: Uint8Array | GrpcError): void {
  if (answer instanceof Uint8Array) sendMessage(stream, answer)
  else sendError(stream, answer)
}

/** Milliseconds of the units of `grpc-timeout`. */
const UNITS_MS = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 } as const

/**
 * Parses the header `grpc-timeout`, such as `20m` for 20 ms. Returns milliseconds, or `malformed`.
 */
function parseTimeout(text: string): number | 'malformed' {
  const [, digits, unit] = /^([0-9]{1,8})([HMSmun])$/.exec(text) ?? []
  if (digits === undefined) return 'malformed'
  return Number(digits) * UNITS_MS[unit as keyof typeof UNITS_MS]
}
