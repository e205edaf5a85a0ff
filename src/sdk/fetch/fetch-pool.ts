import { CHECK_ID_HEADER } from '../../protocols/http/check-id.ts'
import { FAILURES_PATH } from '../../protocols/http/failure-report.ts'
import { isObject } from '../client/answer.ts'
import { afterPendingInput } from '../client/event-loop.ts'
import { connectionFailure } from '../client/failure.ts'
import { type Outcome, toOutcome } from '../client/http/outcome.ts'
import {
  BODY_BYTES_MAX,
  type HttpRequest,
  isOwnDelay,
  type PendingRequest,
  type RequestPool,
} from '../client/http/request-pool.ts'
import { isLikeNode } from '../client/platform.ts'
import { PRIORITY_HEADER } from '../client/priority.ts'
import type { Fetch } from './uncached-fetch.ts'

/** Further requests wait, unless the node holds them. Each needs a connection, and so a file. */
const RUNNING_MAX = 192
/** A node closes a connection that has been idle for 72 s. */
const KEPT_MS = 75_000

interface Running {
  readonly controller: AbortController
  /** That of the pool when it has started. */
  readonly generation: number
  readonly mayBeOnKept: boolean
}

/** Sends requests to one node with `fetch`, which keeps the connections. */
export class FetchPool implements RequestPool {
  readonly #origin: string
  readonly #token: string | undefined
  readonly #fetch: Fetch
  readonly #running = new Map<PendingRequest, Running>()
  readonly #waiting = new Set<PendingRequest>()
  #unheld = 0
  /** How many connections `fetch` may have kept, and when so many were last in use. */
  #kept = 0
  #keptMs = 0
  #generation = 0
  #heardMs = Number.NEGATIVE_INFINITY

  constructor(origin: string, token: string | undefined, send: Fetch) {
    this.#origin = origin
    this.#token = token
    this.#fetch = send
  }

  post(request: PendingRequest): void {
    // Other platforms limit connections by themselves, and let no request start the work of another.
    if (request.isHeld || !isLikeNode || this.#unheld < RUNNING_MAX) this.#start(request)
    else {
      request.hasQueued = true
      this.#waiting.add(request)
    }
  }

  cancel(request: PendingRequest): void {
    this.#waiting.delete(request)
    this.#running.get(request)?.controller.abort()
    this.#remove(request)
  }

  onSilence(request: PendingRequest): boolean {
    return !isOwnDelay(request, this.#heardMs) && !this.#distrustIfKept(request)
  }

  destroy(): void {
    this.#waiting.clear()
    for (const request of this.#running.keys()) this.cancel(request)
  }

  /** See `SendReport`. It takes no place of a call. */
  async sendReport(body: string, timeoutMs: number): Promise<number | undefined> {
    const headers = this.#headersOf({ path: FAILURES_PATH, body, timeoutMs, priority: undefined })
    try {
      const signal = AbortSignal.timeout(timeoutMs)
      const init = { method: 'POST', headers, body, redirect: 'manual', signal } as const
      const response = await this.#fetch(this.#origin + FAILURES_PATH, init)
      await textOf(response)
      return response.status
    } catch {
      return undefined
    }
  }

  #start(request: PendingRequest): void {
    const controller = new AbortController()
    const mayBeOnKept = this.#kept > 0 && performance.now() - this.#keptMs < KEPT_MS
    this.#running.set(request, { controller, generation: this.#generation, mayBeOnKept })
    if (!request.isHeld) this.#unheld += 1
    // Otherwise `fetch` may choose a connection that was closed while the program was busy.
    const later = needsBlob(request) ? afterPause : afterPendingInput
    later(() => {
      if (!this.#running.has(request)) return
      request.isSent = true
      void this.#send(request, controller.signal).then((outcome) => {
        if (this.#remove(request)) request.onEnd(outcome)
      })
    })
  }

  #remove(request: PendingRequest): boolean {
    if (!this.#running.delete(request)) return false
    if (request.isHeld) return true
    this.#unheld -= 1
    const [next] = this.#waiting
    if (next !== undefined && this.#waiting.delete(next)) this.#start(next)
    return true
  }

  #onResponse(): void {
    const nowMs = performance.now()
    this.#heardMs = nowMs
    if (this.#running.size < this.#kept && nowMs - this.#keptMs < KEPT_MS) return
    this.#kept = this.#running.size
    this.#keptMs = nowMs
  }

  /**
   * The request has failed. Returns whether a kept connection may have carried it. `fetch` cannot close
   * the other ones, so each gets a request without effect. That keeps checks off a silent connection, and
   * closes it in the end.
   */
  #distrustIfKept(request: PendingRequest): boolean {
    const running = this.#running.get(request)
    if (running?.mayBeOnKept !== true) return false
    if (running.generation !== this.#generation) return true
    // `fetch` opens some more than it needs, because a connection is free only after its response.
    const idle = isLikeNode ? Math.floor(1.5 * this.#kept) - this.#running.size : 0
    this.#generation += 1
    this.#kept = 0
    for (let sent = 0; sent < idle; sent++) void this.#occupyConnection(request.timeoutMs)
    return true
  }

  async #occupyConnection(timeoutMs: number): Promise<void> {
    const init = { redirect: 'manual', signal: AbortSignal.timeout(timeoutMs) } as const
    try {
      await textOf(await this.#fetch(`${this.#origin}/livez`, init))
    } catch {
      // The connection is closed, which is the purpose.
    }
  }

  async #send(request: PendingRequest, signal: AbortSignal): Promise<Outcome> {
    try {
      const response = await this.#fetch(this.#origin + request.path, {
        method: 'POST',
        headers: this.#headersOf(request),
        body: needsBlob(request) ? new Blob([request.body]) : request.body,
        redirect: 'manual',
        signal,
      })
      const headers = Object.fromEntries(response.headers)
      const text = await textOf(response)
      this.#onResponse()
      return toOutcome({ status: response.status, headers, text }, request.path)
    } catch (error) {
      // The error of Node only says "fetch failed".
      const root = error instanceof Error && error.cause instanceof Error ? error.cause : error
      const cause = root instanceof Error ? root : new Error(String(root))
      const isSent = !isConnectError(error) && !isConnectError(cause)
      const wasKept = isSent && !signal.aborted && this.#distrustIfKept(request)
      return connectionFailure(cause, isSent, wasKept)
    }
  }

  #headersOf(request: HttpRequest): Record<string, string> {
    const { timeoutMs, priority, isHeld, traceparent, checkId } = request
    const headers: Record<string, string> = {
      'content-type': 'application/json',
      'weir-timeout-ms': `${timeoutMs}`,
    }
    // The `fetch` of Node sends it, too. Without it, Deno looks like a browser once a proxy adds `Connection`.
    if ('Deno' in globalThis) headers['sec-fetch-mode'] = 'cors'
    if (this.#token !== undefined) headers.authorization = `Bearer ${this.#token}`
    if (priority !== undefined) headers[PRIORITY_HEADER] = priority
    if (isHeld) headers['weir-wait'] = 'true'
    if (traceparent !== undefined) headers.traceparent = traceparent
    if (checkId !== undefined) headers[CHECK_ID_HEADER] = checkId
    return headers
  }
}

/** Deno sends a text again if a kept connection breaks before the response, but not a `Blob`. */
function needsBlob({ isRepeatable }: HttpRequest): boolean {
  return !isRepeatable && 'Deno' in globalThis
}

/** Deno notices a closed connection only when the program sleeps. */
function afterPause(callback: () => void): void {
  setTimeout(callback, 2)
}

async function textOf({ body }: Response): Promise<string> {
  if (body === null) return ''
  const reader = body.getReader()
  const decoder = new TextDecoder()
  let text = ''
  for (let bytes = 0; bytes <= BODY_BYTES_MAX;) {
    const { done, value } = await reader.read()
    if (done) return text + decoder.decode()
    bytes += value.length
    text += decoder.decode(value, { stream: true })
  }
  await reader.cancel()
  throw new Error('the response is too long')
}

/** How Node, Bun and Deno say that there was no connection. The standard has no such error. */
const CONNECT_ERROR =
  /\b(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ConnectionRefused)\b|\bconnect E[A-Z]+|\(Connect\)|\btcp connect error/

/** Whether the request has certainly not reached the node. */
function isConnectError(error: unknown): boolean {
  return isObject(error) && CONNECT_ERROR.test(`${error.code} ${error.message}`)
}
