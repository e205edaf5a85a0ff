import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import type { NodeId } from '../../../crdt/node-id.ts'
import { MEMBERS_MAX } from '../../wire/resource-limits.ts'
import { REFUSED_AGAIN_MS, REFUSED_LINK_MS } from '../resource-limits.ts'

/** The progress event of a dial whose other end has sent something. Its detail has these bytes. */
export const ANSWERED = 'weir:answered'

interface Answer {
  /** Undefined if the handshake has failed at a seed without an id. */
  readonly peer: NodeId | undefined
  readonly atMs: number
  /** Whether a link may still follow. */
  isPending: boolean
  /** When an attempt at this address has first ended without a link. */
  endedMs?: number
  /** Whether that has happened again, `REFUSED_AGAIN_MS` later. */
  isRepeated?: boolean
  /** Whether the node there has said that it has not started yet. Undefined if it has not said either. */
  isStarting?: boolean | undefined
}

interface Failure {
  readonly isAnswered: boolean
  readonly isLate: boolean
  readonly isStarting?: boolean | undefined
}

/**
 * The addresses at which a node has answered the last dial, although no link has followed yet. It may have
 * another key or cluster name, may not allow this node, or may have a link to its identity already.
 * Only dials of this node count, because anybody can open a connection to it.
 */
export class RefusedLinks {
  /** By address, the oldest first. */
  readonly #answers = new Map<string, Answer>()
  readonly #links: { has(peer: NodeId): boolean; isConnected(peer: NodeId): boolean }
  #wasLinked = false

  constructor(links: { has(peer: NodeId): boolean; isConnected(peer: NodeId): boolean }) {
    this.#links = links
  }

  onAnswer(address: string, peer: NodeId | undefined, nowMs: number): void {
    const before = this.#answers.get(address)
    this.#answers.delete(address)
    const isLinked = peer !== undefined && this.#links.has(peer)
    if (!isLinked && this.#answers.size < MEMBERS_MAX)
      this.#answers.set(address, { ...before, peer, atMs: nowMs, isPending: peer !== undefined })
  }

  /** A node has answered, and may be starting. Like a late dial, that counts only before the first link. */
  onWaiting(address: string, peer: NodeId | undefined, nowMs: number, isStarting?: boolean): void {
    this.onFailure(address, peer, { isAnswered: true, isLate: true, isStarting }, nowMs)
  }

  /** The node that has answered is this one. */
  onOwnAddress(address: string): void {
    this.#answers.delete(address)
  }

  /**
   * A dial that takes too long shows only that a machine is busy. It counts only before the first link,
   * while the node still finds out whether it is alone.
   */
  onFailure(
    address: string,
    peer: NodeId | undefined,
    { isAnswered, isLate, isStarting }: Failure,
    nowMs: number,
  ): void {
    if (isLate && (!isAnswered || this.#wasLinked)) return
    if (isAnswered) this.onAnswer(address, peer, nowMs)
    else this.#answers.delete(address)
    const answer = this.#answers.get(address)
    if (answer === undefined) return
    answer.isStarting = isStarting
    if (isLate) answer.isPending = false
    else end(answer, nowMs)
  }

  /** Whether a node that has started gives no link. If it says so itself, the attempt need not have ended. */
  get includeStartedNode(): boolean {
    return [...this.#answers.values()].some(({ endedMs, isStarting }) => {
      return isStarting === undefined ? endedMs !== undefined : !isStarting
    })
  }

  onLinkUp(peer: NodeId): void {
    this.#wasLinked = true
    for (const [address, answer] of this.#answers)
      if (answer.peer === peer) this.#answers.delete(address)
  }

  /**
   * One address for each node: a name can have an IPv4 and an IPv6 address for each. `isNew`: see
   * `Transport.listRefusedLinks`.
   */
  list(nowMs: number, isNew: boolean, withStarting = true): readonly string[] {
    if (this.#answers.size === 0) return NO_ADDRESSES
    const byNode = new Map<string, string>()
    for (const [address, answer] of this.#answers) {
      const { peer, atMs } = answer
      // A seed is not dialled again while a connection to it is open.
      const isConnected = peer !== undefined && this.#links.isConnected(peer)
      if (answer.isPending && !isConnected) end(answer, nowMs)
      if (!isConnected && nowMs - atMs > REFUSED_LINK_MS) this.#answers.delete(address)
      else if ((isNew || answer.isRepeated) && (withStarting || !answer.isStarting))
        byNode.set(peer ?? address, address)
    }
    const ip4 = [...byNode.values()].filter((address) => address.startsWith('/ip4/'))
    const ip6 = [...byNode.values()].filter((address) => !address.startsWith('/ip4/'))
    return ip4.length >= ip6.length ? ip4 : ip6
  }
}

const NO_ADDRESSES: readonly string[] = []

function end(answer: Answer, nowMs: number): void {
  answer.isPending = false
  answer.endedMs ??= nowMs
  answer.isRepeated = nowMs - answer.endedMs >= REFUSED_AGAIN_MS
}

/**
 * Makes each dial report `ANSWERED`. Errors do not tell a node with another key from a proxy that accepts
 * the connection and closes it, because nothing runs behind it.
 */
export function reportAnswers(transport: Transport): Transport {
  const dial = transport.dial.bind(transport)
  transport.dial = (address, options) => {
    const upgradeOutbound: Upgrader['upgradeOutbound'] = (connection, upgradeOptions) => {
      const onAnswer = (detail: Uint8Array) => options.onProgress?.({ type: ANSWERED, detail })
      connection.source = withFirstChunk(connection.source, onAnswer)
      return options.upgrader.upgradeOutbound(connection, upgradeOptions)
    }
    return dial(address, { ...options, upgrader: { upgradeOutbound } as Upgrader })
  }
  return transport
}

type Source = MultiaddrConnection['source']

async function* withFirstChunk(source: Source, onFirst: (head: Uint8Array) => void): Source {
  let isFirst = true
  for await (const chunk of source) {
    if (isFirst) onFirst(chunk.subarray())
    isFirst = false
    yield chunk
  }
}
