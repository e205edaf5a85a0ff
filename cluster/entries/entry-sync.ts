import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Outbox } from '../outbox.ts'
import type { EntryDigest } from './entry-digest.ts'
import { takeFrame } from './entry-frames.ts'
import { ID_RADIX, idCharacter } from './entry-id.ts'
import type {
  EntryDigestsMessage,
  EntryRangeMessage,
  EntryRequestMessage,
} from './entry-message.ts'
import type { EntryTable } from './entry-table.ts'
import type { EntryVersions } from './entry-versions.ts'
import {
  ENTRY_ANSWER_MS,
  ENTRY_ANSWERS_PER_TICK,
  ENTRY_DIRECT_MAX,
  ENTRY_REQUESTS_MAX,
  JOINER_ENTRY_REQUESTS_MAX,
} from './resource-limits.ts'

const PREFIX_LENGTH_MAX = 3

/**
 * Gets the writes that this node lacks from one peer at a time:
 *
 *     B → A  root                    the digest of all entries of B differs from that of A
 *     A → B  request ''              A asks for the digests of the 64 first characters of ids
 *     B → A  digests                 some differ
 *     A → B  request 'x', 'k', ...   and so on, until a part is small
 *     B → A  range                   the writes of that part, and those that they replaced
 *
 * A node only pulls. If its peer lacks something, the peer finds out by the root of this node. The
 * answering node keeps only the requests that wait, a few of each peer.
 */
export class EntrySync {
  readonly #versions: EntryVersions
  readonly #outbox: Outbox
  readonly #membership: Pick<Membership, 'self'>
  /** The linked peers that have entries. */
  readonly #peers: () => readonly NodeId[]
  /** The last root of each peer that differs. */
  readonly #differingRoots = new Map<NodeId, EntryDigest>()
  #peer: NodeId | undefined
  /** Parts to compare. The last one is next, so that there are never many. */
  #waiting: EntryRequestMessage[] = []
  /** By prefix. */
  readonly #requested = new Map<string, EntryRequestMessage>()
  #lastProgressMs = 0
  /** Requests of peers, for the next ticks. */
  #unanswered: { readonly peer: NodeId; readonly request: EntryRequestMessage }[] = []
  /** Requests that were answered since the last tick. */
  #answered = 0
  #isBehind = false

  constructor(
    versions: EntryVersions,
    outbox: Outbox,
    membership: Pick<Membership, 'self'>,
    peers: () => readonly NodeId[],
  ) {
    this.#versions = versions
    this.#outbox = outbox
    this.#membership = membership
    this.#peers = peers
  }

  get #table(): EntryTable {
    return this.#versions.table
  }

  /** Whether requests wait for the next tick. */
  get isActive(): boolean {
    return this.#unanswered.length > 0
  }

  /** Whether a peer has entries that this node may lack. */
  get isBehind(): boolean {
    return this.#isBehind
  }

  onRoot(peer: NodeId, root: EntryDigest, nowMs: number): void {
    const isEqual = this.#isEqual(root)
    if (isEqual) this.#differingRoots.delete(peer)
    else {
      this.#isBehind = true
      this.#differingRoots.set(peer, root)
    }
    if (this.#peer === undefined) this.#startNext(nowMs, isEqual)
  }

  /**
   * Answers a peer that compares its entries with those of this node. The answers to many requests
   * are distributed over the next ticks, because this node also has checks to decide.
   */
  onRequest(peer: NodeId, request: EntryRequestMessage): void {
    if (this.#answered < ENTRY_ANSWERS_PER_TICK) {
      this.#answer(peer, request)
      return
    }
    // The peer has begun to compare again.
    if (request.prefix === '' && request.afterId === '') this.#forgetRequests(peer)
    const waiting = this.#unanswered.filter((other) => other.peer === peer)
    if (waiting.length < JOINER_ENTRY_REQUESTS_MAX) this.#unanswered.push({ peer, request })
  }

  #forgetRequests(peer: NodeId): void {
    this.#unanswered = this.#unanswered.filter((other) => other.peer !== peer)
  }

  #answer(peer: NodeId, { prefix, needsAll, afterId }: EntryRequestMessage): void {
    this.#answered += 1
    const isSmall =
      prefix.length === PREFIX_LENGTH_MAX || this.#table.count(prefix) <= ENTRY_DIRECT_MAX
    // The whole table is always divided, so that the peer can ask for several parts at a time.
    if (!isSmall && afterId === '' && (!needsAll || prefix === '')) {
      const digests = this.#table.childDigests(prefix)
      this.#outbox.send(peer, { type: 'entry-digests', prefix, digests })
      return
    }
    const frame = takeFrame(this.#versions.withReplaced(prefix, afterId))
    this.#outbox.send(peer, { type: 'entry-range', prefix, ...frame })
  }

  onDigests(peer: NodeId, { prefix, digests }: EntryDigestsMessage, nowMs: number): void {
    if (!this.#takeRequest(peer, prefix, nowMs)) return
    const own = this.#table.childDigests(prefix)
    for (let child = ID_RADIX - 1; child >= 0; child--) {
      const [hi, lo] = [digests[2 * child], digests[2 * child + 1]]
      const isEmpty = hi === 0 && lo === 0
      const isSame = hi === own[2 * child] && lo === own[2 * child + 1]
      if (isEmpty || isSame) continue
      const needsAll = own[2 * child] === 0 && own[2 * child + 1] === 0
      this.#wait(prefix + idCharacter(child), needsAll)
    }
    this.#continue(nowMs)
  }

  /** The writes of the message must be merged already. */
  onRange(peer: NodeId, { prefix, writes, isLast }: EntryRangeMessage, nowMs: number): void {
    const request = this.#takeRequest(peer, prefix, nowMs)
    if (request === undefined) return
    const last = writes.at(-1)
    if (!isLast && last !== undefined) this.#waiting.push({ ...request, afterId: last.id })
    this.#continue(nowMs)
  }

  onLinkDown(peer: NodeId, nowMs: number): void {
    this.#forgetRequests(peer)
    this.#differingRoots.delete(peer)
    if (this.#peer === peer) this.#startNext(nowMs, false)
  }

  /** Answers waiting requests, and continues with another peer if the present one does not answer. */
  tick(nowMs: number): void {
    this.#answered = 0
    for (const { peer, request } of this.#unanswered.splice(0, ENTRY_ANSWERS_PER_TICK)) {
      this.#answer(peer, request)
    }
    if (this.#peer === undefined || nowMs - this.#lastProgressMs < ENTRY_ANSWER_MS) return
    this.#differingRoots.delete(this.#peer)
    this.#startNext(nowMs, false)
  }

  /**
   * Compares with the next peer, in the order in which their roots began to differ. `isEqual`: this
   * node has all writes of the last one. If no peer is known to have more, any other one is asked.
   */
  #startNext(nowMs: number, isEqual: boolean): void {
    const last = this.#peer
    this.#peer = undefined
    this.#waiting = []
    this.#requested.clear()
    let hasAll = isEqual
    for (const [peer, root] of this.#differingRoots) {
      if (!this.#isEqual(root)) {
        this.#start(peer, nowMs)
        return
      }
      this.#differingRoots.delete(peer)
      hasAll = true
    }
    if (hasAll) this.#isBehind = false
    if (!this.#isBehind) return
    const peers = this.#peers()
    const other = peers.find((peer) => peer !== last) ?? peers[0]
    if (other !== undefined) this.#start(other, nowMs)
  }

  #start(peer: NodeId, nowMs: number): void {
    this.#peer = peer
    this.#lastProgressMs = nowMs
    this.#wait('', this.#table.rows === 0)
    this.#continue(nowMs)
  }

  #wait(prefix: string, needsAll: boolean): void {
    this.#waiting.push({ type: 'entry-request', prefix, needsAll, afterId: '' })
  }

  #takeRequest(peer: NodeId, prefix: string, nowMs: number): EntryRequestMessage | undefined {
    const request = peer === this.#peer ? this.#requested.get(prefix) : undefined
    if (request === undefined) return undefined
    this.#requested.delete(prefix)
    this.#lastProgressMs = nowMs
    return request
  }

  #continue(nowMs: number): void {
    const peer = this.#peer as NodeId
    const isJoining = this.#membership.self.state === 'joining'
    const requestsMax = isJoining ? JOINER_ENTRY_REQUESTS_MAX : ENTRY_REQUESTS_MAX
    while (this.#requested.size < requestsMax) {
      const request = this.#waiting.pop()
      if (request === undefined) break
      this.#requested.set(request.prefix, request)
      this.#outbox.send(peer, request)
    }
    if (this.#requested.size > 0) return
    this.#differingRoots.delete(peer)
    this.#startNext(nowMs, true)
  }

  #isEqual({ hi, lo }: EntryDigest): boolean {
    const own = this.#table.digest
    return own.hi === hi && own.lo === lo
  }
}
