import { type DataAuth, TOKEN_HEADER } from '../../../server/auth/data-auth.ts'
import { encodeHeaders } from '../http2/hpack/encode-headers.ts'
import type { Http2Stream } from '../http2/http2-stream.ts'
import { MESSAGE_TIMEOUT_MS } from '../resource-limits.ts'
import { packMessage, unpackMessage } from './message.ts'
import { encodeStatusMessage, GRPC_STATUSES, type GrpcError } from './status.ts'

const CONTENT_TYPE = { ':status': 200, 'content-type': 'application/grpc' }
const HEADERS = encodeHeaders(CONTENT_TYPE)
const OK_TRAILERS = encodeHeaders({ 'grpc-status': GRPC_STATUSES.OK })

export const BODY_FAILURES = {
  no_memory: {
    error: 'RESOURCE_EXHAUSTED',
    message: 'the messages of all calls need too much memory: try again',
  },
  late: {
    error: 'DEADLINE_EXCEEDED',
    message: `the message did not arrive in ${MESSAGE_TIMEOUT_MS} ms`,
  },
} as const

/** Undefined if the metadata of the call has a valid token, or needs none. */
export function tokenErrorOf(
  { headers }: Http2Stream,
  auth: DataAuth | undefined,
): GrpcError | undefined {
  if (auth?.tokens === undefined) return undefined
  const refusal = auth.refusalOfToken(headers.get(TOKEN_HEADER), headers.get('authorization'))
  if (refusal === undefined) return undefined
  const { status, detail: message } = refusal.problem
  return { error: status === 401 ? 'UNAUTHENTICATED' : 'PERMISSION_DENIED', message }
}

/** Returns the only message of a call, or why there is none. */
export function takeMessage({ bodyFailure, body, headers }: Http2Stream): Uint8Array | GrpcError {
  return bodyFailure ? BODY_FAILURES[bodyFailure] : unpackMessage(body.take(), headers)
}

/** Sends the only message of an answer. */
export function sendMessage(stream: Http2Stream, message: Uint8Array): void {
  stream.respond(HEADERS, packMessage(message), OK_TRAILERS)
}

/** Begins an answer with several messages, each written with `packMessage`. */
export function startMessages(stream: Http2Stream): void {
  stream.start(HEADERS)
}

export function endMessages(stream: Http2Stream, error?: GrpcError): void {
  stream.end(error === undefined ? OK_TRAILERS : encodeHeaders(statusFields(error)))
}

/** Ends a call without a message. */
export function sendError(stream: Http2Stream, error: GrpcError): void {
  stream.respondWithHeaders(encodeHeaders({ ...CONTENT_TYPE, ...statusFields(error) }))
}

function statusFields({ error, message }: GrpcError) {
  return {
    'grpc-status': GRPC_STATUSES[error],
    'grpc-message': encodeStatusMessage(message),
    'grpc-accept-encoding': 'identity,gzip',
  }
}
