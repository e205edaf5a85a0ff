import { type Actor, type NodeId, startOfIncarnation, withId } from '../../crdt/node-id.ts'
import type { ClusterEvent } from '../event.ts'
import { isGone, type MemberRecord, type MemberState } from '../message.ts'
import { type Standing, Votes } from '../partition/votes.ts'
import {
  CLOCK_AHEAD_MS_MAX,
  CONNECTION_REFUSED_DOUBT_MS,
  FIRST_LINK_GRACE_MS,
  FORGET_AFTER_MS,
  MEMBERS_MAX,
  REFUTATION_MAX,
  RETURN_MS,
  SMALL_CLUSTER_MEMBERS_MAX,
} from '../resource-limits.ts'
import { EMPTY_RING_VIEW, type Placement } from '../ring/placement.ts'
import { Ring } from '../ring/ring.ts'
import type { Absence, Evidence } from './absence.ts'
import { type ContactList, FailureDetector } from './failure-detector.ts'
import { deathAsSuspicion, isAccusation, isNewerRecord, isRingState } from './member-record.ts'
import { RumourQueue } from './rumour-queue.ts'

/** What this node knows about a member, in addition to its record. */
interface Member {
  record: MemberRecord
  /** With any, the member is confirmed dead. */
  evidence: readonly Evidence[]
  /** When the last link closed. For a new member, when this node learned of it. */
  unlinkedSinceMs: number
  wasLinked: boolean
  /** Whether this incarnation has been in the ring. */
  hasJoined: boolean
  /** Whether it has been gone for as long as this node knows it. */
  isHearsay: boolean
  /** Whether this node knew no earlier incarnation. It cannot tell that of itself. */
  isNewIdentity: boolean
  goneSinceMs: number
  /** See `RETURN_MS`. */
  returnedMs: number
}

/**
 * The members of the cluster, as far as this node knows: a table of records that only become newer,
 * spread as rumours in gossip frames (SWIM, Das et al. 2002, with incarnations and refutations as
 * in memberlist).
 *
 * Records are ordered by (incarnation, refutation, state). Merging keeps the newer record, so the
 * tables of nodes that communicate converge. A node that receives a rumour of its own suspicion or
 * death refutes it with a higher refutation number. The ring contains the active and suspect
 * members. It changes only when a member joins, leaves or dies.
 *
 * In a large cluster, every node reads from the same contacts who is silent. So suspicions and deaths
 * are no rumours there, and a fault causes no broadcast.
 */
export class Membership {
  #self: MemberRecord
  readonly #forgetAfterMs: number
  readonly #members = new Map<NodeId, Member>()
  readonly failureDetector: FailureDetector
  /** Peers with an open link. A link may open before the peer's member record is known. */
  readonly #links = new Set<NodeId>()
  readonly rumours = new RumourQueue()
  readonly #events: ClusterEvent[] = []
  readonly ring = new Ring()
  readonly votes = new Votes()
  #reportedView = EMPTY_RING_VIEW
  readonly #possiblyAlive = new Set<NodeId>()
  readonly #unreachable = new Map<NodeId, number>()
  /** When the next grace period ends: for a member that was never linked, or has just returned. */
  #nextReachabilityMs = Number.POSITIVE_INFINITY
  #linkedPeers = NO_MEMBERS
  #joiningPeers = NO_MEMBERS
  /** The liveness of no member changes before this time. */
  nextCheckMs = Number.POSITIVE_INFINITY
  /** When this node became active without a member that could tell it of absences. */
  #foundedMs = Number.NEGATIVE_INFINITY
  #lastTickMs = Number.NEGATIVE_INFINITY
  /** The members that may be alive, join or leave. So both sides of a split remain large. */
  readonly #counted = new Set<NodeId>()
  #smallMembersMax: number = SMALL_CLUSTER_MEMBERS_MAX

  /** `forgetAfterMs`: how long this node remembers a member that has left or died. */
  constructor(
    self: MemberRecord,
    gossipIntervalMs: number,
    nowMs: number,
    forgetAfterMs = FORGET_AFTER_MS,
  ) {
    this.#self = self
    this.#forgetAfterMs = forgetAfterMs
    this.failureDetector = new FailureDetector(gossipIntervalMs)
    this.#put(self, nowMs)
  }

  get self(): MemberRecord {
    return this.#self
  }

  /** See `SMALL_CLUSTER_MEMBERS_MAX`. */
  get isLarge(): boolean {
    return this.failureDetector.isRelayed
  }

  /** The cluster counts as small up to this size, because all its nodes exchange counts anyway. */
  setSmallMembersMax(members: number): void {
    this.#smallMembersMax = Math.max(SMALL_CLUSTER_MEMBERS_MAX, members)
    this.#updateSize()
  }

  get placement(): Placement {
    return this.ring.placement
  }

  get ringChangedMs(): number {
    return this.ring.changedMs
  }

  get records(): MemberRecord[] {
    return [...this.#members.values()].map((member) => member.record)
  }

  /** Active members except this node. */
  otherActiveMembers(): NodeId[] {
    return this.placement.members.filter((id) => {
      return id !== this.#self.id && this.record(id)?.state === 'active'
    })
  }

  record(id: NodeId): MemberRecord | undefined {
    return this.#members.get(id)?.record
  }

  /** The state for operators. A dead member that its platform has removed has left. */
  shownState(id: NodeId): MemberState | undefined {
    const member = this.#members.get(id)
    return member?.evidence.includes('unlisted') ? 'left' : member?.record.state
  }

  /** Whether the process of this actor is a member that has neither left nor died. */
  isRunning({ node, incarnation }: Actor): boolean {
    const record = this.record(node)
    if (record === undefined || isGone(record.state)) return false
    return startOfIncarnation(record.incarnation) === startOfIncarnation(incarnation)
  }

  /** Whether the member's present incarnation has been in the ring of this node. */
  hasJoined(id: NodeId): boolean {
    return this.#members.get(id)?.hasJoined === true
  }

  /** Number of open links. */
  get linkCount(): number {
    return this.#links.size
  }

  isLinked(id: NodeId): boolean {
    return this.#links.has(id)
  }

  /**
   * Whether another member has missed a heartbeat. This is not enough to doubt an owner, because
   * then two nodes would decide for its keys. It is enough to prefer another fallback. All nodes on
   * one side of a partition agree on it within about a second.
   */
  hasMissedHeartbeat(id: NodeId, nowMs: number): boolean {
    return id !== this.#self.id && this.failureDetector.hasMissedHeartbeat(id, nowMs)
  }

  /** Members with an open link, ordered by id. */
  linkedPeers(): readonly NodeId[] {
    return this.#linkedPeers
  }

  /** The linked peers that are joining, as far as this node knows. */
  joiningPeers(): readonly NodeId[] {
    return this.#joiningPeers
  }

  setOwnState(state: MemberState, nowMs: number): void {
    if (state === 'active' && this.placement.members.length === 0) this.#foundedMs = nowMs
    this.#put({ ...this.self, state }, nowMs)
  }

  /** Merges a rumour from any source. Returns whether it was new. */
  merge(rumour: MemberRecord, nowMs: number): boolean {
    if (rumour.id === this.#self.id) return this.#refute(rumour, nowMs)
    const known = this.#members.get(rumour.id)
    const hasRecentContact =
      this.#links.has(rumour.id) && !this.hasMissedHeartbeat(rumour.id, nowMs)
    if (this.isLarge && hasRecentContact && isAccusation(rumour, known?.record)) return false
    const record =
      hasRecentContact && known !== undefined ? deathAsSuspicion(rumour, known.record) : rumour
    if (known === undefined && isGone(record.state)) return false
    if (!this.#mayAdd(record, nowMs)) return false
    if (known !== undefined && !isNewerRecord(record, known.record)) return false
    this.#put(record, nowMs)
    return true
  }

  #mayAdd({ id, incarnation }: MemberRecord, nowMs: number): boolean {
    if (startOfIncarnation(incarnation) > nowMs + CLOCK_AHEAD_MS_MAX) return false
    return this.#members.has(id) || this.#makeRoom()
  }

  /** A frame from the member's current incarnation has arrived. */
  recordContact(id: NodeId, nowMs: number): void {
    const member = this.#members.get(id)
    if (member === undefined) return
    this.failureDetector.recordContact(id, nowMs)
    this.#onContact(member, nowMs)
  }

  /**
   * Takes over the contacts that a peer has listed at `listedMs`. Returns the members among them that
   * this node considers dead.
   */
  mergeContacts(contacts: ContactList, listedMs: number, nowMs: number): NodeId[] {
    const returned: NodeId[] = []
    this.failureDetector.mergeContacts(contacts, listedMs, (id) => {
      const member = this.#members.get(id)
      if (member === undefined || member.record.state === 'active') return
      if (this.failureDetector.checkLiveness(id, nowMs) !== 'alive') return
      if (member.record.state === 'dead') returned.push(id)
      this.#onContact(member, nowMs)
    })
    return returned
  }

  #onContact(member: Member, nowMs: number): void {
    const { id } = member.record
    if (member.record.state === 'active') return
    // Frames may still be under way when a host refuses a connection. Other evidence comes later.
    member.evidence = member.evidence.filter((kind) => kind === 'refused')
    // Contact ends only this node's own suspicion. Other nodes need a refutation.
    if (member.record.state === 'suspect' && this.#links.has(id))
      this.#setState(member, 'active', nowMs)
    else this.#updateReachability(member, nowMs)
  }

  onLinkUp(id: NodeId, nowMs: number): void {
    this.#links.add(id)
    this.#updatePeerLists(id)
    const member = this.#members.get(id)
    if (member === undefined) return
    member.wasLinked = true
    member.evidence = NO_EVIDENCE
    this.failureDetector.recordContact(id, nowMs)
    this.#updateReachability(member, nowMs)
  }

  onLinkDown(id: NodeId, nowMs: number): void {
    this.#links.delete(id)
    this.#updatePeerLists(id)
    const member = this.#members.get(id)
    if (member === undefined) return
    member.unlinkedSinceMs = nowMs
    this.#updateReachability(member, nowMs)
  }

  /** The member's host refuses connections to its port, which confirms that the member is dead. */
  onConnectionRefused(id: NodeId, nowMs: number): void {
    const member = this.#members.get(id)
    if (member === undefined || this.#links.has(id) || member.record.state === 'left') return
    const lastContactMs = this.failureDetector.lastContactMs(id) ?? 0
    if (lastContactMs > member.unlinkedSinceMs + CONNECTION_REFUSED_DOUBT_MS) return
    if (member.record.state !== 'dead') this.#setState(member, 'dead', nowMs)
    this.addEvidence(id, 'refused', nowMs)
  }

  /** Confirms that a dead member has ended. Returns whether this evidence is new. */
  addEvidence(id: NodeId, evidence: Evidence, nowMs: number): boolean {
    const member = this.#members.get(id)
    if (member?.record.state !== 'dead' || member.evidence.includes(evidence)) return false
    member.evidence = [...member.evidence, evidence]
    this.#updateReachability(member, nowMs)
    this.#events.push({ type: 'member_ended', id, name: member.record.name, evidence })
    return true
  }

  /** Undefined unless the member is suspect or dead. */
  absence(id: NodeId, nowMs: number): Absence | undefined {
    const member = this.#members.get(id)
    if (member === undefined || !isAccusation(member.record, member.record)) return undefined
    const { record, evidence, goneSinceMs } = member
    const vote = evidence.length > 0 ? { part: 0, isOutvoted: false } : this.votes.of(id)
    const ageMs = (sinceMs: number) => Math.max(0, Math.round(nowMs - sinceMs))
    const forMs = ageMs(this.#unreachable.get(id) ?? goneSinceMs)
    const deadForMs = record.state === 'dead' ? ageMs(goneSinceMs) : 0
    return vote && { id, forMs, deadForMs, evidence, vote }
  }

  /**
   * Merges what a peer knows about the member with this record. A joiner also accepts members that it
   * does not know, so that old and new nodes agree on who may be alive.
   */
  mergeAbsence(record: MemberRecord, absence: Absence, nowMs: number): void {
    const { id, forMs, deadForMs, evidence, vote } = absence
    const isBeforeOwnTime = this.#self.state === 'joining' || nowMs - forMs < this.#foundedMs
    const isNew =
      isBeforeOwnTime &&
      deadForMs < this.#forgetAfterMs &&
      !this.#members.has(id) &&
      !this.#links.has(id)
    if (isNew && this.#mayAdd(record, nowMs)) {
      this.#put(record, nowMs, evidence).goneSinceMs = nowMs - deadForMs
      this.failureDetector.recordContact(id, nowMs - forMs)
    }
    const member = this.#members.get(id)
    if (member === undefined || id === this.#self.id) return
    // In a large cluster, not all nodes know the last refutation of a member.
    if (member.record.incarnation !== record.incarnation) return
    if (this.hasMissedHeartbeat(id, nowMs))
      for (const kind of evidence) this.addEvidence(id, kind, nowMs)
    if (member.wasLinked || evidence.length > 0) return
    member.unlinkedSinceMs = Math.min(member.unlinkedSinceMs, nowMs - forMs)
    this.#updateReachability(member, nowMs)
    this.votes.adopt(id, vote)
  }

  /**
   * An operator declares that a member is gone for good. All nodes then treat it as left, and it no
   * longer counts when the sides of a partition are weighed. If it is still alive, it refutes this
   * like a rumour of its death, and is a member again. Refused if the member is linked or has not
   * missed a heartbeat. Calling this again spreads the rumour again.
   */
  forceLeave(id: NodeId, nowMs: number): 'dismissed' | 'unknown' | 'alive' {
    const member = this.#members.get(id)
    if (member === undefined) return 'unknown'
    const hasRecentContact =
      !isGone(member.record.state) && !this.failureDetector.hasMissedHeartbeat(id, nowMs)
    if (id === this.#self.id || this.#links.has(id) || hasRecentContact) return 'alive'
    this.#setState(member, 'left', nowMs)
    this.rumours.add(id)
    return 'dismissed'
  }

  /** Removes a member that does not belong to this cluster. Its link stays open. */
  expel(id: NodeId, nowMs: number): void {
    this.ring.setMember(id, false, nowMs)
    this.#forget(id)
  }

  /** This node itself was stalled: the other members are not silent because of that. */
  compensateStall(stallMs: number, nowMs: number): void {
    this.failureDetector.compensateStall(stallMs, nowMs)
    for (const [id, sinceMs] of this.#unreachable) {
      if (this.#links.has(id))
        this.#unreachable.set(id, this.failureDetector.lastContactMs(id) ?? sinceMs)
    }
  }

  /**
   * Checks the liveness of all members and forgets those that have been gone for long. Returns the
   * forgotten members. Contact only delays a change of liveness, so nothing is checked before the
   * earliest possible change, unless the clock went back.
   */
  tick(nowMs: number): readonly NodeId[] {
    const clockWentBack = nowMs < this.#lastTickMs
    this.#lastTickMs = nowMs
    if (nowMs < this.nextCheckMs && !clockWentBack) return NO_MEMBERS
    this.nextCheckMs = Number.POSITIVE_INFINITY
    const forgotten: NodeId[] = []
    for (const [id, member] of this.#members) {
      if (id === this.#self.id) continue
      const { state } = member.record
      if (isGone(state)) {
        if (nowMs - member.goneSinceMs > this.#forgetAfterMs) forgotten.push(id)
        else this.#scheduleCheckBy(member.goneSinceMs + this.#forgetAfterMs)
        continue
      }
      const liveness = this.failureDetector.checkLiveness(id, nowMs)
      if (liveness === 'dead') this.#setState(member, 'dead', nowMs)
      else if (liveness === 'suspect' && state === 'active')
        this.#setState(member, 'suspect', nowMs)
      else this.#scheduleCheckBy(this.failureDetector.nextTransitionMs(id, liveness))
    }
    for (const id of forgotten) this.#forget(id)
    return forgotten
  }

  /**
   * Members of the last agreed membership that may be alive, including this node: they have joined,
   * have not left, are not confirmed dead and are not forgotten.
   */
  possiblyAlive(): ReadonlySet<NodeId> {
    return this.#possiblyAlive
  }

  /**
   * Members that may be alive on the other side of a partition: not confirmed dead, but unreachable
   * or not heard. Each has the time since when it may have been deciding alone.
   */
  unreachable(nowMs: number): ReadonlyMap<NodeId, number> {
    if (nowMs >= this.#nextReachabilityMs) this.#updateAllReachability(nowMs)
    return this.#unreachable
  }

  /** All members have received these rumours by gossip, so this node need not repeat them. */
  dropKnownRumours(rumours: readonly MemberRecord[]): void {
    for (const rumour of rumours) {
      const known = this.#members.get(rumour.id)?.record
      if (known !== undefined && !isNewerRecord(known, rumour)) this.rumours.delete(rumour.id)
    }
  }

  /** The records for the next frame: this node's own first, then at most `most` recent ones. */
  takeRumours(most: number): MemberRecord[] {
    const records = this.rumours.take(most, this.#self.id).map((id) => this.record(id))
    return [this.self, ...records.filter((record) => record !== undefined)]
  }

  takeEvents(): readonly ClusterEvent[] {
    const { view, members } = this.placement
    if (view !== this.#reportedView) {
      this.#reportedView = view
      this.#events.push({ type: 'ring_changed', view, members: members.length })
    }
    return this.#events.length === 0 ? NO_EVENTS : this.#events.splice(0)
  }

  /** Refutes a rumour about this node if it is worse than its actual state. */
  #refute(record: MemberRecord, nowMs: number): boolean {
    const own = this.self
    if (!isNewerRecord(record, own)) return false
    if (record.incarnation !== own.incarnation) {
      // Another process uses this identity, or the clock went back before this start.
      this.#events.push({ type: 'identity_conflict', incarnation: record.incarnation })
      return false
    }
    const refutation = Math.min(record.refutation + 1, REFUTATION_MAX)
    this.#put({ ...own, refutation }, nowMs)
    this.#events.push({ type: 'rumour_refuted', refutation })
    return true
  }

  #setState(member: Member, state: MemberState, nowMs: number): void {
    this.#put({ ...member.record, state }, nowMs)
  }

  /** `evidence`: for a member that is new here. */
  #put(record: MemberRecord, nowMs: number, evidence = NO_EVIDENCE): Member {
    const known = this.#members.get(record.id)
    const hasRestarted = known !== undefined && record.incarnation > known.record.incarnation
    const hasRefuted = known !== undefined && record.refutation > known.record.refutation
    const member: Member = known ?? {
      record,
      evidence,
      unlinkedSinceMs: nowMs,
      wasLinked: this.#links.has(record.id),
      hasJoined: false,
      isHearsay: record.id !== this.#self.id,
      isNewIdentity: record.id !== this.#self.id,
      goneSinceMs: 0,
      returnedMs: Number.NEGATIVE_INFINITY,
    }
    const changed = known === undefined || known.record.state !== record.state || hasRestarted
    const before = known?.record.state
    member.record = record
    member.isNewIdentity &&= !hasRestarted
    member.hasJoined = isRingState(record.state) || (member.hasJoined && !hasRestarted)
    if (record.id === this.#self.id) this.#self = record
    if (hasRestarted || (hasRefuted && record.state !== 'dead')) member.evidence = NO_EVIDENCE
    if (this.isLarge && before === 'dead' && hasRefuted) member.returnedMs = nowMs
    // The contact that ends a suspicion is recorded already. If it was relayed, it is older than now.
    const isHeardAgain = before === 'suspect' && !hasRefuted && !hasRestarted
    if (isGone(record.state)) member.goneSinceMs = nowMs
    else if (changed && record.state !== 'suspect' && !isHeardAgain)
      this.failureDetector.recordContact(record.id, nowMs)
    if (known === undefined) this.#members.set(record.id, member)
    if (changed) this.#updatePeerLists(record.id)
    if (!this.isLarge) this.rumours.add(record.id)
    this.#updateReachability(member, nowMs)
    this.#scheduleCheckBy(this.failureDetector.nextTransitionMs(record.id, 'alive'))
    if (!changed) return member
    const { id, name, state } = record
    member.isHearsay &&= isGone(state)
    const { isHearsay } = member
    this.#events.push({ type: 'member', id, name, state, ...(isHearsay && { isHearsay }) })
    if (hasRestarted) this.ring.setMember(id, false, nowMs)
    const hasJoined = before === 'joining' && state === 'active' && !hasRestarted
    const isLeaving = state === 'left' && this.#links.has(id)
    // A joiner compares its counts with each member anyway.
    const isFound = this.#self.state === 'joining' && isRingState(state)
    this.ring.setMember(id, isRingState(state), nowMs, hasJoined || isLeaving || isFound)
    if (hasJoined && member.isNewIdentity)
      this.votes.onJoined((other) => this.record(other)?.state === 'dead')
    return member
  }

  #updateSize(): void {
    const isLarge = this.#counted.size > this.#smallMembersMax
    if (isLarge === this.isLarge) return
    this.failureDetector.isRelayed = isLarge
    this.nextCheckMs = Number.NEGATIVE_INFINITY
    if (isLarge) this.rumours.clear()
  }

  #updatePeerLists(id: NodeId): void {
    const state = this.#links.has(id) ? this.record(id)?.state : undefined
    this.#linkedPeers = withId(this.#linkedPeers, id, state !== undefined)
    this.#joiningPeers = withId(this.#joiningPeers, id, state === 'joining')
  }

  #scheduleCheckBy(atMs: number): void {
    if (atMs < this.nextCheckMs) this.nextCheckMs = atMs
  }

  #updateAllReachability(nowMs: number): void {
    this.#nextReachabilityMs = Number.POSITIVE_INFINITY
    for (const member of this.#members.values()) this.#updateReachability(member, nowMs)
  }

  /** Must run whenever a value changes that determines whether a member is reachable. */
  #updateReachability(member: Member, nowMs: number): void {
    const { record, evidence, wasLinked, unlinkedSinceMs } = member
    const { id, state } = record
    const isSelf = id === this.#self.id
    // A joiner without processor time falls silent. It would announce on its link that it has joined.
    const isSilent = this.isLarge && state === 'dead' && !member.hasJoined && this.#links.has(id)
    // A member whose vote a peer has reported is no joiner, although this node has not seen it join.
    const hasReportedVote = member.isHearsay && this.votes.of(id) !== undefined
    const isJoining = state === 'joining' || (isSilent && !hasReportedVote)
    const isMember = isSelf || (evidence.length === 0 && !isJoining && state !== 'left')
    if (isMember) this.#possiblyAlive.add(id)
    else this.#possiblyAlive.delete(id)
    const isLeaving = this.isLarge && state === 'left' && this.#links.has(id)
    if (isMember || isJoining || isLeaving) this.#counted.add(id)
    else this.#counted.delete(id)
    this.#updateSize()
    const isWithinGrace = !wasLinked && nowMs - unlinkedSinceMs < FIRST_LINK_GRACE_MS
    if (!isMember || isSelf) this.#unreachable.delete(id)
    else if (this.#links.has(id)) {
      const backMs = member.returnedMs + RETURN_MS
      if (state !== 'active')
        this.#unreachable.set(id, this.failureDetector.lastContactMs(id) ?? nowMs)
      else if (nowMs < backMs) this.#nextReachabilityMs = Math.min(this.#nextReachabilityMs, backMs)
      else this.#unreachable.delete(id)
    } else if (isWithinGrace) {
      this.#unreachable.delete(id)
      const graceEndMs = unlinkedSinceMs + FIRST_LINK_GRACE_MS
      this.#nextReachabilityMs = Math.min(this.#nextReachabilityMs, graceEndMs)
    } else {
      // A silent link closes long after the split has begun.
      const sinceMs = this.#unreachable.get(id) ?? unlinkedSinceMs
      this.#unreachable.set(id, Math.min(sinceMs, unlinkedSinceMs))
    }
    this.votes.set(id, this.#standing(record))
  }

  #standing({ id, state }: MemberRecord): Standing {
    if (this.#possiblyAlive.has(id)) return this.#unreachable.has(id) ? 'absent' : 'present'
    return state === 'left' ? 'left' : 'none'
  }

  /** Makes room for one more member: forgets the one that has been gone longest. */
  #makeRoom(): boolean {
    if (this.#members.size < MEMBERS_MAX) return true
    const [oldest] = [...this.#members]
      .filter(([, { record }]) => isGone(record.state))
      .sort(([, a], [, b]) => a.goneSinceMs - b.goneSinceMs)
    if (oldest === undefined) return false
    this.#forget(oldest[0])
    this.#events.push({ type: 'member_forgotten', id: oldest[0] })
    return true
  }

  #forget(id: NodeId): void {
    this.#counted.delete(id)
    this.#updateSize()
    this.#members.delete(id)
    this.#updatePeerLists(id)
    this.rumours.delete(id)
    this.failureDetector.forget(id)
    this.#possiblyAlive.delete(id)
    this.#unreachable.delete(id)
    this.votes.set(id, 'none')
  }
}

const NO_MEMBERS: readonly NodeId[] = []
const NO_EVIDENCE: readonly Evidence[] = []
const NO_EVENTS: readonly ClusterEvent[] = []
