import { Placement } from '../../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Place } from './caps.ts'

/** The time between two changes of the members, the rules or this node's place, as this node sees them. */
interface Epoch {
  /** Fingerprint of the members and the rules. */
  readonly terms: number
  endMs: number
  /** The most other nodes and the most seniors that there have been in this epoch or since. */
  worstPlace: Place
  /** Its ring, if it has ended because members have left the ring. */
  ringBeforeLeave: Placement | undefined
}

/** Several turns of heartbeats, in which each owner renews its permission. */
const REMEMBERED_MS = 90_000
const EPOCHS_MAX = 1_024

/**
 * The recent epochs of this node, numbered from 1. An owner's permission names an epoch. It stays valid in
 * later ones, except for the keys that the owner has got since.
 */
export class Epochs {
  readonly #epochs: Epoch[] = []
  #first = 1
  #ring = new Placement([])
  #rules: number | undefined
  /** The last epoch that has begun with a new member. */
  lastJoin = 0

  get present(): number {
    return this.#first + this.#epochs.length - 1
  }

  get terms(): number {
    return this.#epochs.at(-1)?.terms ?? 0
  }

  isPresent({ view }: Placement, rules: number): boolean {
    return view === this.#ring.view && rules === this.#rules
  }

  /** Returns the members that have left the ring. Other rules end all earlier permissions. */
  begin(ring: Placement, rules: number, place: Place, nowMs: number): readonly NodeId[] {
    const members = new Set(ring.members)
    const left = this.#ring.members.filter((id) => !members.has(id))
    const last = this.#epochs.at(-1)
    if (last !== undefined) {
      last.endMs = nowMs
      if (left.length > 0) last.ringBeforeLeave = this.#ring
    }
    this.#drop(rules === this.#rules ? this.#epochs.length - EPOCHS_MAX : this.#epochs.length)
    const terms = (ring.view + rules) >>> 0
    const endMs = Number.POSITIVE_INFINITY
    for (const epoch of this.#epochs) epoch.worstPlace = worseOf(epoch.worstPlace, place)
    this.#epochs.push({ terms, endMs, worstPlace: place, ringBeforeLeave: undefined })
    if (members.size > this.#ring.members.length - left.length) this.lastJoin = this.present
    this.#ring = ring
    this.#rules = rules
    return left
  }

  tick(nowMs: number): void {
    this.#drop(this.#epochs.findIndex(({ endMs }) => nowMs - endMs < REMEMBERED_MS))
  }

  #drop(count: number): void {
    if (count > 0) this.#first += this.#epochs.splice(0, count).length
  }

  /** Whether this node has had these terms in that epoch or since. */
  hadTermsSince(epoch: number, terms: number): boolean {
    const at = epoch - this.#first
    return at >= 0 && this.#epochs.findLastIndex((one) => one.terms === terms) >= at
  }

  /** Whether no owner of the key has left since that epoch. False if the epoch is forgotten. */
  keptOwnerSince(epoch: number, hashHi: number): boolean {
    return epoch >= this.#first && this.formerOwnerSince(epoch, hashHi) === undefined
  }

  /** The first owner of the key that has left since that epoch. */
  formerOwnerSince(epoch: number, hashHi: number): NodeId | undefined {
    for (let at = Math.max(0, epoch - this.#first); at < this.#epochs.length - 1; at++) {
      const owner = this.#epochs[at]?.ringBeforeLeave?.owner(hashHi)
      if (owner !== undefined && !this.#ring.has(owner)) return owner
    }
    return undefined
  }

  /** Undefined if the epoch is forgotten. */
  worstPlaceSince(epoch: number): Place | undefined {
    return this.#epochs[epoch - this.#first]?.worstPlace
  }
}

function worseOf(a: Place, b: Place): Place {
  return { others: Math.max(a.others, b.others), seniors: Math.max(a.seniors, b.seniors) }
}
