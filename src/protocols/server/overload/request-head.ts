import type { IncomingMessage } from 'node:http'
import { PRIORITY_HEADER, type Priority, parsePriority } from '../../../rules/priority.ts'
import {
  BATCH_BODY_BYTES_MAX,
  BODY_BYTES_PER_REQUEST,
  SMALL_REQUEST_BYTES,
  SMALL_REQUEST_SHARE,
} from '../resource-limits.ts'

export function priorityOf({ headers }: IncomingMessage): Priority {
  // Node joins a header that was sent several times to one text, which is no known word.
  return parsePriority(headers[PRIORITY_HEADER] as string | undefined)
}

/**
 * Estimates the time of a request from its `Content-Length`. The unit is the time of a request
 * without a body. A chunked body is not included.
 */
export function timeOfRequest(request: IncomingMessage): number {
  return 1 + timeOfBody(contentLength(request))
}

/** How much a request counts towards `OVERLOAD_REQUESTS_MIN`. A chunked body may have any size. */
export function weightOfRequest(request: IncomingMessage): number {
  const isChunked = request.headers['transfer-encoding'] !== undefined
  return isChunked || contentLength(request) > SMALL_REQUEST_BYTES ? 1 : SMALL_REQUEST_SHARE
}

function contentLength({ headers }: IncomingMessage): number {
  return Number(headers['content-length'] ?? 0)
}

/** The estimated time of a body. It has a maximum, because longer bodies are refused. */
export function timeOfBody(bytes: number): number {
  return Math.min(bytes, BATCH_BODY_BYTES_MAX) / BODY_BYTES_PER_REQUEST
}
