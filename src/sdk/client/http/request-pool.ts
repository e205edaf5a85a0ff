import type { Priority } from '../priority.ts'
import type { Outcome } from './outcome.ts'

/** Maximum size of a response in bytes. The longest is that to a batch of a thousand checks. */
export const BODY_BYTES_MAX = 4 * 1024 * 1024

export interface HttpRequest {
  readonly path: string
  readonly body: string
  /** How long the caller waits for the response. The node answers checks before that. */
  readonly timeoutMs: number
  /** Undefined: normal. */
  readonly priority: Priority | undefined
  /** Whether the node holds the check until its turn. `timeoutMs` is then for each attempt. */
  readonly isHeld?: boolean
  /** False if it must not reach the node twice. */
  readonly isRepeatable?: boolean
  /** Valid, so it needs no escapes. */
  readonly traceparent?: string | undefined
  /** Whether a stream could carry it. Then the node is asked to offer one. */
  readonly fitsStream?: boolean | undefined
  /** Present if the node has asked for ids. It needs no escapes. */
  readonly checkId?: string | undefined
}

/** A request that has not ended. */
export interface PendingRequest extends HttpRequest {
  readonly onEnd: (outcome: Outcome) => void
  /** False while it waits for a connection: then the node cannot have executed it. */
  isSent: boolean
  /** What carries it. Destroying that ends only this request. */
  connection?: { destroy(): void } | undefined
  /** In place of `connection`, if a stream has taken it. */
  stream?: Pick<RequestPool, 'cancel' | 'onSilence'> | undefined
  /** Present when the stream has sent it. */
  streamId?: number | undefined
  /** It has found the pool full, and has waited for other requests of this program. */
  hasQueued?: boolean
}

/** Whether a request has lost its time in the queue of a pool, which last had a response at `heardMs`. */
export function isOwnDelay(request: PendingRequest, heardMs: number): boolean {
  if (!request.hasQueued) return false
  return !request.isSent || performance.now() - heardMs < request.timeoutMs
}

/**
 * Posts a count of failures. Resolves to the status of the response, or to undefined without one.
 * `timeoutMs` is given if a call waits for it.
 */
export type SendReport = (body: string, timeoutMs?: number) => Promise<number | undefined>

export interface RequestPool {
  /** Calls `onEnd` once, unless the request is cancelled before. */
  post(request: PendingRequest): void
  /** The node may still execute a request that was sent. */
  cancel(request: PendingRequest): void
  /**
   * The request has had its time. If a kept connection has carried it, the pool gives up all kept ones,
   * because a NAT or a lost machine silences them together. Returns whether the node is to blame.
   */
  onSilence(request: PendingRequest): boolean
  /** Closes all connections. */
  destroy(): void
}
