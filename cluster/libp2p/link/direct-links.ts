import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { compareNodeIds, type NodeId } from '../../../crdt/node-id.ts'
import { MEMBERS_MAX } from '../../wire/resource-limits.ts'
import type { PeerAddress } from '../discovery/peer-address.ts'
import { DIRECT_HANDSHAKE_TIMEOUT_MS, HANDSHAKES_MAX, RELINK_PAUSE_MS } from '../resource-limits.ts'
import type { AcceptedKeys } from '../security/accepted-keys.ts'
import { DialQueue, type DialTurn } from './dial-queue.ts'
import { DirectHandshake, type DirectHandshakeOptions, readBytes } from './direct-handshake.ts'
import type { Links } from './links.ts'
import type { SharedPort } from './shared-port.ts'
import { Witness } from './witness.ts'

export interface DirectLinksDependencies {
  readonly self: NodeId
  readonly links: Links
  readonly sharedPort: SharedPort
  readonly keys: AcceptedKeys
  readonly isLate: () => boolean
  readonly isAllowed: (peer: NodeId) => boolean
  /** Called for each peer that has connected to this node, before `isAllowed`. */
  readonly onAccepted: (peer: NodeId) => void
}

/** One attempt to open a link. */
export interface DirectDial {
  /** See `DialKind`. */
  readonly kind: 'eager' | 'direct' | 'relink'
  /** See `DIAL_TIMEOUT_MS`. */
  readonly timeoutMs: number
  readonly cancelled: AbortSignal
  /** A node with this node's cluster key and name has answered. It may still be starting. */
  readonly onAnswer: () => void
}

type DirectLinksOptions = Omit<DirectHandshakeOptions, 'secret'>

/** The acceptor's last word in a handshake. */
const [REFUSED, LINKED] = [0, 1]

/**
 * Opens links without libp2p. On a stream of libp2p, each frame passes about ten promises and a cipher in
 * JavaScript. And a connection for each pair would make each new node of a fleet cost seconds of processor time.
 *
 *     D → A  token, TLS     see `DirectHandshake`
 *     A → D  greeting       D stops here if it has a link to A
 *     D → A  greeting
 *     A → D  linked         or refused
 *     D → A  token          on a second connection: see `Witness`
 *
 * If two nodes dial each other at the same time, both keep the socket that the one with the lower id
 * has dialled.
 */
export class DirectLinks {
  readonly #dependencies: DirectLinksDependencies
  readonly #options: DirectLinksOptions
  /** One for each key, with a token of its own. This node dials with the first. */
  #handshakes: readonly DirectHandshake[] = []
  /** Peers that have got this node's greeting as a dialler, and have not answered yet. */
  readonly #greeted = new Set<NodeId>()
  /** Accepted sockets, with or without a link. */
  readonly #accepted = new Set<Socket>()
  readonly #queues = {
    /** There are only a few peers, and a silent one must not delay the others. */
    eager: new DialQueue(Number.POSITIVE_INFINITY),
    /** A new node is not ready before it has its links. */
    direct: new DialQueue(HANDSHAKES_MAX),
    /** After a split, all nodes lack links at once, and have checks to answer. */
    relink: new DialQueue(1, () => (this.#dependencies.isLate() ? RELINK_PAUSE_MS : 0)),
  }

  constructor(dependencies: DirectLinksDependencies, options: DirectLinksOptions) {
    this.#dependencies = dependencies
    this.#options = options
    this.onKeysChanged()
  }

  /** New handshakes use the present keys. */
  onKeysChanged(): void {
    const { sharedPort, keys } = this.#dependencies
    for (const { token } of this.#handshakes) sharedPort.stopAccepting(token)
    const secrets = keys.all.length > 0 ? keys.all : [undefined]
    this.#handshakes = secrets.map((secret) => {
      const handshake = new DirectHandshake({ ...this.#options, secret }, (socket) => {
        const timer = setTimeout(() => socket.destroy(), DIRECT_HANDSHAKE_TIMEOUT_MS).unref()
        this.#answer(handshake, socket)
          .catch(() => socket.destroy())
          .finally(() => clearTimeout(timer))
      })
      sharedPort.accept(handshake.token, (socket) => this.#accept(handshake, socket))
      return handshake
    })
  }

  /**
   * Resolves to the node at an IP address, which may be this one. It is linked then, unless it has
   * refused the link. Resolves to undefined if libp2p has to try: the node there has another
   * secret or must not be linked, and libp2p finds the reason. Rejects if the address does not answer.
   */
  async dial(address: PeerAddress, dial: DirectDial): Promise<NodeId | undefined> {
    const turn = await this.#queues[dial.kind].takeTurn()
    try {
      dial.cancelled.throwIfAborted()
      // The peer may have dialled this node meanwhile.
      if (address.peer !== undefined && this.#dependencies.links.has(address.peer))
        return address.peer
      return await this.#open(address, turn, dial)
    } finally {
      turn.end()
    }
  }

  async #open(
    { host, port, peer }: PeerAddress,
    turn: DialTurn,
    { kind, timeoutMs, cancelled, onAnswer }: DirectDial,
  ): Promise<NodeId | undefined> {
    const socket = connect({ host, port, noDelay: true }).on('error', () => undefined)
    const timeout = new AbortController()
    const abort = () => {
      timeout.abort(new DOMException('there is no answer', 'TimeoutError'))
      socket.destroy()
    }
    cancelled.addEventListener('abort', abort)
    // After a stall the timer runs before the sockets are read, so the result comes first.
    let timer = setTimeout(() => setImmediate(() => socket.connecting && abort()), timeoutMs)
    const abortAfter = (ms: number) => {
      clearTimeout(timer)
      timer = setTimeout(abort, ms)
    }
    let isConnected = false
    try {
      await once(socket, 'connect', { signal: timeout.signal })
      isConnected = true
      turn.onConnected()
      abortAfter(kind === 'eager' ? timeoutMs : DIRECT_HANDSHAKE_TIMEOUT_MS)
      const handshake = this.#handshakes[0] as DirectHandshake
      const secure = await handshake.connect(socket, timeout.signal)
      onAnswer()
      // A node that is starting greets only when it accepts peers.
      abortAfter(DIRECT_HANDSHAKE_TIMEOUT_MS)
      return await this.#greet(handshake, secure, peer)
    } catch (error) {
      socket.destroy()
      if (timeout.signal.aborted) throw timeout.signal.reason
      if (isConnected) return undefined
      throw error
    } finally {
      clearTimeout(timer)
      cancelled.removeEventListener('abort', abort)
    }
  }

  /** Closes the accepted sockets, also those in a handshake. */
  abort(): void {
    for (const socket of this.#accepted) socket.destroy()
  }

  async #greet(
    handshake: DirectHandshake,
    socket: TLSSocket,
    expected: NodeId | undefined,
  ): Promise<NodeId> {
    const { self, links, keys, isAllowed } = this.#dependencies
    const { peer, version } = await handshake.readGreeting(socket, 'acceptor')
    if ((expected ?? peer) !== peer || (peer !== self && !isAllowed(peer)))
      throw new Error('this peer must not be linked')
    const greeting = await handshake.greeting(socket, 'dialler')
    if (links.hasOrOpens(peer) || this.#greeted.has(peer)) {
      socket.destroy()
      return peer
    }
    this.#greeted.add(peer)
    try {
      socket.write(greeting)
      const [answer] = await readBytes(socket, 1)
      if (answer === LINKED && keys.admit(peer, handshake.secret))
        links.addDirect(peer, socket, version, Witness.dial(socket))
      else socket.destroy()
      return peer
    } finally {
      this.#greeted.delete(peer)
    }
  }

  #accept(handshake: DirectHandshake, socket: Socket): void {
    if (this.#accepted.size >= 2 * MEMBERS_MAX) {
      socket.destroy()
      return
    }
    this.#accepted.add(socket)
    socket.on('close', () => this.#accepted.delete(socket))
    handshake.accept(socket)
  }

  async #answer(handshake: DirectHandshake, socket: TLSSocket): Promise<void> {
    const { self, links, keys, isAllowed, onAccepted, sharedPort } = this.#dependencies
    await links.waitForStart()
    socket.write(await handshake.greeting(socket, 'acceptor'))
    const { peer, version } = await handshake.readGreeting(socket, 'dialler')
    if (!keys.admit(peer, handshake.secret))
      throw new Error('the key of this handshake was removed')
    onAccepted(peer)
    const keepsOwnDial = this.#greeted.has(peer) && compareNodeIds(self, peer) < 0
    if (peer === self || keepsOwnDial || links.hasOrOpens(peer) || !isAllowed(peer)) {
      // The peer may have lost a link that this node still has.
      links.probe(peer)
      socket.end(Uint8Array.of(REFUSED), () => socket.destroy())
      return
    }
    socket.write(Uint8Array.of(LINKED))
    links.addDirect(peer, socket, version, Witness.accept(socket, sharedPort))
  }
}
