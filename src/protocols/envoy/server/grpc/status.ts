/** The status codes of gRPC that Weir sends. */
export const GRPC_STATUSES = {
  OK: 0,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const

/** Why a call fails. */
export interface GrpcError {
  readonly error: Exclude<keyof typeof GRPC_STATUSES, 'OK'>
  readonly message: string
}

/** Characters of an error message. The rest is cut off, for example of a name in the call. */
const MESSAGE_LENGTH_MAX = 1_000

/**
 * Encodes a text for the header `grpc-message`: bytes of UTF-8, and percent-encoded except for
 * printable ASCII.
 */
export function encodeStatusMessage(message: string): string {
  const bytes = Buffer.from(message.slice(0, MESSAGE_LENGTH_MAX)).toString('latin1')
  return bytes.replace(/[^ -$&-~]/g, (byte) => `%${Buffer.from(byte, 'latin1').toString('hex')}`)
}
