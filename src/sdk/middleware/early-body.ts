import type { IncomingHttpHeaders } from 'node:http'
import type { Awaitable } from './limit-options.ts'

/** The result of a function, and whether it needed the body of a request. */
interface EarlyResult<Result> {
  readonly needsBody: boolean
  /** Throws if the function did. */
  result(): Result
}

/**
 * Calls a function of the app before the body of the request is parsed, and notices if it reads
 * `request.body`. Its result is then wrong: all users would count as `undefined`.
 *
 * The accessor costs some microseconds. An object in place of the body would be faster, but
 * `Array.isArray(request.body)` and `typeof request.body` would not be noticed.
 */
export function callBeforeBody<Result>(
  request: { body?: unknown },
  call: () => Awaitable<Result>,
): Awaitable<EarlyResult<Result>> {
  let needsBody = false
  let original = Object.getOwnPropertyDescriptor(request, 'body')
  const finish = (result: () => Result) => {
    if (original === undefined) delete request.body
    else Object.defineProperty(request, 'body', original)
    return { needsBody, result }
  }
  const fail = (error: unknown) =>
    finish(() => {
      throw error
    })
  Object.defineProperty(request, 'body', {
    configurable: true,
    enumerable: true,
    get() {
      needsBody = true
    },
    set(value) {
      original = { value, configurable: true, enumerable: true, writable: true }
    },
  })
  try {
    const result = call()
    if (result instanceof Promise) return result.then((value) => finish(() => value), fail)
    return finish(() => result)
  } catch (error) {
    return fail(error)
  }
}

/** Whether a body follows that is not parsed yet. In HTTP/2 no header needs to announce it. */
export function hasUnreadBody(headers: IncomingHttpHeaders, body: unknown): boolean {
  if (body !== undefined) return false
  const length = headers['content-length']
  if (length !== undefined) return length !== '0'
  return headers['transfer-encoding'] !== undefined || headers[':method'] !== undefined
}
