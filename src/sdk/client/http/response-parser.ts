import type { ResponseHeaders } from '../answer.ts'
import type { ResponseMessage } from './outcome.ts'
import { BODY_BYTES_MAX } from './request-pool.ts'

/** Maximum size of the header fields in bytes, as in Node. */
const HEAD_BYTES_MAX = 16 * 1024
const HEAD_END = '\r\n\r\n'

export interface HttpResponse extends ResponseMessage {
  /** How long the connection can be used again. 0: not at all. */
  readonly reusableMs: number
}

/** Parses the response to one request, in any pieces (RFC 9112). */
export class ResponseParser {
  /** The start of a head that is not complete. */
  #unread: Buffer | undefined
  #head: ResponseHead | undefined
  #chunked: ChunkedBody | undefined
  readonly #chunks: Buffer[] = []
  #bodyBytes = 0

  /**
   * Returns the response when it is complete. The memory of `bytes` can be used again afterwards.
   *
   * @throws Error if the response is not valid or too large.
   */
  read(bytes: Buffer): HttpResponse | undefined {
    const rest = this.#head === undefined ? this.#readHead(bytes) : bytes
    if (rest === undefined || this.#head === undefined) return undefined
    this.#bodyBytes += rest.length
    if (this.#bodyBytes > BODY_BYTES_MAX) throw new Error('the response is too long')
    const { body } = this.#head
    if (body === 'chunked') {
      this.#chunked ??= new ChunkedBody()
      const surplus = this.#chunked.read(Buffer.from(rest))
      return surplus && this.#complete(this.#head, this.#chunked.chunks, surplus.length)
    }
    const surplus = body === 'until-close' ? -1 : this.#bodyBytes - body
    if (surplus < 0) {
      this.#chunks.push(Buffer.from(rest))
      return undefined
    }
    this.#chunks.push(rest.subarray(0, rest.length - surplus))
    return this.#complete(this.#head, this.#chunks, surplus)
  }

  /** The connection has ended. Returns the response if this is how its end is known. */
  end(): HttpResponse | undefined {
    return this.#head?.body === 'until-close'
      ? this.#complete(this.#head, this.#chunks, 0)
      : undefined
  }

  /** Returns the bytes after the head, or undefined if it is not complete. */
  #readHead(bytes: Buffer): Buffer | undefined {
    let rest = this.#unread === undefined ? bytes : Buffer.concat([this.#unread, bytes])
    for (;;) {
      const end = findHeadEnd(rest)
      if (end < 0) {
        this.#unread = Buffer.from(rest)
        return undefined
      }
      const head = parseHead(rest.toString('latin1', 0, end))
      rest = rest.subarray(end + HEAD_END.length)
      if (head.status === 101) throw new Error('the server changed the protocol')
      // A status below 200 is an interim response. The real one follows.
      if (head.status >= 200) {
        this.#head = head
        return rest
      }
    }
  }

  #complete(
    { status, headers, reusableMs }: ResponseHead,
    chunks: readonly Buffer[],
    surplusBytes: number,
  ): HttpResponse {
    const [first, ...more] = chunks
    const bytes = more.length === 0 ? first : Buffer.concat(chunks)
    return {
      status,
      headers,
      text: bytes?.toString() ?? '',
      // There was only one request, so nothing may follow.
      reusableMs: surplusBytes > 0 ? 0 : reusableMs,
    }
  }
}

/** Asking again soon is of no use. */
export class UpgradeRefusedError extends Error {}

/** Parses the response to a request for another protocol, in any pieces. */
export class UpgradeParser {
  readonly #protocol: string
  #unread = Buffer.alloc(0)

  constructor(protocol: string) {
    this.#protocol = protocol
  }

  /**
   * When the head is complete: returns the bytes after it, and how long the connection may be idle.
   *
   * @throws Error if the server does not change the protocol.
   */
  read(bytes: Buffer): { readonly rest: Buffer; readonly reusableMs: number } | undefined {
    this.#unread = Buffer.concat([this.#unread, bytes])
    const end = findHeadEnd(this.#unread)
    if (end < 0) return undefined
    const { status, headers, reusableMs } = parseHead(this.#unread.toString('latin1', 0, end))
    if (status !== 101 || headers.upgrade !== this.#protocol || reusableMs === 0) {
      const isBusy = status >= 500 || status === 429
      throw new (isBusy ? Error : UpgradeRefusedError)('the server does not change the protocol')
    }
    return { rest: this.#unread.subarray(end + HEAD_END.length), reusableMs }
  }
}

/** Returns -1 if the head is not complete. @throws Error if it is too long. */
function findHeadEnd(bytes: Buffer): number {
  const end = bytes.indexOf(HEAD_END)
  if ((end < 0 ? bytes.length : end) > HEAD_BYTES_MAX) {
    throw new Error('the header fields are too long')
  }
  return end
}

/** Maximum length of the line before a chunk, and of all trailer fields. */
const LINE_BYTES_MAX = 16 * 1024
const CHUNK_SIZE = /^0*([0-9a-f]{1,8})[ \t]*(;.*)?$/i
const LINE_END = '\r\n'

/** Decodes a body with `transfer-encoding: chunked` (RFC 9112, section 7.1), in any pieces. */
class ChunkedBody {
  /** The content so far. */
  readonly chunks: Buffer[] = []
  #unread: Buffer = Buffer.alloc(0)
  #expected: 'size' | 'content' | 'content-end' | 'trailer' = 'size'
  #contentLeft = 0

  /**
   * Returns what follows the body, or undefined if the body is not complete.
   *
   * @throws Error if this is not a chunked body.
   */
  read(bytes: Buffer): Buffer | undefined {
    this.#unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes])
    for (;;) {
      if (this.#expected === 'content') {
        if (!this.#readContent()) return undefined
        continue
      }
      const line = this.#readLine()
      if (line === undefined) return undefined
      if (this.#expected === 'size') this.#onSize(line)
      else if (this.#expected === 'content-end') {
        if (line !== '') throw new Error('a chunk is longer than its size')
        this.#expected = 'size'
      } else if (line === '') return this.#unread
    }
  }

  #onSize(line: string): void {
    const size = CHUNK_SIZE.exec(line)?.[1]
    if (size === undefined) throw new Error('a chunk has no valid size')
    this.#contentLeft = Number.parseInt(size, 16)
    this.#expected = this.#contentLeft === 0 ? 'trailer' : 'content'
  }

  /** Returns whether the chunk is complete. */
  #readContent(): boolean {
    const content = this.#unread.subarray(0, this.#contentLeft)
    if (content.length > 0) this.chunks.push(content)
    this.#unread = this.#unread.subarray(content.length)
    this.#contentLeft -= content.length
    if (this.#contentLeft > 0) return false
    this.#expected = 'content-end'
    return true
  }

  #readLine(): string | undefined {
    const end = this.#unread.indexOf(LINE_END)
    if (end > LINE_BYTES_MAX || (end < 0 && this.#unread.length > LINE_BYTES_MAX)) {
      throw new Error('a line between chunks is too long')
    }
    if (end < 0) return undefined
    const line = this.#unread.toString('latin1', 0, end)
    this.#unread = this.#unread.subarray(end + LINE_END.length)
    return line
  }
}

/** The status line and the header fields of a response. */
interface ResponseHead {
  readonly status: number
  readonly headers: ResponseHeaders
  /** How the end of the body is known: its length in bytes, chunks, or the end of the connection. */
  readonly body: number | 'chunked' | 'until-close'
  /** How long the connection can be used again after this response. 0: not at all. */
  readonly reusableMs: number
}

const STATUS_LINE = /^HTTP\/1\.([01]) ([1-5]\d\d)(?: |$)/
/** A value that continues on the next line (RFC 9112, section 5.2). */
const FOLD = /\r\n[ \t]+/g
const FIELD_NAME = /^[\w!#$%&'*+.^`|~-]+$/

/** How long a connection is reused if the server does not say how long it keeps it open. */
const REUSABLE_MS_DEFAULT = 4_000
/**
 * A connection is dropped this long before the server closes it, because a request needs time to
 * arrive.
 */
const REUSABLE_MARGIN_MS = 2_000

/**
 * Parses the text before the empty line.
 *
 * @throws Error if this is not HTTP/1.1, or if the end of the body is ambiguous.
 */
function parseHead(text: string): ResponseHead {
  const end = text.indexOf(LINE_END)
  const [, minorVersion, status] = STATUS_LINE.exec(end < 0 ? text : text.slice(0, end)) ?? []
  if (status === undefined) throw new Error('the response is not HTTP/1.1')
  const headers = end < 0 ? {} : parseFields(text.slice(end + LINE_END.length).replace(FOLD, ' '))
  const body = bodyOf(Number(status), headers)
  return {
    status: Number(status),
    headers,
    body,
    reusableMs: body === 'until-close' ? 0 : reusableMs(headers, minorVersion === '1'),
  }
}

function parseFields(text: string): ResponseHeaders {
  const headers: Record<string, string | string[]> = {}
  for (let at = 0; at < text.length;) {
    const lineEnd = text.indexOf(LINE_END, at)
    const end = lineEnd < 0 ? text.length : lineEnd
    const colon = text.indexOf(':', at)
    const name = text.slice(at, Math.max(at, colon)).toLowerCase()
    if (colon > end || !FIELD_NAME.test(name)) throw new Error('a header field is not valid')
    const value = text.slice(colon + 1, end).trim()
    const previous = Object.hasOwn(headers, name) ? headers[name] : undefined
    headers[name] = previous === undefined ? value : [previous, value].flat()
    at = end + LINE_END.length
  }
  return headers
}

/** RFC 9112, section 6.3. The request is never HEAD or CONNECT. */
function bodyOf(status: number, headers: ResponseHeaders): ResponseHead['body'] {
  if (status < 200 || status === 204 || status === 304) return 0
  const length = headers['content-length']
  const encoding = headers['transfer-encoding']
  if (encoding !== undefined) {
    if (length !== undefined) throw new Error('the response has two lengths')
    if (`${encoding}`.toLowerCase() !== 'chunked') {
      throw new Error('the response has an unknown transfer encoding')
    }
    return 'chunked'
  }
  if (length === undefined) return 'until-close'
  if (!/^\d{1,15}$/.test(`${length}`)) throw new Error('the length of the response is not valid')
  return Number(length)
}

function reusableMs(headers: ResponseHeaders, isDefault: boolean): number {
  const connection = `${headers.connection ?? ''}`.toLowerCase()
  const isKept = isDefault ? !/\bclose\b/.test(connection) : /\bkeep-alive\b/.test(connection)
  if (!isKept) return 0
  const seconds = /\btimeout=(\d+)/i.exec(`${headers['keep-alive'] ?? ''}`)?.[1]
  if (seconds === undefined) return REUSABLE_MS_DEFAULT
  return Math.max(0, Number(seconds) * 1_000 - REUSABLE_MARGIN_MS)
}
