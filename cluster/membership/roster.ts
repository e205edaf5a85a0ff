import type { NodeId } from '../../crdt/node-id.ts'
import { Ring } from '../ring/ring.ts'
import type { ClusterMode } from './cluster-mode.ts'
import { STANDINGS, type Standing } from './standing.ts'
import { Votes } from './votes.ts'

/**
 * The standing of each member, and all that follows from the table `STANDINGS`: the ring, the votes,
 * the number of nodes, and the sets that checks read. They change together, and only here.
 */
export class Roster {
  readonly ring = new Ring()
  readonly votes = new Votes()
  readonly #mode: ClusterMode
  readonly #standings = new Map<NodeId, Standing>()
  readonly #nodes = new Set<NodeId>()
  readonly #possiblyAlive = new Set<NodeId>()
  readonly #absentSinceMs = new Map<NodeId, number>()

  constructor(mode: ClusterMode) {
    this.#mode = mode
  }

  /** The members whose vote is `present` or `absent`. */
  get possiblyAlive(): ReadonlySet<NodeId> {
    return this.#possiblyAlive
  }

  /** The members whose vote is `absent`, and since when. */
  get absentSinceMs(): ReadonlyMap<NodeId, number> {
    return this.#absentSinceMs
  }

  standing(id: NodeId): Standing | undefined {
    return this.#standings.get(id)
  }

  /** Without a standing, the member is forgotten. `isOrderly`: see `Ring.setMember`. */
  set(id: NodeId, standing: Standing | undefined, nowMs: number, isOrderly = false): void {
    if (standing === undefined) this.#standings.delete(id)
    else this.#standings.set(id, standing)
    const { isInRing, vote, mayBeAlive, isNode } = this.#consequences(id)
    this.ring.setMember(id, isInRing, nowMs, isOrderly)
    this.votes.set(id, vote)
    if (vote !== 'absent') this.#absentSinceMs.delete(id)
    else if (!this.#absentSinceMs.has(id)) this.#absentSinceMs.set(id, nowMs)
    include(this.#possiblyAlive, id, mayBeAlive)
    include(this.#nodes, id, isNode)
    this.#mode.setNodes(this.#nodes.size)
  }

  /** An absence begins before this node notices it. Does nothing unless the member is absent. */
  dateAbsence(id: NodeId, sinceMs: number): void {
    if (this.#absentSinceMs.has(id)) this.#absentSinceMs.set(id, sinceMs)
  }

  /** Throws unless the ring, the votes and the sets have exactly the members that the standings demand. */
  checkInvariants(): void {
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

  /** A forgotten member counts as little as one that has ended. */
  #consequences(id: NodeId) {
    const { isInRing, vote, isNode } = STANDINGS[this.#standings.get(id) ?? 'ended']
    return {
      isInRing,
      vote,
      mayBeAlive: vote === 'present' || vote === 'absent',
      isNode: isNode === 'if large' ? this.#mode.isLarge : isNode,
    }
  }
}

function include(set: Set<NodeId>, id: NodeId, isIncluded: boolean): void {
  if (isIncluded) set.add(id)
  else set.delete(id)
}
