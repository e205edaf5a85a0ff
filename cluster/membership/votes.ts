import type { NodeId } from '../../crdt/node-id.ts'

/**
 * - `present`: it shares the weight of this side equally with the other present members.
 * - `absent`: it has taken its part of that weight with it.
 * - `left`: it has passed its part on to the present members.
 * - `none`: it has no vote. If it had one, that is vacant.
 */
export type Attendance = 'present' | 'absent' | 'left' | 'none'

/** The vote of a member that cannot be reached. */
export interface Vote {
  /** Its part of all votes, from 0 to 1. */
  readonly part: number
  /** Whether the majority has adopted itself without this member. It keeps its share of the limits. */
  readonly isOutvoted: boolean
}

/** Parts of all votes. */
export interface Tally {
  readonly reached: number
  readonly others: number
  /** Those of `others` that are not outvoted. */
  readonly against: number
}

/** Parts are rounded on the wire. A smaller difference counts as none. */
export const VOTE_PRECISION = 1e-4

/**
 * Keeps the weight of this side of a split while nodes join and leave it.
 *
 * All members have equal votes. One that becomes unreachable takes its part with it, and the present
 * members divide the rest, however many they become. For example, if 4 of 12 are cut off, the other
 * side keeps 2/3 when it shrinks to 3 nodes, and the 4 keep 1/3 when they grow to 20.
 *
 * The vote of a member that crashes is vacant until a node joins, because the member may restart on
 * either side. For the same reason, the last node of a side inherits no vote. A vacant vote counts for
 * no side: if 1 of 3 nodes crashes while 2 others are cut off, each side has 2 of the 4 remaining votes.
 */
export class Votes {
  readonly #present = new Set<NodeId>()
  readonly #absent = new Map<NodeId, Vote>()
  readonly #vacant: number[] = []
  #parts = { present: 1, absent: 0, outvoted: 0 }
  #outvotedCount = 0

  get presentMembers(): Iterable<NodeId> {
    return this.#present
  }

  get absentMembers(): Iterable<NodeId> {
    return this.#absent.keys()
  }

  get outvotedCount(): number {
    return this.#outvotedCount
  }

  set(id: NodeId, attendance: Attendance): void {
    const vote = this.#absent.get(id)
    if (vote !== undefined) {
      if (attendance === 'absent') return
      this.#absent.delete(id)
      if (attendance === 'present') this.#present.add(id)
      else this.#vacant.push(vote.part)
    } else if (this.#present.has(id)) {
      if (attendance === 'present') return
      this.#remove(id, attendance)
    } else if (attendance === 'present' || attendance === 'absent') {
      // A member without a vote first gets an equal part of this side. If it is absent, it takes that along.
      this.#present.add(id)
      this.#vacant.pop()
      this.#sum()
      this.set(id, attendance)
    }
    this.#sum()
  }

  /** Undefined unless the member is absent. */
  of(id: NodeId): Vote | undefined {
    const vote = this.#absent.get(id)
    return vote && { ...vote, part: vote.part / (this.#parts.present + this.#parts.absent) }
  }

  /** Takes over the vote of an absent member from a peer that has seen it disappear. */
  adopt(id: NodeId, { part, isOutvoted }: Vote): void {
    const known = this.#absent.get(id)
    if (known === undefined) return
    // The peer reports a part of the votes that count. The stored parts also include the vacant ones.
    this.#absent.set(id, {
      part: Math.max(VOTE_PRECISION, part * (1 - sum(this.#vacant))),
      isOutvoted: isOutvoted || known.isOutvoted,
    })
    this.#sum()
  }

  /**
   * A majority that gets a new member adopts itself as the membership (dynamic voting, Jajodia and
   * Mutchler 1990). So pods that are lost and replaced one after the other never add up to a majority.
   */
  outvote(isReplaced: (id: NodeId) => boolean): void {
    if (!this.hasMajority) return
    for (const [id, { part }] of this.#absent)
      if (isReplaced(id)) this.#absent.set(id, { part, isOutvoted: true })
    this.#sum()
  }

  /** Whether this side has more votes than the absent members that are not outvoted. */
  get hasMajority(): boolean {
    return isMajority(this.tally(this.#present.size))
  }

  /** Whether this side is a majority even if the outvoted members count. */
  get isAboveHalf(): boolean {
    const tally = this.tally(this.#present.size)
    return isMajority({ ...tally, against: tally.others })
  }

  /** The votes if this many of the present members are reached. */
  tally(members: number): Tally {
    const { present, absent, outvoted } = this.#parts
    const reached = (present * members) / this.#present.size
    const others = present - reached + absent
    return { reached, others, against: others - outvoted }
  }

  #remove(id: NodeId, attendance: Attendance): void {
    const part = this.#parts.present / this.#present.size
    this.#present.delete(id)
    if (attendance === 'absent') this.#absent.set(id, { part, isOutvoted: false })
    else if (attendance === 'none' || this.#present.size === 1) this.#vacant.push(part)
  }

  #sum(): void {
    if (this.#absent.size === 0) this.#vacant.length = 0
    const votes = [...this.#absent.values()]
    const absent = sum(votes.map(({ part }) => part))
    const outvoted = sum(votes.map(({ part, isOutvoted }) => (isOutvoted ? part : 0)))
    const present = Math.max(VOTE_PRECISION, 1 - absent - sum(this.#vacant))
    this.#parts = { present, absent, outvoted }
    this.#outvotedCount = votes.filter(({ isOutvoted }) => isOutvoted).length
  }
}

export function isMajority({ reached, against }: Tally): boolean {
  return reached > against * (1 + VOTE_PRECISION)
}

function sum(parts: readonly number[]): number {
  return parts.reduce((all, part) => all + part, 0)
}
