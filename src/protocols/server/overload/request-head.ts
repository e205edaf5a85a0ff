import type { IncomingMessage } from 'node:http'
import { PRIORITY_HEADER, type Priority, parsePriority } from '../../../rules/priority.ts'
import { BATCH_BODY_BYTES_MAX, BODY_BYTES_PER_REQUEST } from '../resource-limits.ts'

export function priorityOf({ headers }: IncomingMessage): Priority {
  // Node joins a header that was sent several times to one text, which is no known word.
  return parsePriority(headers[PRIORITY_HEADER] as string | undefined)
}

/**
 * Estimates the time of a request from its `Content-Length`. The unit is the time of a request
 * without a body. A chunked body is not included.
 */
export function timeOfRequest({ headers }: IncomingMessage): number {
  return 1 + timeOfBody(Number(headers['content-length'] ?? 0))
}

/** The estimated time of a body. It has a maximum, because longer bodies are refused. */
export function timeOfBody(bytes: number): number {
  return Math.min(bytes, BATCH_BODY_BYTES_MAX) / BODY_BYTES_PER_REQUEST
}
