import type { NodeId } from '../../crdt/node-id.ts'
import { Ring } from '../ring/ring.ts'
import type { ClusterMode } from './cluster-mode.ts'
import type { Member } from './member.ts'
import { STANDINGS, type Standing, standingEndMs, standingOf } from './standing.ts'
import { Votes } from './votes.ts'

/** The facts that `Membership` collects. */
interface RosterDependencies {
  readonly self: NodeId
  readonly members: ReadonlyMap<NodeId, Readonly<Member>>
  readonly links: ReadonlySet<NodeId>
  readonly mode: ClusterMode
  lastContactMs(id: NodeId): number | undefined
  /** The cluster has become large or small. */
  onSizeChanged(): void
  onStandingChanged(nowMs: number): void
}

/**
 * The standing of each member, and all that follows from the table `STANDINGS`: the ring, the votes,
 * the number of nodes, and the sets that checks read. They change together.
 */
export class Roster {
  readonly ring = new Ring()
  readonly votes = new Votes()
  readonly #dependencies: RosterDependencies
  readonly #standings = new Map<NodeId, Standing>()
  readonly #nodes = new Set<NodeId>()
  readonly #possiblyAlive = new Set<NodeId>()
  readonly #absentSinceMs = new Map<NodeId, number>()
  /** No standing ends by itself before this time. */
  #nextEndMs = Number.POSITIVE_INFINITY
  #wasLarge = false

  constructor(dependencies: RosterDependencies) {
    this.#dependencies = dependencies
  }

  /** The members whose vote is `present` or `absent`. */
  get possiblyAlive(): ReadonlySet<NodeId> {
    return this.#possiblyAlive
  }

  /** The members whose vote is `absent`, and since when. */
  absentSinceMs(nowMs: number): ReadonlyMap<NodeId, number> {
    if (nowMs >= this.#nextEndMs) this.#updateAll(nowMs)
    return this.#absentSinceMs
  }

  get nextEndMs(): number {
    return this.#nextEndMs
  }

  /** As `absentSinceMs`, for one member and without ending any standing. */
  absenceStartMs(id: NodeId): number | undefined {
    return this.#absentSinceMs.get(id)
  }

  standing(id: NodeId): Standing | undefined {
    return this.#standings.get(id)
  }

  /** Call it after each change of the member's facts or link. `isOrderly`: see `Ring.setMember`. */
  update(member: Readonly<Member>, nowMs: number, isOrderly = false): void {
    const { id } = member.record
    const standing = this.#standingOf(member, nowMs)
    this.#standings.set(id, standing)
    this.#nextEndMs = Math.min(this.#nextEndMs, standingEndMs(member, standing))
    if (STANDINGS[standing].vote !== 'absent') this.#absentSinceMs.delete(id)
    else if (standing !== 'returning')
      this.#absentSinceMs.set(id, this.#lastReachedMs(member, nowMs))
    this.#applyConsequences(id, nowMs, isOrderly)
  }

  forget(id: NodeId, nowMs: number): void {
    this.#standings.delete(id)
    this.#absentSinceMs.delete(id)
    this.#applyConsequences(id, nowMs, false)
  }

  /** Some standings depend on whether the cluster is large. Call it when that may have changed. */
  followMode(nowMs: number): void {
    const { mode, onSizeChanged } = this.#dependencies
    if (mode.isLarge === this.#wasLarge) return
    this.#wasLarge = mode.isLarge
    onSizeChanged()
    this.#updateAll(nowMs)
  }

  /** A stall of this node has moved the last contacts. The absences of linked members begin with these. */
  followContacts(): void {
    const { links, lastContactMs } = this.#dependencies
    for (const [id, sinceMs] of this.#absentSinceMs)
      if (links.has(id)) this.#absentSinceMs.set(id, lastContactMs(id) ?? sinceMs)
  }

  /** Throws unless the standings follow from the facts, and the ring, the votes and the sets from the standings. */
  checkInvariants(nowMs: number): void {
    for (const [id, member] of this.#dependencies.members) {
      const [stored, right] = [this.standing(id), this.#standingOf(member, nowMs)]
      // The next call of `absentSinceMs` replaces a standing that has ended by itself.
      const isDue = stored !== undefined && nowMs >= standingEndMs(member, stored)
      if (stored !== right && !isDue) throw new Error(`${id} is ${stored}, but should be ${right}`)
    }
    const check = (name: string, actual: Iterable<NodeId>, belongs: (id: NodeId) => boolean) => {
      const expected = [...this.#standings.keys()].filter(belongs).sort().join()
      const found = [...actual].sort().join()
      if (found !== expected) throw new Error(`${name}: [${found}], but by standing [${expected}]`)
    }
    const of = (id: NodeId) => this.#consequences(id)
    check('ring', this.ring.placement.members, (id) => of(id).isInRing)
    check('present votes', this.votes.presentMembers, (id) => of(id).vote === 'present')
    check('absent votes', this.votes.absentMembers, (id) => of(id).vote === 'absent')
    check('absent members', this.#absentSinceMs.keys(), (id) => of(id).vote === 'absent')
    check('possibly alive', this.#possiblyAlive, (id) => of(id).mayBeAlive)
    check('nodes', this.#nodes, (id) => of(id).isNode)
  }

  #updateAll(nowMs: number): void {
    this.#nextEndMs = Number.POSITIVE_INFINITY
    for (const member of this.#dependencies.members.values()) this.update(member, nowMs)
  }

  #standingOf(member: Readonly<Member>, nowMs: number): Standing {
    const { self, links, mode } = this.#dependencies
    const { id } = member.record
    return standingOf(member, {
      isSelf: id === self,
      isLinked: links.has(id),
      isLarge: mode.isLarge,
      wasAbsent: this.#absentSinceMs.has(id),
      nowMs,
    })
  }

  #lastReachedMs({ record: { id }, unlinkedSinceMs }: Readonly<Member>, nowMs: number): number {
    const { links, lastContactMs } = this.#dependencies
    if (links.has(id)) return lastContactMs(id) ?? nowMs
    // A silent link closes long after the split has begun, so an earlier date stays.
    return Math.min(unlinkedSinceMs, this.#absentSinceMs.get(id) ?? nowMs)
  }

  #applyConsequences(id: NodeId, nowMs: number, isOrderly: boolean): void {
    const { isInRing, vote, mayBeAlive, isNode } = this.#consequences(id)
    this.ring.setMember(id, isInRing, nowMs, isOrderly)
    this.votes.set(id, vote)
    include(this.#possiblyAlive, id, mayBeAlive)
    include(this.#nodes, id, isNode)
    this.#dependencies.mode.setNodes(this.#nodes.size)
    this.followMode(nowMs)
    this.#dependencies.onStandingChanged(nowMs)
  }

  /** A forgotten member counts as little as one that has ended. */
  #consequences(id: NodeId) {
    const { isInRing, vote, isNode } = STANDINGS[this.#standings.get(id) ?? 'ended']
    return {
      isInRing,
      vote,
      mayBeAlive: vote === 'present' || vote === 'absent',
      isNode: isNode === 'if large' ? this.#dependencies.mode.isLarge : isNode,
    }
  }
}

function include(set: Set<NodeId>, id: NodeId, isIncluded: boolean): void {
  if (isIncluded) set.add(id)
  else set.delete(id)
}
