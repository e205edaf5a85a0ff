import { MESSAGE_BYTES_MAX } from '../resource-limits.ts'
import type { GrpcError } from './status.ts'

/** In front of each message: one byte that says whether it is compressed, and its length. */
export const PREFIX_BYTES = 5

const TOO_LONG: GrpcError = {
  error: 'RESOURCE_EXHAUSTED',
  message: `the message is longer than ${MESSAGE_BYTES_MAX} bytes`,
}
const CARDINALITY: GrpcError = {
  error: 'UNIMPLEMENTED',
  message: 'the method takes exactly one message',
}
export const TRUNCATED: GrpcError = { error: 'INTERNAL', message: 'the message is not complete' }

/** Returns the only message in the body of a call. */
export function unpackMessage(
  body: Buffer,
  headers: ReadonlyMap<string, string>,
): Uint8Array | GrpcError {
  if (body.length === 0) return CARDINALITY
  if (body.length > PREFIX_BYTES + MESSAGE_BYTES_MAX) return TOO_LONG
  if (body.length < PREFIX_BYTES) return TRUNCATED
  if (body[0] !== 0) return compressionError(headers.get('grpc-encoding'))
  const end = PREFIX_BYTES + body.readUInt32BE(1)
  if (end > body.length) return TRUNCATED
  return end === body.length ? body.subarray(PREFIX_BYTES) : CARDINALITY
}

export function compressionError(encoding: string | undefined): GrpcError {
  if (encoding === undefined || encoding === 'identity') {
    return { error: 'INTERNAL', message: 'the message is compressed, but grpc-encoding is missing' }
  }
  return { error: 'UNIMPLEMENTED', message: 'compressed messages are not supported' }
}

export function packMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
  frame[0] = 0
  frame.writeUInt32BE(message.length, 1)
  frame.set(message, PREFIX_BYTES)
  return frame
}
