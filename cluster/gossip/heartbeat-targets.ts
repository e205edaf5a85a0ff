import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Random } from '../random.ts'
import { FANOUT } from '../timing.ts'

/**
 * The peers to which a node of a large cluster sends a heartbeat in each interval. With this number,
 * a contact reaches all members within the same time at any size: 3 up to 33 members, 4 up to 90, and
 * 7 for 1,000.
 */
export function heartbeatFanout(members: number): number {
  return Math.max(FANOUT, Math.round(Math.log(members)))
}

/** Selects who gets the heartbeats of a large cluster. A fault at most doubles their number. */
export class HeartbeatTargets {
  readonly #membership: Membership
  readonly #random: Random
  readonly #fanoutMin: number
  /** The peers that have not had their turn in this round. */
  #waiting: NodeId[] = []
  /** How many silent peers have been asked in turn. */
  #searched = 0

  /** `fanout`: the option. It only raises the number of heartbeats, because fewer would delay contacts. */
  constructor(membership: Membership, random: Random, fanout = FANOUT) {
    this.#fanoutMin = fanout
    this.#membership = membership
    this.#random = random
  }

  /** The next peers that are heard. Each one has a turn in each round, in random order (as in SWIM). */
  takeNext(nowMs: number): NodeId[] {
    const targets = this.#take([], nowMs)
    if (targets.length >= this.#fanout) return targets
    this.#waiting = this.#membership.linkedPeers().filter((peer) => !targets.includes(peer))
    return this.#take(targets, nowMs)
  }

  /**
   * The silent peers that are asked for a heartbeat. Those that were heard last come first: they
   * are most likely alive, and just missing from the lists.
   *
   * `heard` is the number of regular heartbeats. If too few peers are heard for them, the rest goes to the
   * other silent peers in turn. So the nodes on a small side of a split find each other.
   */
  silentPeers(nowMs: number, heard: number): NodeId[] {
    const membership = this.#membership
    const contactMs = (peer: NodeId) => membership.failureDetector.lastContactMs(peer) ?? 0
    const silent = membership
      .linkedPeers()
      .filter((peer) => membership.hasMissedHeartbeat(peer, nowMs))
      .filter(
        (peer) => membership.self.state !== 'left' || membership.record(peer)?.state !== 'left',
      )
      .sort((a, b) => contactMs(b) - contactMs(a))
    const asked = silent.splice(0, this.#fanout)
    for (let left = Math.min(this.#fanout - heard, silent.length); left > 0; left--) {
      asked.push(silent[this.#searched % silent.length] as NodeId)
      this.#searched += 1
    }
    return asked
  }

  get #fanout(): number {
    return Math.max(this.#fanoutMin, heartbeatFanout(this.#membership.linkCount + 1))
  }

  #take(targets: NodeId[], nowMs: number): NodeId[] {
    const membership = this.#membership
    const waiting = this.#waiting
    while (targets.length < this.#fanout && waiting.length > 0) {
      const [peer] = waiting.splice(this.#random.nextInt(waiting.length), 1) as [NodeId]
      const isHeard = membership.isLinked(peer) && !membership.hasMissedHeartbeat(peer, nowMs)
      if (isHeard && membership.record(peer)?.state !== 'left') targets.push(peer)
    }
    return targets
  }
}
