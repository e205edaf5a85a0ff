import type { ServerResponse } from 'node:http'
import type { Ending } from '../../guard/used-tokens.ts'

/** The response of Node, for HTTP/1 or HTTP/2. Only the latter has a `stream`. */
export type RawResponse = ServerResponse & {
  readonly stream?: { readonly closed: boolean; readonly destroyed: boolean }
}

/** What depends on the course of a request. */
export interface OutcomeListener {
  /** The response has begun, or the client has left before that. Called once. */
  onBegun?(): void
  /** The handler has ended. Called again if a handler that only seemed to have ended writes more. */
  onEnded?(ending: Ending): void
}

// When its client has left, a handler may stop without ending the response. It has ended when it has
// written nothing for one of these times.

/** For a stream, and for a handler that has returned. */
export const SILENCE_MS = 1_000
/** For a handler that is probably still at work. */
export const WORK_SILENCE_MS = 30_000

/**
 * Whether the client has left. A response of HTTP/1 that is queued behind another one, and one to a
 * HEAD request of HTTP/2, get no event for that.
 */
export function hasClientLeft({ destroyed, stream, req }: RawResponse): boolean {
  if (stream !== undefined) return stream.closed || stream.destroyed
  return destroyed || req?.socket?.destroyed === true
}

const watches = new WeakMap<object, ResponseWatch>()

/**
 * Says how a request ends, for all frameworks and versions of HTTP. It watches what the handler calls.
 * Events do not say it: if a client leaves, HTTP/2 emits `finish` although the handler still runs, and
 * HTTP/1 emits nothing when the handler ends later.
 */
export class ResponseWatch {
  readonly #response: RawResponse
  readonly #listeners: OutcomeListener[] = []
  #hasBegun = false
  #isAnswered = false
  #isClosed = false
  #isCut = false
  #hasEnded = false
  /** Only Fastify shows the promise of a handler. */
  #handler: 'unknown' | 'running' | 'returned' = 'unknown'
  #silence: NodeJS.Timeout | undefined

  /** Call it before the handler starts. All limits of a request share one watch. */
  static listen(response: RawResponse, listener: OutcomeListener): void {
    const watch = watches.get(response) ?? new ResponseWatch(response)
    watch.#listeners.push(listener)
  }

  /** Undefined if no limit depends on the course of this request. */
  static of(response: object): ResponseWatch | undefined {
    return watches.get(response)
  }

  private constructor(response: RawResponse) {
    this.#response = response
    watches.set(response, this)
    afterCall(response, 'writeHead', () => this.#onOutput())
    afterCall(response, 'write', () => this.#onOutput())
    afterCall(response, 'end', () => {
      this.#onOutput()
      this.#isCut ||= !this.#hasEnded && hasClientLeft(response)
      this.#end()
    })
    // Once the client has left, Node and the frameworks call it, too.
    afterCall(response, 'destroy', () => this.#isClosed || this.#end())
    if (hasClientLeft(response)) this.#onClose()
    else response.once('close', () => this.#onClose())
  }

  /** `hasEnded` says whether the work of the handler is over when its promise is settled. */
  followHandler(result: Promise<unknown>, hasEnded: () => boolean): void {
    this.#handler = 'running'
    const onSettled = () => {
      this.#handler = hasEnded() ? 'returned' : 'unknown'
      this.#awaitSilence()
    }
    result.then(onSettled, onSettled)
  }

  #onOutput(): void {
    this.#isAnswered ||= !this.#isClosed && !hasClientLeft(this.#response)
    if (!this.#hasBegun && !this.#isClosed) this.#notifyBegun()
    this.#hasBegun = true
    this.#awaitSilence()
  }

  #onClose(): void {
    // A handler can bypass the methods above, with references that it got earlier.
    if (this.#response.writableEnded && !this.#hasEnded) {
      this.#isAnswered ||= this.#response.headersSent
      this.#end()
    }
    if (!this.#hasBegun) this.#notifyBegun()
    this.#isClosed = true
    this.#isCut ||= !this.#hasEnded
    this.#awaitSilence()
  }

  #notifyBegun(): void {
    for (const listener of this.#listeners) listener.onBegun?.()
  }

  #awaitSilence(): void {
    if (!this.#isClosed || this.#hasEnded) return
    const isAtWork = this.#handler === 'unknown' ? !this.#hasBegun : this.#handler === 'running'
    clearTimeout(this.#silence)
    this.#silence = setTimeout(() => this.#notifyEnded(), isAtWork ? WORK_SILENCE_MS : SILENCE_MS)
    this.#silence.unref()
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    clearTimeout(this.#silence)
    // A handler may note its tokens in the line after the response.
    process.nextTick(() => this.#notifyEnded())
  }

  #notifyEnded(): void {
    const ending = { isAnswered: this.#isAnswered, isCut: this.#isCut }
    for (const listener of this.#listeners) listener.onEnded?.(ending)
  }
}

/** Calls `notify` after each call of a method of this object. */
export function afterCall<Name extends string>(
  target: Record<Name, (...args: never[]) => unknown>,
  name: Name,
  notify: () => unknown,
): void {
  const original = target[name]
  target[name] = (...args) => {
    const result = Reflect.apply(original, target, args)
    notify()
    return result
  }
}
