import type { Socket } from 'node:net'
import { InFlightTable } from '../../../../cluster/routing/in-flight-table.ts'
import {
  CLOSING,
  LineReader,
  STREAM_PATH,
  STREAM_PROTOCOL,
  WITHDRAWN,
} from '../../../protocols/http/stream/protocol.ts'
import { afterPendingInput, atEndOfTurn, QUIET_MS_MAX } from '../event-loop.ts'
import { connectionFailure } from '../failure.ts'
import type { Connector, Lifetime } from '../http/connector.ts'
import { BODY_BYTES_MAX, type PendingRequest } from '../http/request-pool.ts'
import { UpgradeParser, UpgradeRefusedError } from '../http/response-parser.ts'
import { invalidResult, ResultReader } from './result-reader.ts'

/**
 * Checks that a node has not answered. Further ones wait in the client, which drops them at their
 * deadline.
 */
const SENT_MAX = 256
/** A node accepts 256 KiB in a line. A character has up to 3 bytes. */
const LINE_LENGTH_MAX = 64 * 1024
/** Checks use the existing connections meanwhile, so it does not depend on their deadline. */
const OPEN_MS_MAX = 5_000
/** So long before the end of its lifetime, a busy stream asks for a successor. */
const RENEWAL_MS = 1_000
/** After a longer pause, a check does not wait for the end of the turn: others would rarely join it. */
const BUSY_PAUSE_MS = 2
/** A stream is silent if it has answered nothing for this share of the time of a check. */
const SILENT_TIMEOUT_SHARE = 0.75

export interface StreamListener {
  /** The stream has opened, or has failed to. */
  onHandshakeEnd(): void
  /** Gets the checks that are not sent when the stream ends. */
  sendElsewhere(request: PendingRequest): void
}

/**
 * One check stream to a node. Under load, the checks of one turn of the event loop leave together.
 * Each gets its own answer. Deadlines are the responsibility of the caller.
 */
export class StreamConnection {
  /**
   * - `refused`: the server has no streams, usually because a proxy does not pass on the upgrade.
   * - `ending`: it takes no more checks, and closes when those in flight have ended.
   */
  state: 'opening' | 'open' | 'refused' | 'ending' = 'opening'
  /** Whether its lifetime ends soon. */
  needsSuccessor = false
  /** Whether it has carried checks, and has then ended because it was idle, old or silent. */
  hasExpired = false
  readonly createdMs = performance.now()
  readonly #connector: Connector
  readonly #lifetime: Lifetime
  readonly #socket: Socket
  readonly #handshake = new UpgradeParser(STREAM_PROTOCOL)
  readonly #lines = new LineReader(BODY_BYTES_MAX)
  readonly #results = new ResultReader()
  readonly #openTimer: NodeJS.Timeout
  /** The checks of this turn. */
  #queued: PendingRequest[] = []
  /** Checks of earlier turns for which `SENT_MAX` has no room. */
  readonly #backlog = new Set<PendingRequest>()
  readonly #listener: StreamListener
  readonly #sent = new InFlightTable<PendingRequest>()
  #lastId = 0
  /** The last check that was sent before the node was last heard. */
  #heardAfterId = 0
  /** When the first check was sent since the node was last heard. */
  #unheardSinceMs = 0
  #reusableMs = 0
  /** When the first check of the last line was posted. */
  #usedMs = 0
  /** When the last line was complete. */
  #lineEndMs = 0

  constructor(connector: Connector, listener: StreamListener) {
    this.#listener = listener
    this.#connector = connector
    this.#lifetime = connector.beginLifetime(this.createdMs)
    this.#socket = connector.open((bytes) => this.#onData(bytes))
    this.#openTimer = setTimeout(
      () => this.#fail(new Error('the stream did not open')),
      OPEN_MS_MAX,
    ).unref()
    // The stream does not keep the program running. Checks have a timer of their caller.
    this.#socket
      .unref()
      .on('error', (error) => this.#fail(error))
      .on('end', () => this.#fail(new Error('the server closed the connection')))
      .on('close', () => this.#fail(new Error('the server closed the connection')))
      .write(
        `GET ${STREAM_PATH} HTTP/1.1\r\n${connector.headerLines}connection: upgrade\r\nupgrade: ${STREAM_PROTOCOL}\r\n\r\n`,
      )
  }

  /** Returns false if the stream cannot take the check. */
  post(request: PendingRequest): boolean {
    if (this.state !== 'open') return false
    if (this.#queued.length === 0) {
      const nowMs = performance.now()
      // The server may close an idle connection before it reads the check.
      const isIdle = nowMs - this.#usedMs >= this.#reusableMs
      if (isIdle || !this.#connector.allows(this.#lifetime, nowMs)) {
        this.#end()
        return false
      }
      this.#usedMs = nowMs
      this.needsSuccessor = nowMs > this.#lifetime.endMs - RENEWAL_MS
      const isBusy = this.#sent.size > 0 || nowMs - this.#lineEndMs < BUSY_PAUSE_MS
      if (isBusy) atEndOfTurn(this.#endLine)
      else void Promise.resolve().then(this.#endLine)
    }
    request.stream = this
    this.#queued.push(request)
    return true
  }

  /** The node skips a check that was sent only if it has not begun to read it. */
  cancel(request: PendingRequest): void {
    const { streamId } = request
    request.stream = undefined
    this.#backlog.delete(request)
    if (streamId === undefined || this.#sent.take(streamId) === undefined) return
    this.#socket.write(`[[${streamId},${WITHDRAWN}]]\n`)
    if (this.#mayBeDead(request)) this.#end()
    else this.#flush()
  }

  /**
   * A connection can be dead although neither end has closed it. But a check that was sent a moment ago
   * does not show that: it has waited in the backlog, or another node has answered it.
   */
  #mayBeDead({ streamId = 0, timeoutMs }: PendingRequest): boolean {
    const unheardMs = performance.now() - this.#unheardSinceMs
    return streamId > this.#heardAfterId && unheardMs >= SILENT_TIMEOUT_SHARE * timeoutMs
  }

  onSilence(request: PendingRequest): boolean {
    const { streamId, hasQueued } = request
    if (streamId === undefined) return false
    if (streamId <= this.#heardAfterId) return !hasQueued
    if (hasQueued && !this.#mayBeDead(request)) return false
    this.#connector.distrust(this.#lifetime)
    return false
  }

  /** Takes no more checks, and closes when it has answered those that it has. */
  retire(): void {
    this.state = 'ending'
    this.#closeIfDone()
  }

  destroy(): void {
    // A client that closes must not open connections in its place.
    this.state = 'ending'
    this.#fail(new Error('the client has closed the connection'))
  }

  /** After a quiet time it first reads, which shows whether the server has closed the stream. */
  readonly #endLine = (): void => {
    const nowMs = performance.now()
    const wasQuiet = nowMs - this.#lineEndMs > QUIET_MS_MAX
    this.#lineEndMs = nowMs
    if (wasQuiet) afterPendingInput(() => this.#sendQueued())
    else this.#sendQueued()
  }

  #sendQueued(): void {
    const requests = this.#takeQueued()
    const room = this.#backlog.size > 0 ? 0 : SENT_MAX - this.#sent.size
    for (const request of requests.splice(room)) {
      request.hasQueued = true
      this.#backlog.add(request)
    }
    this.#send(requests)
    this.#flush()
  }

  /** Sends as much of the backlog as has room. */
  #flush(): void {
    if (this.#backlog.size > 0) {
      const requests: PendingRequest[] = []
      for (const request of this.#backlog) {
        if (this.#sent.size + requests.length >= SENT_MAX) break
        this.#backlog.delete(request)
        requests.push(request)
      }
      this.#send(requests)
    }
    this.#closeIfDone()
  }

  #send(requests: readonly PendingRequest[]): void {
    if (this.#lastId === this.#heardAfterId) this.#unheardSinceMs = performance.now()
    let line = ''
    for (const request of requests) {
      const id = ++this.#lastId
      request.streamId = id
      request.isSent = true
      this.#sent.add(id, request)
      line += `${line === '' ? '' : ','}[${id},${request.timeoutMs},${request.body}${contextOf(request)}]`
      if (line.length < LINE_LENGTH_MAX) continue
      this.#socket.write(`[${line}]\n`)
      line = ''
    }
    if (line !== '') this.#socket.write(`[${line}]\n`)
  }

  /** Without those that were cancelled. */
  #takeQueued(): PendingRequest[] {
    const queued = this.#queued
    this.#queued = []
    return queued.filter(({ stream }) => stream === this)
  }

  #takeUnsent(): PendingRequest[] {
    const unsent = [...this.#backlog, ...this.#takeQueued()]
    this.#backlog.clear()
    return unsent
  }

  #onData(bytes: Buffer): void {
    if (this.#socket.destroyed) return
    this.#heardAfterId = this.#lastId
    try {
      const rest = this.state === 'opening' ? this.#readHandshake(bytes) : bytes
      if (rest !== undefined) for (const line of this.#lines.read(rest)) this.#onLine(line)
    } catch (error) {
      this.#fail(error as Error)
    }
    this.#flush()
  }

  #readHandshake(bytes: Buffer): Buffer | undefined {
    const upgrade = this.#handshake.read(bytes)
    if (upgrade === undefined) return undefined
    clearTimeout(this.#openTimer)
    this.state = 'open'
    this.#reusableMs = upgrade.reusableMs
    this.#usedMs = performance.now()
    this.#listener.onHandshakeEnd()
    return upgrade.rest
  }

  #onLine(line: string): void {
    const results: unknown = JSON.parse(line)
    if (results === CLOSING) {
      this.state = 'ending'
      return
    }
    if (!Array.isArray(results)) throw invalidResult()
    for (const result of results) {
      if (!Array.isArray(result) || !Number.isInteger(result[0])) throw invalidResult()
      const outcome = this.#results.read(result)
      this.#sent.take(result[0])?.onEnd(outcome)
    }
  }

  #end(): void {
    if (this.state === 'open') this.hasExpired = this.#lastId > 0
    this.state = 'ending'
    this.#handOverUnsent()
    this.#closeIfDone()
  }

  #handOverUnsent(): void {
    for (const request of this.#takeUnsent()) {
      request.stream = undefined
      this.#listener.sendElsewhere(request)
    }
  }

  #closeIfDone(): void {
    if (this.state === 'ending' && this.#sent.size + this.#queued.length === 0) {
      this.#socket.destroy()
    }
  }

  #fail(error: Error): void {
    clearTimeout(this.#openTimer)
    // A node cuts a stream that has been idle for long.
    const isUnused = this.state === 'open' && this.#sent.size + this.#queued.length === 0
    if (isUnused) this.hasExpired = this.#lastId > 0 && performance.now() >= this.#lifetime.endMs
    const wasOpening = this.state === 'opening'
    if (error instanceof UpgradeRefusedError) this.state = 'refused'
    if (this.state !== 'refused') this.state = 'ending'
    this.#socket.destroy()
    if (wasOpening) this.#listener.onHandshakeEnd()
    if (this.#sent.size > 0) this.#connector.distrust(this.#lifetime)
    this.#handOverUnsent()
    this.#sent.forEach((_, id) => {
      this.#sent.take(id)?.onEnd(connectionFailure(error, true, true))
    })
  }
}

/** The optional fields of a `StreamedCheck`. They are validated, and need no escapes. */
function contextOf({ priority, traceparent, checkId }: PendingRequest): string {
  if (checkId !== undefined) {
    return `,"${priority ?? 'normal'}",${JSON.stringify(traceparent ?? null)},"${checkId}"`
  }
  if (traceparent !== undefined) return `,"${priority ?? 'normal'}","${traceparent}"`
  return priority === undefined ? '' : `,"${priority}"`
}
