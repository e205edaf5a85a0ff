import type { Connector } from '../http/connector.ts'
import type { HttpPool, StreamOpener } from '../http/http-pool.ts'
import type { PendingRequest, RequestPool } from '../http/request-pool.ts'
import { StreamConnection } from './stream-connection.ts'

/** A stream opens for a check that follows another one this soon. Rarer checks gain nothing by it. */
const OFFER_MS = 3_000
/** After a stream was refused, checks use HTTP for this long. */
const REFUSAL_MS = 60_000
/** The same after any other end. A failing or overloaded node gets few requests for a stream. */
const PAUSE_MS = 250

/**
 * Sends single checks to one node: on a stream if it has one, and otherwise as HTTP requests. It asks
 * for a stream only after the node has offered one. The stream takes over the checks that still wait for
 * a connection when it opens.
 */
export class CheckPool implements RequestPool, StreamOpener {
  readonly #httpPool: HttpPool
  readonly #connector: Connector
  #stream: StreamConnection | undefined
  /** Opens while an old stream still takes checks, so that none needs a request of its own. */
  #successor: StreamConnection | undefined
  /** The stream that has taken the place of an expired one. */
  #reopened: StreamConnection | undefined
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  /** The last offer that no stream has used. */
  #offerMs = Number.NEGATIVE_INFINITY

  constructor(httpPool: HttpPool, connector: Connector) {
    this.#httpPool = httpPool
    this.#connector = connector
    httpPool.streams = this
  }

  get openingSinceMs(): number | undefined {
    return this.#stream?.state === 'opening' ? this.#stream.createdMs : undefined
  }

  get isReopening(): boolean {
    return this.#reopened?.state === 'opening'
  }

  onOffer(): void {
    if (this.#stream === undefined) this.#replaceStream()
  }

  post(request: PendingRequest): void {
    if (this.#stream?.needsSuccessor) this.#renew(this.#stream)
    if (this.#stream?.post(request)) return
    this.#postWithoutStream(request)
    if (this.#stream?.state !== 'opening') this.#replaceStream()
  }

  cancel(request: PendingRequest): void {
    if (request.stream === undefined) this.#httpPool.cancel(request)
    else request.stream.cancel(request)
  }

  onSilence(request: PendingRequest): boolean {
    return (request.stream ?? this.#httpPool).onSilence(request)
  }

  destroy(): void {
    this.#stream?.destroy()
    this.#successor?.destroy()
  }

  #renew(old: StreamConnection): void {
    if (old.state === 'open') this.#successor ??= this.#open()
    if (this.#successor?.state !== 'open') return
    old.retire()
    this.#stream = this.#successor
    this.#successor = undefined
  }

  #postWithoutStream(request: PendingRequest): void {
    if (this.#stream?.hasExpired) this.#reopen()
    this.#httpPool.post(request)
  }

  /**
   * Waiting for a new offer would open dozens of connections. Requests cost a node several times as much as
   * checks on a stream, so one short stall would leave a busy node overloaded for good.
   */
  #reopen(): void {
    this.#successor?.destroy()
    this.#successor = undefined
    this.#reopened = this.#open()
    this.#stream = this.#reopened
  }

  #open(): StreamConnection {
    const stream: StreamConnection = new StreamConnection(this.#connector, {
      onHandshakeEnd: () =>
        this.#httpPool.handOver((request) => !!request.fitsStream && stream.post(request)),
      sendElsewhere: (request) => this.#postWithoutStream(request),
    })
    return stream
  }

  #replaceStream(): void {
    const nowMs = performance.now()
    if (this.#stream !== undefined) {
      this.#pausedUntilMs = nowMs + (this.#stream.state === 'refused' ? REFUSAL_MS : PAUSE_MS)
    }
    this.#offerMs = Math.max(this.#offerMs, this.#httpPool.takeOfferMs())
    // An offer from before the end of a stream is out of date: the node may be draining.
    if (this.#stream !== undefined) this.#offerMs = Number.NEGATIVE_INFINITY
    // A burst after a pause cannot wait for a new offer, because a distant owner may delay that answer.
    const isOffered =
      nowMs - this.#offerMs <= OFFER_MS ||
      (this.#httpPool.hasQueue && Number.isFinite(this.#offerMs))
    this.#stream = undefined
    this.#successor?.destroy()
    this.#successor = undefined
    if (!isOffered || nowMs < this.#pausedUntilMs) return
    this.#stream = this.#open()
  }
}
