import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { decodeCharset, decodeText, type TextError } from '../../../base/documents/text-encoding.ts'
import { ProblemError, problem } from '../../server/problem.ts'
import {
  BATCH_BODY_BYTES_MAX,
  BATCH_CHECKS_MAX,
  BODY_BYTES_MAX,
} from '../../server/resource-limits.ts'
import { type FieldError, fieldErrorsProblem } from '../errors/field-error.ts'

/**
 * Accepts JSON as the only media type. Names such as `__proto__` are harmless: `JSON.parse` makes
 * them ordinary properties, and the schema rejects unknown properties.
 */
export function addJsonParser(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('application/json', ({ headers, routeOptions }, payload, done) => {
    readBody(payload, (error, bytes) => {
      if (error !== undefined) {
        done(error)
        return
      }
      // Some clients send the media type with every request, also without a body.
      if (bytes.length === 0 && routeOptions.schema?.body === undefined) {
        done(null)
        return
      }
      let body: unknown
      try {
        body = parseBody(bytes, headers)
      } catch (cause) {
        done(cause as ProblemError)
        return
      }
      done(null, body)
    })
  })
}

/** @throws ProblemError */
function parseBody(bytes: Buffer, headers: IncomingHttpHeaders): unknown {
  const text = decodeBody(bytes, headers)
  let body: unknown
  try {
    body = JSON.parse(text)
  } catch (cause) {
    const detail =
      text === ''
        ? 'The body is empty: send a JSON object.'
        : `The body is not JSON: ${cause instanceof Error ? cause.message : cause}.`
    throw new ProblemError(problem('malformed_json', detail), { cause })
  }
  rejectLongBatch(body)
  if (bytes.length > BODY_BYTES_MAX && batchFieldOf(body) === undefined)
    throw bodyTooLarge(BODY_BYTES_MAX)
  return body
}

type Batch = Readonly<Record<(typeof BATCH_FIELDS)[number], unknown>>

/** Checked before the schema, which would validate every element to list all errors. */
export function rejectLongBatch(body: unknown): void {
  const name = batchFieldOf(body)
  const list = name && (body as Batch)[name]
  if (!Array.isArray(list) || list.length <= BATCH_CHECKS_MAX) return
  const detail = `has ${list.length} ${name}: send at most ${BATCH_CHECKS_MAX} in one batch`
  const error: FieldError = { in: 'body', pointer: `/${name}`, detail }
  throw new ProblemError(fieldErrorsProblem('invalid_request', [error], 1))
}

const BATCH_FIELDS = ['checks', 'keys'] as const

/** The field that lists many checks, if the body has one. */
function batchFieldOf(body: unknown): (typeof BATCH_FIELDS)[number] | undefined {
  if (typeof body !== 'object' || body === null) return undefined
  return BATCH_FIELDS.find((name) => Object.hasOwn(body, name))
}

/**
 * Decodes the text of a JSON body: by its byte-order mark, its charset, or as UTF-8.
 *
 * @throws ProblemError if the body is compressed, or is no text in that encoding.
 */
function decodeBody(bytes: Buffer, headers: IncomingHttpHeaders): string {
  const encoding = headers['content-encoding']
  if (encoding !== undefined && !/^(?:identity)?$/i.test(encoding)) {
    const detail = `The body has the Content-Encoding ${encoding}: send it uncompressed.`
    throw new ProblemError(problem('unsupported_media_type', detail))
  }
  const charset = declaredCharset(headers['content-type'])
  try {
    return charset === undefined ? decodeText(bytes) : decodeCharset(bytes, charset)
  } catch (cause) {
    throw charset === undefined ? bodyNotText(cause as TextError) : wrongCharset(charset, cause)
  }
}

export function bodyNotText({ placedMessage }: TextError): ProblemError {
  const detail = `In the body, ${placedMessage}: send it in UTF-8.`
  return new ProblemError(problem('malformed_json', detail))
}

function wrongCharset(charset: string, cause: unknown): ProblemError {
  const unknown = `The charset ${charset} in Content-Type is unknown: send the body in UTF-8, without a charset.`
  const invalid = `The body is not valid ${charset}: send it in UTF-8, without a charset.`
  return new ProblemError(
    cause instanceof RangeError
      ? problem('unsupported_media_type', unknown)
      : problem('malformed_json', invalid),
    { cause },
  )
}

/** The charset of a media type. Undefined for UTF-8, which is the default of JSON. */
function declaredCharset(mediaType: string | undefined): string | undefined {
  if (mediaType?.includes(';') !== true) return undefined
  const [, charset] = /;\s*charset\s*=\s*["']?([^\s;"']+)/i.exec(mediaType) ?? []
  return charset === undefined || /^utf-?8$/i.test(charset) ? undefined : charset
}

/**
 * Reads a body. Fastify can do this, too, but copies the bytes, which takes 5 % of a check. Here
 * they are valid only until `done` returns.
 */
function readBody(
  payload: Readable,
  done: (error: ProblemError | undefined, bytes: Buffer) => void,
): void {
  const chunks: Buffer[] = []
  let length = 0
  const finish = (error?: ProblemError) => {
    payload.off('data', onData).off('end', onEnd).off('error', onError)
    done(error, chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks))
  }
  const onData = (chunk: Buffer) => {
    length += chunk.length
    chunks.push(chunk)
    if (length > BATCH_BODY_BYTES_MAX) finish(bodyTooLarge(BATCH_BODY_BYTES_MAX))
  }
  const onEnd = () => finish()
  const onError = () => {
    finish(new ProblemError(problem('malformed_http', 'The body ended before it was complete.')))
  }
  payload.on('data', onData).on('end', onEnd).on('error', onError)
}

export function bodyTooLarge(bytesMax: number): ProblemError {
  const detail = `The body is longer than ${bytesMax} bytes: send fewer checks in one request, or shorter keys.`
  return new ProblemError(problem('body_too_large', detail))
}
