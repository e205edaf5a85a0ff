import { GOSSIP_INTERVAL_MS } from '../../../../cluster/timing.ts'
import { getOrCreate } from '../../../engine/maps.ts'
import type { Architecture } from '../architecture.ts'
import { KeyBuckets } from './bucket.ts'
import {
  type ArchitectureModel,
  type HostIndex,
  type ModelNetwork,
  runModel,
} from './model-network.ts'

/**
 * No server owns a key. Every server decides by its own view, and regularly sends all others its
 * admissions of each key as a G-Counter (Shapiro et al. 2011: one entry per actor, merged by
 * maximum). Examples are Limitador's distributed storage and colibri. No single failure matters and
 * no check waits. But admissions of the last interval Δ are unknown to other servers, so N servers
 * may exceed the limit by (N - 1)·(B + R·Δ).
 *
 * Simplification: every server sends its counts directly to every other one, which is the best case
 * of any dissemination.
 */
export const gossipOnly: Architecture = {
  name: 'gossip only',
  description: 'every server decides by counters that it gossips regularly (Limitador, colibri)',
  splitBehaviour: 'each side applies the whole limit',
  run: (input) => runModel(input, gossipModel),
}

function gossipModel(world: ModelNetwork): ArchitectureModel {
  const members = world.servers.map((node) => new GossipMember(world, node, 1))
  world.servers.forEach((node) => {
    world.scheduleEvery(GOSSIP_INTERVAL_MS, () => {
      if (world.downHost !== node) members[node]?.gossipTo(members)
    })
  })
  return {
    check(arrival, answer) {
      const allowed = members[arrival.node]?.take(arrival.key, arrival.cost) === true
      answer(world.decide(arrival, allowed))
    },
    onRestart(node) {
      const restarted = new GossipMember(world, node, 2)
      const [source] = members.filter(({ place }) => place !== node)
      if (source !== undefined) restarted.copyStateFrom(source)
      members[node] = restarted
    },
  }
}

/** One process of a server. */
class GossipMember {
  readonly place: HostIndex
  readonly #world: ModelNetwork
  /**
   * A restarted process is a new actor. Its counts start from 0 and must not be confused with
   * earlier ones.
   */
  readonly #actor: string
  readonly #buckets = new KeyBuckets()
  /** The G-Counter: tokens by actor and key, with its own ones. */
  readonly #counts = new Map<string, Map<string, number>>()

  constructor(world: ModelNetwork, place: HostIndex, startCount: number) {
    this.#world = world
    this.place = place
    this.#actor = `${place}#${startCount}`
    this.#counts.set(this.#actor, new Map())
  }

  take(key: string, cost: number): boolean {
    const allowed = this.#buckets.of(key).take(cost, this.#world.nowMs)
    const own = this.#counts.get(this.#actor)
    if (allowed) own?.set(key, (own.get(key) ?? 0) + cost)
    return allowed
  }

  /** Sends the server's own counts. They are absolute, so a lost message only causes a delay. */
  gossipTo(members: readonly GossipMember[]): void {
    const counts = new Map(this.#counts.get(this.#actor))
    for (const { place } of members) {
      if (place === this.place) continue
      // The process that runs there when the message arrives.
      this.#world.send(this.place, place, () => members[place]?.merge(this.#actor, counts))
    }
  }

  /** Copies the state of another server before the first answer. */
  copyStateFrom(source: GossipMember): void {
    this.#world.send(this.place, source.place, () => {
      const levels = source.#buckets.levelsAt(this.#world.nowMs)
      const counts = [...source.#counts].map(([actor, own]) => [actor, new Map(own)] as const)
      this.#world.send(source.place, this.place, () => {
        for (const [key, level] of levels) this.#buckets.of(key).setLevel(level, this.#world.nowMs)
        for (const [actor, own] of counts) this.#counts.set(actor, own)
      })
    })
  }

  merge(actor: string, counts: ReadonlyMap<string, number>): void {
    const known = getOrCreate(this.#counts, actor, () => new Map())
    for (const [key, count] of counts) {
      const increase = count - (known.get(key) ?? 0)
      if (increase <= 0) continue
      known.set(key, count)
      this.#buckets.of(key).charge(increase, this.#world.nowMs)
    }
  }
}
