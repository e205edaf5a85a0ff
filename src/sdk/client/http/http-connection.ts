import type { Socket } from 'node:net'
import { CHECK_ID_HEADER } from '../../../protocols/http/check-id.ts'
import { STREAM_HEADER, STREAM_PROTOCOL } from '../../../protocols/http/stream/protocol.ts'
import { QUIET_MS_MAX, Timeout } from '../event-loop.ts'
import { PRIORITY_HEADER } from '../priority.ts'
import type { Connector, Lifetime } from './connector.ts'
import type { HttpRequest } from './request-pool.ts'
import { type HttpResponse, ResponseParser } from './response-parser.ts'

export interface ConnectionListener {
  /** The connection is open, and can take its first request. */
  onOpen(connection: HttpConnection): void
  onResponse(connection: HttpConnection, response: HttpResponse): void
  /** Called once, unless `destroy` was called before. */
  onError(connection: HttpConnection, error: Error): void
}

/** One connection, with one request at a time. */
export class HttpConnection {
  /** Whether it has waited for a request. */
  wasIdle = false
  readonly #socket: Socket
  readonly #connector: Connector
  readonly #listener: ConnectionListener
  readonly #connectMs: number
  #connectTimer: Timeout | undefined
  /** Present when it is open. */
  #lifetime: Lifetime | undefined
  #requests = 0
  /** Present while a response is expected. */
  #parser: ResponseParser | undefined
  #reusableUntilMs = Number.POSITIVE_INFINITY
  #heardMs = 0
  #isClosed = false

  constructor(connector: Connector, connectMs: number, listener: ConnectionListener) {
    this.#connector = connector
    this.#connectMs = connectMs
    this.#listener = listener
    this.#socket = connector.open((bytes) => this.#onData(bytes))
    // The resolver limits the time of a look-up: it asks the second name server after some seconds.
    if (connector.hasName) this.#socket.once('lookup', () => this.#limitTime())
    else this.#limitTime()
    this.#socket
      .once(connector.readyEvent, () => this.#onOpen())
      .on('end', () => this.#onEnd())
      .on('error', (error) => this.#fail(error))
      .on('close', () => this.#onEnd())
  }

  /** False if it is too old, or the server may close it before it reads another request. */
  isReusable(nowMs: number): boolean {
    return (
      nowMs < this.#reusableUntilMs && this.#connector.allows(this.#lifetime as Lifetime, nowMs)
    )
  }

  /** Its request has failed. Returns whether it was a kept connection, and then gives up all of them. */
  distrustIfKept(): boolean {
    const wasKept = this.#requests > 1 || this.wasIdle
    if (wasKept) this.#connector.distrust(this.#lifetime as Lifetime)
    return wasKept
  }

  /** Whether the server may have closed it without this program having noticed. */
  isQuiet(nowMs: number): boolean {
    return nowMs - this.#heardMs > QUIET_MS_MAX
  }

  send(request: HttpRequest): void {
    const { path, body, timeoutMs, priority, isHeld, traceparent, fitsStream, checkId } = request
    const idLine = checkId === undefined ? '' : `${CHECK_ID_HEADER}: ${checkId}\r\n`
    const traceLine = traceparent === undefined ? '' : `traceparent: ${traceparent}\r\n`
    const streamLine = fitsStream ? `${STREAM_HEADER}: ${STREAM_PROTOCOL}\r\n` : ''
    const priorityLine = priority === undefined ? '' : `${PRIORITY_HEADER}: ${priority}\r\n`
    const waitLine = isHeld ? 'weir-wait: true\r\n' : ''
    this.#parser = new ResponseParser()
    this.#requests += 1
    this.#socket.write(
      `POST ${path} HTTP/1.1\r\n${this.#connector.headerLines}content-type: application/json\r\nweir-timeout-ms: ${timeoutMs}\r\n${priorityLine}${waitLine}${traceLine}${streamLine}${idLine}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
    )
  }

  destroy(): void {
    this.#isClosed = true
    this.#connectTimer?.cancel()
    this.#socket.destroy()
  }

  #limitTime(): void {
    if (this.#isClosed) return
    this.#connectTimer = new Timeout(performance.now(), this.#connectMs, () => {
      this.#fail(new Error(`no connection within ${this.#connectMs} ms`))
    })
  }

  #onOpen(): void {
    this.#connectTimer?.cancel()
    this.#lifetime = this.#connector.beginLifetime(performance.now())
    // An idle connection does not keep the program running. Requests have a timer of their caller.
    this.#socket.unref()
    this.#listener.onOpen(this)
  }

  #onData(bytes: Buffer): void {
    if (this.#isClosed) return
    if (this.#parser === undefined) {
      this.#fail(new Error('the server sent a response without a request'))
      return
    }
    let response: HttpResponse | undefined
    try {
      response = this.#parser.read(bytes)
    } catch (error) {
      this.#fail(error as Error)
    }
    if (response !== undefined) this.#onResponse(response)
  }

  #onEnd(): void {
    const response = this.#isClosed ? undefined : this.#parser?.end()
    if (response === undefined) this.#fail(new Error('the server closed the connection'))
    else this.#onResponse(response)
  }

  #onResponse(response: HttpResponse): void {
    this.#parser = undefined
    this.#heardMs = performance.now()
    this.#reusableUntilMs = this.#heardMs + response.reusableMs
    this.#listener.onResponse(this, response)
  }

  #fail(error: Error): void {
    if (this.#isClosed) return
    this.destroy()
    this.#listener.onError(this, error)
  }
}
