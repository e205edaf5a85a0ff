import { type Actor, type NodeId, startOfIncarnation, withId } from '../../crdt/node-id.ts'
import type { ClusterEvent } from '../event.ts'
import { type ContactList, isGone, type MemberRecord, type MemberState } from '../message.ts'
import { EMPTY_RING_VIEW, type Placement } from '../ring/placement.ts'
import type { Ring } from '../ring/ring.ts'
import { FORGET_AFTER_MS, largeRestTickMs, returnMs } from '../timing.ts'
import { MEMBERS_MAX, REFUTATION_MAX } from '../wire/resource-limits.ts'
import type { Absence } from './absence.ts'
import { START_AHEAD_MS_MAX } from './clock-offsets.ts'
import { ClusterMode } from './cluster-mode.ts'
import { EVIDENCE, type Evidence } from './evidence/evidence.ts'
import { EvidenceRules } from './evidence/evidence-rules.ts'
import { FailureDetector } from './failure-detector.ts'
import {
  applyRecord,
  dropEvidence,
  isSignOfLife,
  type Member,
  newMember,
  type Transition,
} from './member.ts'
import { isAccusation, isNewerRecord, isRingState } from './member-record.ts'
import { Roster } from './roster.ts'
import { RumourQueue } from './rumour-queue.ts'
import type { Standing } from './standing.ts'
import type { Votes } from './votes.ts'

/**
 * A refused connection does not confirm a death if the member was heard this long after its link
 * was lost, because then another member still hears it.
 */
export const CONNECTION_REFUSED_DOUBT_MS = 250

export interface MembershipOptions {
  /** How long this node remembers a member that has left or died. */
  readonly forgetAfterMs?: number | undefined
  readonly mode?: ClusterMode
  readonly evidenceRules?: EvidenceRules
}

/**
 * The members of the cluster, as far as this node knows: a table of records that only become newer,
 * spread as rumours in gossip frames (SWIM, Das et al. 2002, with incarnations and refutations as
 * in memberlist).
 *
 * Records are ordered by (incarnation, refutation, state). Merging keeps the newer record, so the
 * tables of nodes that communicate converge. A node that receives a rumour of its own suspicion or
 * death refutes it with a higher refutation number.
 *
 * In a large cluster, every node reads from the same contacts who is silent. So suspicions and deaths
 * are no rumours there, and a fault causes no broadcast.
 *
 * Each input takes the same path. It changes facts about a `Member`. From these, `standingOf` computes
 * the member's standing. From that, the `Roster` derives the ring, the votes and the `ClusterMode`.
 */
export class Membership {
  readonly mode: ClusterMode
  readonly gossipIntervalMs: number
  readonly ring: Ring
  readonly votes: Votes
  readonly failureDetector: FailureDetector
  readonly evidenceRules: EvidenceRules
  readonly rumours = new RumourQueue()
  /** The liveness of no member changes before this time. */
  nextCheckMs = Number.POSITIVE_INFINITY
  onStandingChanged: (nowMs: number) => void = () => undefined
  #self: MemberRecord
  readonly #forgetAfterMs: number
  readonly #members = new Map<NodeId, Member>()
  readonly #roster: Roster
  /** Peers with an open link. A link may open before the peer's member record is known. */
  readonly #links = new Set<NodeId>()
  /** When a node with a new identity has last joined. */
  #lastJoinMs = Number.NEGATIVE_INFINITY
  #linkedPeers = NO_MEMBERS
  #joiningPeers = NO_MEMBERS
  #leavingPeers = NO_MEMBERS
  readonly #events: ClusterEvent[] = []
  #reportedView = EMPTY_RING_VIEW
  /** When this node became active without having found any member. */
  #startedAloneMs = Number.NEGATIVE_INFINITY
  #lastTickMs = Number.NEGATIVE_INFINITY

  constructor(
    self: MemberRecord,
    gossipIntervalMs: number,
    nowMs: number,
    options: MembershipOptions = {},
  ) {
    this.#self = self
    this.gossipIntervalMs = gossipIntervalMs
    this.#forgetAfterMs = options.forgetAfterMs ?? FORGET_AFTER_MS
    this.evidenceRules = options.evidenceRules ?? new EvidenceRules()
    this.mode = options.mode ?? new ClusterMode()
    this.#roster = new Roster({
      self: self.id,
      members: this.#members,
      links: this.#links,
      mode: this.mode,
      lastContactMs: (id) => this.failureDetector.lastContactMs(id),
      onSizeChanged: () => this.#onSizeChanged(),
      onStandingChanged: (atMs) => this.onStandingChanged(atMs),
    })
    this.ring = this.#roster.ring
    this.votes = this.#roster.votes
    this.failureDetector = new FailureDetector(gossipIntervalMs, this.mode)
    this.#add(newMember(self, false, nowMs), nowMs)
  }

  get self(): MemberRecord {
    return this.#self
  }

  get placement(): Placement {
    return this.ring.placement
  }

  get ringChangedMs(): number {
    return this.ring.changedMs
  }

  /** No standing ends by itself before this time. */
  get standingsEndMs(): number {
    return this.#roster.nextEndMs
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

  standing(id: NodeId): Standing | undefined {
    return this.#roster.standing(id)
  }

  /** The state for operators. A dead member that its platform has removed has left. */
  shownState(id: NodeId): MemberState | undefined {
    const member = this.#members.get(id)
    const isRemoved = member?.evidence.some((kind) => EVIDENCE[kind].isRemoval)
    return isRemoved ? 'left' : member?.record.state
  }

  /** Whether the process of this actor is a member that has neither left nor died. */
  isRunning({ node, incarnation }: Actor): boolean {
    const record = this.record(node)
    if (record === undefined || isGone(record.state)) return false
    return startOfIncarnation(record.incarnation) === startOfIncarnation(incarnation)
  }

  /** Whether the member's present incarnation has been in the ring of this node. */
  hasJoined(id: NodeId): boolean {
    return this.#members.get(id)?.wasInRing === true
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

  /** The linked peers that have left. They may still hand their counts over. */
  leavingPeers(): readonly NodeId[] {
    return this.#leavingPeers
  }

  setOwnState(state: MemberState, nowMs: number): void {
    if (state === 'active' && this.placement.members.length === 0) this.#startedAloneMs = nowMs
    this.#setOwnRecord({ ...this.#self, state }, nowMs)
  }

  /** Merges a rumour, unless this node knows better from its own link. Returns whether it was new. */
  merge(rumour: MemberRecord, nowMs: number): boolean {
    const { id, state } = rumour
    if (id === this.#self.id) return this.#refute(rumour, nowMs)
    if (!this.#links.has(id)) return this.mergeRecord(rumour, nowMs)
    // A linked peer leaves with its ownership transfer. Until then, no other node may decide its keys.
    if (state === 'left') return false
    const isDoubtful = isAccusation(rumour, this.record(id)) && !this.hasMissedHeartbeat(id, nowMs)
    if (!isDoubtful) return this.mergeRecord(rumour, nowMs)
    // After a split, the other side reports every member of this side as dead. A large cluster ignores
    // that. A small one spreads it as a suspicion, which moves no keys, so that the member refutes it.
    return !this.mode.isLarge && this.mergeRecord({ ...rumour, state: 'suspect' }, nowMs)
  }

  /** Keeps the newer of two records of a peer, without any doubt. Returns whether this one was new. */
  mergeRecord(record: MemberRecord, nowMs: number): boolean {
    const known = this.#members.get(record.id)
    const isNew = known === undefined ? !isGone(record.state) : isNewerRecord(record, known.record)
    if (!isNew || !this.#mayAdd(record, nowMs)) return false
    if (known === undefined) this.#add(newMember(record, this.#links.has(record.id), nowMs), nowMs)
    else this.#setRecord(known, record, nowMs)
    return true
  }

  #mayAdd({ id, incarnation }: MemberRecord, nowMs: number): boolean {
    if (startOfIncarnation(incarnation) > nowMs + START_AHEAD_MS_MAX) return false
    return this.#members.has(id) || this.#makeRoom(nowMs)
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
      if (member.record.state === 'left') return
      if (this.failureDetector.checkLiveness(id, nowMs) !== 'alive') return
      if (member.record.state === 'dead') returned.push(id)
      this.#onContact(member, nowMs)
    })
    return returned
  }

  #onContact(member: Member, nowMs: number): void {
    const { id } = member.record
    if (member.record.state === 'active') return
    dropEvidence(member, (kind) => EVIDENCE[kind].survivesContact)
    // Contact ends only this node's own suspicion. Other nodes need a refutation.
    if (member.record.state === 'suspect' && this.#links.has(id))
      this.#setState(member, 'active', nowMs)
    else this.#roster.update(member, nowMs)
  }

  onLinkUp(id: NodeId, nowMs: number): void {
    this.#links.add(id)
    this.#updatePeerLists(id)
    const member = this.#members.get(id)
    if (member === undefined) return
    member.wasLinked = true
    dropEvidence(member)
    this.failureDetector.recordContact(id, nowMs)
    this.#roster.update(member, nowMs)
  }

  onLinkDown(id: NodeId, nowMs: number): void {
    this.#links.delete(id)
    this.#updatePeerLists(id)
    const member = this.#members.get(id)
    if (member === undefined) return
    member.unlinkedSinceMs = nowMs
    this.#roster.update(member, nowMs)
  }

  /** The member's host refuses connections to its port, which confirms that the member is dead. */
  onConnectionRefused(id: NodeId, nowMs: number): void {
    const member = this.#members.get(id)
    if (member === undefined || this.#links.has(id) || member.record.state === 'left') return
    if (this.evidenceRules.ignores('refused')) return
    const lastContactMs = this.failureDetector.lastContactMs(id) ?? 0
    if (lastContactMs > member.unlinkedSinceMs + CONNECTION_REFUSED_DOUBT_MS) return
    if (member.evidence.includes('refused')) return
    // The evidence comes first. A joiner would otherwise be `missing` in between, and take a vote with it.
    member.evidence = [...member.evidence, 'refused']
    if (member.record.state === 'dead') this.#roster.update(member, nowMs)
    else this.#setState(member, 'dead', nowMs)
    this.#events.push({ type: 'member_ended', id, name: member.record.name, evidence: 'refused' })
  }

  /**
   * Adds evidence that a dead member has ended, as accepted or as doubted. Returns whether that is new.
   * `isDoubted`: the peer that reports it has not accepted it.
   */
  addEvidence(id: NodeId, evidence: Evidence, nowMs: number, isDoubted = false): boolean {
    const member = this.#members.get(id)
    if (member?.record.state !== 'dead' || this.evidenceRules.ignores(evidence)) return false
    const hasEnded = member.evidence.length > 0
    const isAccepted = hasEnded || (!isDoubted && this.evidenceRules.accepts(evidence))
    const list = isAccepted ? 'evidence' : 'doubtedEvidence'
    if (member[list].includes(evidence)) return false
    member[list] = [...member[list], evidence]
    this.#roster.update(member, nowMs)
    const type = isAccepted ? 'member_ended' : 'evidence_doubted'
    this.#events.push({ type, id, name: member.record.name, evidence })
    return true
  }

  /** Undefined unless the member is suspect or dead. */
  absence(id: NodeId, nowMs: number): Absence | undefined {
    const member = this.#members.get(id)
    if (member === undefined || !isAccusation(member.record, member.record)) return undefined
    const { record, evidence, doubtedEvidence, goneSinceMs } = member
    const vote = evidence.length > 0 ? { part: 0, isOutvoted: false } : this.votes.of(id)
    const ageMs = (sinceMs: number) => Math.max(0, Math.round(nowMs - sinceMs))
    const forMs = ageMs(this.#roster.absenceStartMs(id) ?? goneSinceMs)
    const deadForMs = record.state === 'dead' ? ageMs(goneSinceMs) : 0
    return vote && { id, forMs, deadForMs, evidence, doubtedEvidence, vote }
  }

  /** Merges what a peer knows about a member that it misses. */
  mergeAbsence(record: MemberRecord, absence: Absence, nowMs: number): void {
    const { id, forMs, evidence, doubtedEvidence = [], vote } = absence
    if (id === this.#self.id) return
    const member = this.#members.get(id) ?? this.#addEarlierAbsence(record, absence, nowMs)
    // The refutations may differ, because a large cluster does not broadcast them.
    if (member?.record.incarnation !== record.incarnation) return
    // A new node may have learned of the death before any contact.
    const isUnheard = this.failureDetector.lastContactMs(id) === undefined
    if (isUnheard || this.hasMissedHeartbeat(id, nowMs)) {
      for (const kind of evidence) this.addEvidence(id, kind, nowMs)
      for (const kind of doubtedEvidence) this.addEvidence(id, kind, nowMs, true)
    }
    // A node that had a link has seen the member disappear itself. A member that has ended has no vote.
    if (member.wasLinked || evidence.length > 0) return
    // The peer knows when the member disappeared. That date ends the wait for a first link, so the
    // update makes its vote `absent`. Only then can this node adopt the size of that vote.
    member.unlinkedSinceMs = Math.min(member.unlinkedSinceMs, nowMs - forMs)
    this.#roster.update(member, nowMs)
    this.votes.adopt(id, vote)
  }

  /**
   * Adds a member that disappeared before this node took part, so that a pod which starts during a split
   * enforces the same share as its peers. An established node adds none: it may have just forgotten it.
   */
  #addEarlierAbsence(record: MemberRecord, absence: Absence, nowMs: number): Member | undefined {
    const { id, forMs, deadForMs } = absence
    const disappearedMs = nowMs - forMs
    // This node cannot have seen that if it is still joining, or has started alone afterwards.
    const isEarlier = this.#self.state === 'joining' || disappearedMs < this.#startedAloneMs
    if (!isEarlier || deadForMs >= this.#forgetAfterMs || this.#links.has(id)) return undefined
    if (!this.#mayAdd(record, nowMs)) return undefined
    const reported = record.state === 'dead' ? absence.evidence : []
    const evidence = reported.filter((kind) => this.evidenceRules.accepts(kind))
    // With the times of the peer, both nodes declare the member dead together, and forget it together.
    const member = { ...newMember(record, false, nowMs), evidence, goneSinceMs: nowMs - deadForMs }
    this.#add(member, nowMs)
    this.failureDetector.recordContact(id, disappearedMs)
    return member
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
    this.#forget(id, nowMs)
  }

  /** This node itself was stalled: the other members are not silent because of that. */
  compensateStall(stallMs: number, nowMs: number): void {
    this.failureDetector.compensateStall(stallMs, nowMs)
    this.#roster.followContacts()
  }

  /**
   * Checks the liveness of all members and forgets those that have been gone for long. Returns the
   * forgotten members. Contact only delays a change of liveness, so nothing is checked before the
   * earliest possible change, unless the clock went back.
   */
  tick(nowMs: number): readonly NodeId[] {
    const clockWentBack = nowMs < this.#lastTickMs
    this.#lastTickMs = nowMs
    // Contacts have usually come meanwhile. So a check that would be due before the next round needs no tick of its own.
    const aheadMs = this.mode.isLarge ? largeRestTickMs(this.gossipIntervalMs) : 0
    if (nowMs + aheadMs < this.nextCheckMs && !clockWentBack) return NO_MEMBERS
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
      // A joiner is never suspect, because that state would put it into the ring.
      if (liveness === 'dead') this.#setState(member, 'dead', nowMs)
      else if (liveness === 'suspect' && state === 'active')
        this.#setState(member, 'suspect', nowMs)
      else this.#scheduleCheckBy(this.failureDetector.nextTransitionMs(id, liveness))
    }
    for (const id of forgotten) this.#forget(id, nowMs)
    return forgotten
  }

  /** Call it at every tick, after the standings have changed. */
  updateMode(nowMs: number): void {
    this.mode.tick(this.placement.members.length, this.#self.state, nowMs)
    this.#roster.followMode(nowMs)
  }

  /**
   * Members of the last agreed membership that may be alive, including this node: they have joined,
   * have not left, are not confirmed dead and are not forgotten.
   */
  possiblyAlive(): ReadonlySet<NodeId> {
    return this.#roster.possiblyAlive
  }

  /**
   * Members that may be alive on the other side of a partition: not confirmed dead, but unreachable
   * or not heard. Each has the time since when it may have been deciding alone.
   */
  unreachable(nowMs: number): ReadonlyMap<NodeId, number> {
    return this.#roster.absentSinceMs(nowMs)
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

  /** See `Roster.checkInvariants`. Each simulated node calls it. */
  checkInvariants(nowMs: number): void {
    this.#roster.checkInvariants(nowMs)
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
    this.#setOwnRecord({ ...own, refutation }, nowMs)
    this.#events.push({ type: 'rumour_refuted', refutation })
    return true
  }

  #setOwnRecord(record: MemberRecord, nowMs: number): void {
    this.#self = record
    this.#setRecord(this.#members.get(record.id) as Member, record, nowMs)
  }

  #setState(member: Member, state: MemberState, nowMs: number): void {
    this.#setRecord(member, { ...member.record, state }, nowMs)
  }

  #setRecord(member: Member, record: MemberRecord, nowMs: number): void {
    this.#onTransition(member, applyRecord(member, record, nowMs), nowMs)
  }

  #add(member: Member, nowMs: number): void {
    this.#members.set(member.record.id, member)
    this.#onTransition(member, 'found', nowMs)
  }

  #onTransition(member: Member, transition: Transition, nowMs: number): void {
    const { id, name, state } = member.record
    if (isSignOfLife(transition, state)) this.failureDetector.recordContact(id, nowMs)
    if (transition === 'returned' && this.mode.isLarge)
      member.returningUntilMs = nowMs + returnMs(this.gossipIntervalMs)
    // The former process has taken its counts with it, even if the new one gets the same keys.
    if (transition === 'restarted') this.ring.setMember(id, false, nowMs)
    this.#roster.update(member, nowMs, this.#movesOwnCounts(member.record, transition))
    this.#scheduleCheckBy(this.failureDetector.nextTransitionMs(id, 'alive'))
    if (!this.mode.isLarge) this.rumours.add(id)
    if (transition === 'repeated') return
    this.#updatePeerLists(id)
    const { isHearsay, hasRestarted } = member
    this.#events.push({ type: 'member', id, name, state, ...(isHearsay && { isHearsay }) })
    // Only a new identity outvotes the dead. A node cannot tell whether its own one is new.
    if (transition === 'joined' && !hasRestarted && id !== this.#self.id) {
      this.#lastJoinMs = nowMs
      // While this node joins, it may know only a part of the absent members, and mistake its side for a majority.
      if (this.#self.state !== 'joining')
        this.votes.outvote((other) => this.record(other)?.state === 'dead')
    } else if (state === 'dead' && this.#wasSilentAtLastJoin(member))
      this.votes.outvote((other) => other === id)
  }

  /**
   * A pod can be replaced before it is declared dead. A node that never had a link to it does not know
   * the votes yet, so it leaves the decision to its peers.
   */
  #wasSilentAtLastJoin({ record, wasLinked }: Member): boolean {
    const contactMs = this.failureDetector.lastContactMs(record.id)
    return wasLinked && contactMs !== undefined && contactMs < this.#lastJoinMs
  }

  /** Whether the counts follow this change of the ring by themselves, without anti-entropy. */
  #movesOwnCounts({ id, state }: MemberRecord, transition: Transition): boolean {
    // A joiner has fetched its counts, and a linked peer hands them over when it leaves.
    if (transition === 'joined') return true
    if (state === 'left') return this.#links.has(id)
    // While this node joins, it fetches counts from each member that it finds.
    return this.#self.state === 'joining' && isRingState(state)
  }

  #updatePeerLists(id: NodeId): void {
    const state = this.#links.has(id) ? this.record(id)?.state : undefined
    this.#linkedPeers = withId(this.#linkedPeers, id, state !== undefined)
    this.#joiningPeers = withId(this.#joiningPeers, id, state === 'joining')
    this.#leavingPeers = withId(this.#leavingPeers, id, state === 'left')
  }

  #scheduleCheckBy(atMs: number): void {
    if (atMs < this.nextCheckMs) this.nextCheckMs = atMs
  }

  /** A large cluster has other timeouts, and no rumours. */
  #onSizeChanged(): void {
    this.nextCheckMs = Number.NEGATIVE_INFINITY
    if (this.mode.isLarge) this.rumours.clear()
  }

  /** Makes room for one more member: forgets the one that has been gone longest. */
  #makeRoom(nowMs: number): boolean {
    if (this.#members.size < MEMBERS_MAX) return true
    const [oldest] = [...this.#members]
      .filter(([, { record }]) => isGone(record.state))
      .sort(([, a], [, b]) => a.goneSinceMs - b.goneSinceMs)
    if (oldest === undefined) return false
    this.#forget(oldest[0], nowMs)
    this.#events.push({ type: 'member_forgotten', id: oldest[0] })
    return true
  }

  #forget(id: NodeId, nowMs: number): void {
    this.#members.delete(id)
    this.#roster.forget(id, nowMs)
    this.#updatePeerLists(id)
    this.rumours.delete(id)
    this.failureDetector.forget(id)
  }
}

const NO_MEMBERS: readonly NodeId[] = []
const NO_EVENTS: readonly ClusterEvent[] = []
