import type { NodeId } from '../../crdt/node-id.ts'
import type { ContactList } from '../message.ts'
import { memberHash } from '../ring/placement.ts'
import {
  deadAfterMs,
  GOSSIP_INTERVAL_MS_MAX,
  heartbeatTimeoutMs,
  suspectAfterMs,
} from '../timing.ts'
import type { ClusterMode } from './cluster-mode.ts'

/** Result of checking how long a member has been silent. */
export type Liveness = 'alive' | 'suspect' | 'dead'

/** Updated in place: a new object per frame would become garbage in the old space. */
interface Contact {
  readonly member: NodeId
  readonly hash: number
  atMs: number
  /** The member's own clock at its last known heartbeat, in `STAMP_MS`. It wraps around. */
  stamp: number | undefined
}

const HALF_WORD = 2 ** 16
const STAMP_MS = 16
/** After a longer silence, a stamp may have wrapped around, so any other one counts as later. */
const STAMP_VALID_MS = (HALF_WORD / 2) * STAMP_MS

/**
 * Turns silence into suspicion. Every frame from a member proves that it is alive. A member that
 * misses `SUSPECT_MISSED_HEARTBEATS` heartbeats is suspect. It is dead after another
 * `SUSPICION_TIMEOUT_MS` of silence.
 *
 * In a large cluster, most contacts come from the lists of other members (van Renesse et al. 1998).
 * They are up to `RELAY_INTERVALS` older, so a member becomes suspect that much later. It is dead
 * after the same time as in a small cluster.
 *
 * Detection is slow on purpose. The request path fails over by itself within milliseconds, and the
 * ring should change rarely because each change moves keys. When this node's own event loop stalls,
 * all members seem silent at once, so the time of a stall does not count as silence.
 */
export class FailureDetector {
  readonly #mode: Pick<ClusterMode, 'isLarge'>
  readonly #gossipIntervalMs: number
  /** The intervals of members that send heartbeats less often than this node. Usually empty. */
  readonly #longerIntervalsMs = new Map<NodeId, number>()
  readonly #contacts = new Map<NodeId, Contact>()
  /** If two members have the same hash, lists say nothing about either. They are asked directly. */
  readonly #contactsByHash = new Map<number, Contact | 'ambiguous'>()

  constructor(gossipIntervalMs: number, mode: Pick<ClusterMode, 'isLarge'>) {
    this.#mode = mode
    this.#gossipIntervalMs = gossipIntervalMs
  }

  /** The configured gossip interval of a member. It may differ while nodes are reconfigured. */
  setInterval(member: NodeId, intervalMs: number): void {
    const validMs = Math.min(intervalMs, GOSSIP_INTERVAL_MS_MAX)
    if (validMs > this.#gossipIntervalMs) this.#longerIntervalsMs.set(member, validMs)
    else this.#longerIntervalsMs.delete(member)
  }

  /** How often to expect a heartbeat of this member. */
  intervalMs(member: NodeId): number {
    return this.#longerIntervalsMs.get(member) ?? this.#gossipIntervalMs
  }

  recordContact(member: NodeId, nowMs: number): void {
    const contact = this.#contacts.get(member)
    if (contact !== undefined) {
      contact.atMs = nowMs
      return
    }
    const hash = memberHash(member)
    const added = { member, hash, atMs: nowMs, stamp: undefined }
    this.#contacts.set(member, added)
    this.#contactsByHash.set(hash, this.#contactsByHash.has(hash) ? 'ambiguous' : added)
  }

  /** The last contact was a heartbeat, which the member has sent at this time of its own clock. */
  recordHeartbeat(member: NodeId, sentMs: number): void {
    const contact = this.#contacts.get(member)
    if (contact !== undefined) contact.stamp = Math.floor(sentMs / STAMP_MS) % HALF_WORD
  }

  /** The members that are not suspect by their silence. */
  listContacts(nowMs: number): ContactList {
    const list: number[] = []
    for (const { member, hash, atMs, stamp } of this.#contacts.values()) {
      const ageMs = Math.max(0, Math.ceil(nowMs - atMs))
      if (stamp !== undefined && ageMs < HALF_WORD && ageMs <= this.#suspectAfterMs(member))
        list.push(hash, stamp * HALF_WORD + ageMs)
    }
    return list
  }

  /**
   * Takes over the contacts that a peer has listed at `listedMs`, and calls `onContact` for each
   * later one. Ages do not include the time on the network. So a contact counts only with a new
   * stamp: otherwise the last contact of a dead member would become younger with each relay.
   */
  mergeContacts(list: ContactList, listedMs: number, onContact: (member: NodeId) => void): void {
    for (let at = 0; at < list.length; at += 2) {
      const contact = this.#contactsByHash.get(list[at] as number)
      if (contact === undefined || contact === 'ambiguous') continue
      const word = list[at + 1] as number
      const atMs = listedMs - (word % HALF_WORD)
      const stamp = word >>> 16
      if (atMs <= contact.atMs) continue
      if (atMs - contact.atMs < STAMP_VALID_MS && !isLaterStamp(stamp, contact.stamp)) continue
      contact.atMs = atMs
      contact.stamp = stamp
      onContact(contact.member)
    }
  }

  lastContactMs(member: NodeId): number | undefined {
    return this.#contacts.get(member)?.atMs
  }

  /** Whether a member has missed a heartbeat. False if this node has never had contact with it. */
  hasMissedHeartbeat(member: NodeId, nowMs: number): boolean {
    const silentMs = nowMs - (this.#contacts.get(member)?.atMs ?? nowMs)
    return silentMs > heartbeatTimeoutMs(this.intervalMs(member), this.#mode.isLarge)
  }

  /**
   * This node itself was stalled for `stallMs`: that time does not count as silence of any member.
   */
  compensateStall(stallMs: number, nowMs: number): void {
    for (const contact of this.#contacts.values())
      contact.atMs = Math.min(nowMs, contact.atMs + stallMs)
  }

  forget(member: NodeId): void {
    const hash = this.#contacts.get(member)?.hash
    if (hash !== undefined && this.#contactsByHash.get(hash) !== 'ambiguous')
      this.#contactsByHash.delete(hash)
    this.#contacts.delete(member)
    this.#longerIntervalsMs.delete(member)
  }

  /** The earliest time at which the liveness of a member can change. */
  nextTransitionMs(member: NodeId, liveness: Liveness): number {
    const lastContactMs = this.#contacts.get(member)?.atMs
    if (lastContactMs === undefined) return Number.NEGATIVE_INFINITY
    const isAlive = liveness === 'alive'
    return lastContactMs + (isAlive ? this.#suspectAfterMs(member) : this.#deadAfterMs(member))
  }

  /** For a member without any contact, the silence starts with the first call. */
  checkLiveness(member: NodeId, nowMs: number): Liveness {
    const lastContactMs = this.#contacts.get(member)?.atMs
    if (lastContactMs === undefined) {
      this.recordContact(member, nowMs)
      return 'alive'
    }
    const silentMs = nowMs - lastContactMs
    if (silentMs <= this.#suspectAfterMs(member)) return 'alive'
    return silentMs <= this.#deadAfterMs(member) ? 'suspect' : 'dead'
  }

  #suspectAfterMs(member: NodeId): number {
    return suspectAfterMs(this.intervalMs(member), this.#mode.isLarge)
  }

  #deadAfterMs(member: NodeId): number {
    return deadAfterMs(this.intervalMs(member), this.#mode.isLarge)
  }
}

/** Serial number arithmetic (RFC 1982). */
function isLaterStamp(stamp: number, known: number | undefined): boolean {
  if (known === undefined) return true
  const ahead = (stamp - known + HALF_WORD) % HALF_WORD
  return ahead > 0 && ahead < HALF_WORD / 2
}
