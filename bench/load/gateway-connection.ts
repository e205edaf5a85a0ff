import { encodeRequest } from '../../src/protocols/envoy/server/codec/request.ts'
import { packMessage } from '../../src/protocols/envoy/server/grpc/message.ts'
import { GrpcConnection } from './grpc-connection.ts'

/** The domain of each call, and the key of its only descriptor. */
export const DOMAIN = 'bench'
export const DESCRIPTOR_KEY = 'user'

/**
 * How long Envoy waits for an answer by default. Then it lets the request pass. Calls are cancelled
 * later, so that the cost of late answers is measured, too.
 */
export const DEADLINE_MS = 20

const METHOD = {
  path: '/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit',
  deadlineMs: DEADLINE_MS,
}

/** Undefined after an error, or without an answer. */
export type Decision = 'OK' | 'OVER_LIMIT' | undefined

/** Calls a rate limit service as Envoy does: all calls of a thread go over one connection. */
export function connectAsGateway(url: string): Promise<GrpcConnection> {
  return GrpcConnection.open(url, METHOD)
}

const FRAME_HEAD_BYTES = 5
const OVERALL_CODE = 0x08
const CODES: Readonly<Record<number, Decision>> = { 1: 'OK', 2: 'OVER_LIMIT' }

/** The code is the first field of the message. */
export function decisionIn(answer: Buffer | undefined): Decision {
  if (answer?.[FRAME_HEAD_BYTES] !== OVERALL_CODE) return undefined
  return CODES[answer[FRAME_HEAD_BYTES + 1] ?? 0]
}

/** The message of a call with one descriptor, after the prefix of gRPC. */
export function callMessage(value: string): Buffer {
  return packMessage(encodeRequest(DOMAIN, DESCRIPTOR_KEY, value))
}
