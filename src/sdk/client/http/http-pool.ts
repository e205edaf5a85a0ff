import { STREAM_HEADER, STREAM_PROTOCOL } from '../../../protocols/http/stream/protocol.ts'
import { afterPendingInput } from '../event-loop.ts'
import { connectionFailure, isExhaustion } from '../failure.ts'
import type { Connector } from './connector.ts'
import { type ConnectionListener, HttpConnection } from './http-connection.ts'
import { toOutcome } from './outcome.ts'
import { isOwnDelay, type PendingRequest, type RequestPool } from './request-pool.ts'
import type { HttpResponse } from './response-parser.ts'

/**
 * The default for the maximum number of connections to the node. Further requests wait for a free
 * one, within their deadline. No pool keeps more idle connections than this.
 */
const CONNECTIONS_MAX = 64
/**
 * Single checks open this many connections to a sidecar, and two more for each that it has answered on. A busy
 * node accepts only one connection in each turn of its event loop, so dozens of them would wait for seconds.
 */
const FIRST_CONNECTIONS = 3

/** Opens a stream for the checks that wait for a connection. */
export interface StreamOpener {
  /** The node offers a stream while checks wait. */
  onOffer(): void
  /** When a stream has begun to open. Undefined if none is opening. */
  readonly openingSinceMs: number | undefined
  /** Whether that stream replaces one that has worked, so that checks can rely on it. */
  readonly isReopening: boolean
}

/** Sends requests to one node. Deadlines are the responsibility of the caller. */
export class HttpPool implements RequestPool, ConnectionListener {
  readonly #connector: Connector
  readonly #connectMs: number
  readonly #connectionsMax: number
  readonly #opening = new Set<HttpConnection>()
  /** Quiet connections, until it is known that the server has not closed them. */
  readonly #doubted = new Set<HttpConnection>()
  /** Open connections that wait for their first response. */
  readonly #unanswered = new Set<Pick<HttpConnection, 'destroy'>>()
  /** With their requests. */
  readonly #busy = new Map<Pick<HttpConnection, 'destroy'>, PendingRequest>()
  /** The one that was used last is at the end, and is used first. */
  readonly #idle: HttpConnection[] = []
  readonly #waiting = new Set<PendingRequest>()
  #offerMs = Number.NEGATIVE_INFINITY
  #heardMs = Number.NEGATIVE_INFINITY
  streams: StreamOpener | undefined

  constructor(connector: Connector, connectMs: number, connectionsMax = CONNECTIONS_MAX) {
    this.#connectionsMax = connectionsMax
    this.#connector = connector
    this.#connectMs = connectMs
  }

  /** Whether requests wait for the answers to others. */
  get hasQueue(): boolean {
    return this.#waiting.size > this.#opening.size + this.#doubted.size
  }

  /** When the node has last offered a stream. Each offer is returned once. */
  takeOfferMs(): number {
    const offerMs = this.#offerMs
    this.#offerMs = Number.NEGATIVE_INFINITY
    return offerMs
  }

  /** Offers the requests that wait for a connection. It keeps those for which `take` returns false. */
  handOver(take: (request: PendingRequest) => boolean): void {
    for (const request of this.#waiting) if (take(request)) this.#waiting.delete(request)
    this.#openConnections()
  }

  post(request: PendingRequest): void {
    const nowMs = performance.now()
    const connection = this.#takeIdle(nowMs)
    if (connection?.isQuiet(nowMs) === false) {
      this.#send(connection, request)
      return
    }
    this.#waiting.add(request)
    if (connection === undefined) this.#openConnections()
    else this.#useIfOpen(connection)
    request.hasQueued ||= this.hasQueue
  }

  /**
   * After a request is written, the end of the connection does not say whether it was executed. So
   * the end must be noticed before. The request then gets a new connection.
   */
  #useIfOpen(connection: HttpConnection): void {
    this.#doubted.add(connection)
    afterPendingInput(() => {
      if (this.#doubted.delete(connection)) this.#onUsed(connection, performance.now())
    })
  }

  /** Also closes the connection. */
  cancel(request: PendingRequest): void {
    this.#waiting.delete(request)
    const { connection } = request
    if (connection === undefined || !this.#busy.delete(connection)) return
    this.#unanswered.delete(connection)
    connection.destroy()
    this.#openConnections()
  }

  onSilence(request: PendingRequest): boolean {
    if (isOwnDelay(request, this.#heardMs)) return false
    const { connection } = request
    return !(connection instanceof HttpConnection && connection.distrustIfKept())
  }

  destroy(): void {
    for (const connections of [this.#opening, this.#doubted, this.#busy.keys(), this.#idle]) {
      for (const connection of connections) connection.destroy()
    }
  }

  onOpen(connection: HttpConnection): void {
    this.#opening.delete(connection)
    this.#onFree(connection)
    if (this.#busy.has(connection)) this.#unanswered.add(connection)
  }

  onResponse(connection: HttpConnection, response: HttpResponse): void {
    const request = this.#busy.get(connection)
    this.#busy.delete(connection)
    this.#heardMs = performance.now()
    this.#unanswered.delete(connection)
    if (response.headers[STREAM_HEADER] === STREAM_PROTOCOL) {
      this.#offerMs = this.#heardMs
      if (first(this.#waiting)?.fitsStream) this.streams?.onOffer()
    }
    this.#onUsed(connection, this.#heardMs)
    this.#openConnections()
    request?.onEnd(toOutcome(response, request.path))
  }

  onError(connection: HttpConnection, error: Error): void {
    const idleIndex = this.#idle.indexOf(connection)
    if (idleIndex >= 0) this.#idle.splice(idleIndex, 1)
    this.#doubted.delete(connection)
    this.#unanswered.delete(connection)
    const sent = this.#busy.get(connection)
    this.#busy.delete(connection)
    if (isExhaustion(error) && this.#busy.size + this.#doubted.size > 0) {
      // The program has no file for a further connection, so requests share those that exist.
      if (this.#opening.delete(connection)) return
    }
    // Each waiting request has opened one connection, and does not wait for more than one to fail.
    const unsent = this.#opening.delete(connection) ? first(this.#waiting) : undefined
    if (unsent !== undefined) this.#waiting.delete(unsent)
    const wasKept = sent !== undefined && connection.distrustIfKept()
    this.#openConnections()
    const request = sent ?? unsent
    request?.onEnd(connectionFailure(error, sent !== undefined, wasKept))
  }

  #onUsed(connection: HttpConnection, nowMs: number): void {
    if (connection.isReusable(nowMs)) this.#onFree(connection)
    else {
      connection.destroy()
      this.#openConnections()
    }
  }

  #onFree(connection: HttpConnection): void {
    const request = first(this.#waiting)
    if (request !== undefined) {
      this.#waiting.delete(request)
      this.#send(connection, request)
    } else if (this.#idle.length < CONNECTIONS_MAX) {
      connection.wasIdle = true
      this.#idle.push(connection)
    } else connection.destroy()
  }

  #send(connection: HttpConnection, request: PendingRequest): void {
    request.connection = connection
    request.isSent = true
    this.#busy.set(connection, request)
    connection.send(request)
  }

  #takeIdle(nowMs: number): HttpConnection | undefined {
    for (;;) {
      const connection = this.#idle.pop()
      if (connection === undefined || connection.isReusable(nowMs)) return connection
      connection.destroy()
    }
  }

  #openConnections(): void {
    while (
      this.#opening.size + this.#doubted.size < this.#waiting.size &&
      this.#opening.size + this.#doubted.size + this.#busy.size + this.#idle.length <
        this.#connectionsMax &&
      !this.#hasEnoughNewConnections
    ) {
      this.#opening.add(new HttpConnection(this.#connector, this.#connectMs, this))
    }
  }

  get #hasEnoughNewConnections(): boolean {
    const isWaitShort = this.#connector.isLocal || this.streams?.isReopening
    if (!isWaitShort || !first(this.#waiting)?.fitsStream) return false
    const unanswered = this.#unanswered.size
    const answered = this.#busy.size - unanswered
    // A stream that takes longer than a connection may have lost its first packets.
    const streamDueMs = (this.streams?.openingSinceMs ?? Number.NEGATIVE_INFINITY) + this.#connectMs
    if (performance.now() < streamDueMs)
      return this.#opening.size + this.#busy.size >= FIRST_CONNECTIONS
    return this.#opening.size + unanswered >= FIRST_CONNECTIONS + answered
  }
}

function first<Value>(values: Iterable<Value>): Value | undefined {
  for (const value of values) return value
  return undefined
}
