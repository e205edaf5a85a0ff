/** The error codes of HTTP/2 that Weir sends (RFC 9113, section 7). */
export const ERROR_CODES = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  FLOW_CONTROL_ERROR: 3,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const
export type ErrorCode = keyof typeof ERROR_CODES

/**
 * Thrown when a client breaks the protocol, and caught where its bytes arrive. Without `streamId`
 * the whole connection must end.
 */
export class ProtocolError extends Error {
  readonly code: ErrorCode
  readonly streamId: number | undefined

  constructor(code: ErrorCode, streamId?: number) {
    super(code)
    this.code = code
    this.streamId = streamId
  }
}
