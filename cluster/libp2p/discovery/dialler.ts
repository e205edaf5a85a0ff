import { multiaddr } from '@multiformats/multiaddr'
import type { NodeId } from '../../../crdt/node-id.ts'
import { asError, errorCodeOf, type OnFault } from '../fault.ts'
import type { Libp2pNode } from '../libp2p-node.ts'
import type { DirectLinks } from '../link/direct-links.ts'
import type { Links } from '../link/links.ts'
import {
  CONNECTION_TIMEOUT_MS,
  DIAL_TIMEOUT_MS,
  EAGER_CONNECTION_DELAY_MS,
  LOOKUP_LATE_MS,
} from '../resource-limits.ts'
import { isOfStartingNode } from '../security/connection-protector.ts'
import type { Answer, Family, NameResolver } from './name-resolver.ts'
import {
  formatPeerAddress,
  isName,
  type PeerAddress,
  parsePeerAddress,
  resolvePeerAddress,
} from './peer-address.ts'
import type { RefusalCheck } from './refusal-check.ts'
import { ANSWERED, type RefusedLinks } from './refused-links.ts'

export type DialOutcome =
  | { readonly type: 'connected'; readonly peer: NodeId }
  /** The connection was refused. `RefusalCheck` finds out whether the host has done that. */
  | { readonly type: 'refused' }
  /** The address belongs to this node. */
  | { readonly type: 'self' }
  | { readonly type: 'failed' }

/**
 * - `direct`: a link of `DirectLinks`. If its handshake fails, a connection of libp2p, whose stream becomes the link.
 * - `eager`: the same without a queue, and a connection for gossipsub follows soon. See `CONNECTED_NODES_MAX`.
 * - `relink`: as `direct`, for one of many lost links, with pauses for checks.
 * - `overlay`: only a connection for gossipsub, to a peer that is linked already.
 */
export type DialKind = 'direct' | 'eager' | 'relink' | 'overlay'

interface DiallerDependencies {
  readonly node: Libp2pNode
  readonly links: Pick<Links, 'has'>
  readonly directLinks: DirectLinks
  readonly nameResolver: NameResolver
  readonly refusalCheck: RefusalCheck
  readonly refusedLinks: RefusedLinks
  readonly onFault: OnFault
}

const NO_ANSWER: Answer<string> = { found: [], isComplete: false }

/**
 * Makes single attempts to connect. A failure is reported as a fault and returned as
 * an outcome.
 */
export class Dialler {
  readonly refusedLinks: RefusedLinks
  readonly #node: Libp2pNode
  readonly #links: Pick<Links, 'has'>
  readonly #directLinks: DirectLinks
  readonly #nameResolver: NameResolver
  readonly #refusalCheck: RefusalCheck
  readonly #onFault: OnFault
  readonly #timeoutMs: number
  /**
   * Addresses that are being dialled. A second dial would open a second connection or break the
   * first.
   */
  readonly #activeDials = new Set<string>()

  constructor(
    {
      node,
      links,
      directLinks,
      nameResolver,
      refusalCheck,
      refusedLinks,
      onFault,
    }: DiallerDependencies,
    timeoutMs = DIAL_TIMEOUT_MS,
  ) {
    this.#timeoutMs = timeoutMs
    this.refusedLinks = refusedLinks
    this.#node = node
    this.#links = links
    this.#directLinks = directLinks
    this.#nameResolver = nameResolver
    this.#refusalCheck = refusalCheck
    this.#onFault = onFault
  }

  /**
   * Tries the addresses of a peer one after the other until one connects. Returns `refused` only if
   * every address refused, because a loopback or overlay address may refuse on the wrong host.
   */
  async dialPeer(
    peer: NodeId,
    addresses: readonly PeerAddress[],
    signal: AbortSignal,
    kind: DialKind,
  ): Promise<'connected' | 'refused' | 'failed'> {
    const refused: string[] = []
    let mayListen = false
    // A look-up can take many seconds, so names come last.
    for (const address of addresses.toSorted((a, b) => Number(isName(a)) - Number(isName(b)))) {
      const { found, isComplete } = await this.resolve({ ...address, peer })
      if (!isComplete) mayListen = true
      for (const ip of found) {
        if (signal.aborted) return 'failed'
        const outcome = await this.dial(ip, peer, signal, kind)
        if (outcome.type === 'connected') return 'connected'
        if (outcome.type === 'refused') refused.push(ip)
        else mayListen = true
      }
    }
    if (mayListen || refused.length === 0) return 'failed'
    return (await this.#refusalCheck.confirm(refused)) ? 'refused' : 'failed'
  }

  /** The IP addresses of an address; none if its name cannot be resolved. */
  async resolve(address: PeerAddress, expected?: readonly Family[]): Promise<Answer<string>> {
    const text = formatPeerAddress(address)
    try {
      return await this.#reportIfLate(
        text,
        resolvePeerAddress(address, this.#nameResolver, expected),
      )
    } catch (error) {
      this.#reportFailure(text, address.peer, error)
      return NO_ANSWER
    }
  }

  /** The IP addresses and ports of the SRV records of a name. */
  async resolveService(name: string, expected: readonly Family[]): Promise<Answer<string>> {
    try {
      const service = await this.#reportIfLate(
        `srv:${name}`,
        this.#nameResolver.resolveService(name),
      )
      const hosts = await Promise.all(
        service.found.map((at) => this.resolve({ kind: 'dns', ...at, peer: undefined }, expected)),
      )
      return {
        found: hosts.flatMap(({ found }) => found),
        isComplete: [service, ...hosts].every(({ isComplete }) => isComplete),
      }
    } catch (error) {
      this.#reportFailure(`srv:${name}`, undefined, error)
      return NO_ANSWER
    }
  }

  #reportIfLate<Result>(address: string, lookup: Promise<Result>): Promise<Result> {
    const report = () => this.#onFault({ type: 'lookup-late', address })
    const timer = setInterval(report, LOOKUP_LATE_MS).unref()
    return lookup.finally(() => clearInterval(timer))
  }

  /** Dials one IP address. If `peer` is given, the node there must have this id. */
  async dial(
    ip: string,
    peer: NodeId | undefined,
    signal: AbortSignal,
    kind: DialKind,
  ): Promise<DialOutcome> {
    if (this.#activeDials.has(ip)) return { type: 'failed' }
    this.#activeDials.add(ip)
    const outcome = await this.#attempt(ip, peer, signal, kind)
    this.#activeDials.delete(ip)
    if (outcome.type === 'self') this.refusedLinks.onOwnAddress(ip)
    if (kind === 'eager' && outcome.type === 'connected' && this.#links.has(outcome.peer))
      setTimeout(() => this.#connectForGossip(ip, outcome.peer), EAGER_CONNECTION_DELAY_MS).unref()
    return outcome
  }

  #connectForGossip(ip: string, peer: NodeId): void {
    if (this.#links.has(peer)) void this.dial(ip, peer, new AbortController().signal, 'overlay')
  }

  /** Never rejects. */
  async #attempt(
    ip: string,
    peer: NodeId | undefined,
    signal: AbortSignal,
    kind: DialKind,
  ): Promise<DialOutcome> {
    let [isAnswered, isStarting] = [false, false]
    let timeout: AbortSignal | undefined
    const onProgress = ({ type, detail }: { readonly type: string; readonly detail: unknown }) => {
      if (type !== ANSWERED) return
      isAnswered = true
      isStarting = isOfStartingNode(detail as Uint8Array)
      // With different keys, both sides read garbage, and may wait for more until the timeout.
      this.refusedLinks.onWaiting(ip, peer, performance.now(), isStarting)
    }
    try {
      if (kind !== 'overlay') {
        const onAnswer = () => this.refusedLinks.onWaiting(ip, peer, performance.now())
        const dial = { kind, timeoutMs: this.#timeoutMs, cancelled: signal, onAnswer }
        const found = await this.#directLinks.dial({ ...parsePeerAddress(ip), peer }, dial)
        if (found !== undefined) return this.#onFound(ip, found)
      }
      const target = multiaddr(peer === undefined ? ip : `${ip}/p2p/${peer}`)
      const connection = await withTimeout(signal, CONNECTION_TIMEOUT_MS, (signal) => {
        timeout = signal
        return this.#node.dial(target, { signal, onProgress })
      })
      const found = connection.remotePeer.toString() as NodeId
      // If the link has ended meanwhile, a stream on this connection would take the place of a direct link.
      if (signal.aborted || (kind === 'overlay' && !this.#links.has(found)))
        connection.abort(new Error('this dial was cancelled'))
      return this.#onConnected(ip, found)
    } catch (thrown) {
      // If the address has no id, libp2p learns only in the handshake that it has dialled itself.
      if (asError(thrown).name === 'InvalidPeerIdError') return { type: 'self' }
      if (!signal.aborted) this.#reportFailure(ip, peer, thrown)
      const isLate = timeout?.aborted === true || asError(thrown).name === 'TimeoutError'
      if (!signal.aborted)
        this.refusedLinks.onFailure(ip, peer, { isAnswered, isLate, isStarting }, performance.now())
      return { type: errorCodeOf(asError(thrown)) === 'ECONNREFUSED' ? 'refused' : 'failed' }
    }
  }

  /** `peer` has answered the handshake of a direct link. */
  #onFound(ip: string, peer: NodeId): DialOutcome {
    if (peer === this.#node.peerId.toString()) return { type: 'self' }
    if (!this.#links.has(peer)) {
      const error = new Error('the peer does not allow this node, or has a link to its identity')
      this.#onFault({ type: 'link-failed', peer, reason: 'LinkRefusedError', error })
    }
    return this.#onConnected(ip, peer)
  }

  #onConnected(ip: string, peer: NodeId): DialOutcome {
    this.refusedLinks.onAnswer(ip, peer, performance.now())
    return { type: 'connected', peer }
  }

  #reportFailure(address: string, peer: NodeId | undefined, thrown: unknown): void {
    const error = asError(thrown)
    const reason = errorCodeOf(error)
    this.#onFault({
      type: 'dial-failed',
      address,
      ...(peer !== undefined && { peer }),
      reason,
      error,
    })
  }
}

/**
 * Calls `act` with a signal that aborts with `cancelled` or after the time. With `AbortSignal.any`,
 * `cancelled` would keep an entry for each attempt, and the signal of a seed lives as long as the node.
 */
async function withTimeout<Result>(
  cancelled: AbortSignal,
  timeoutMs: number,
  act: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  cancelled.throwIfAborted()
  const attempt = new AbortController()
  const cancel = () => attempt.abort(cancelled.reason)
  const expire = () => attempt.abort(new DOMException('there is no answer', 'TimeoutError'))
  const timer = setTimeout(expire, timeoutMs).unref()
  cancelled.addEventListener('abort', cancel)
  try {
    return await act(attempt.signal)
  } finally {
    clearTimeout(timer)
    cancelled.removeEventListener('abort', cancel)
  }
}
