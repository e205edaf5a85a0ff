import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Violation } from '../../../sim/checkers/oracle.ts'
import { randomStream } from '../../../sim/engine/seeded-values.ts'
import { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import { chanceOneIn, pick, randomInt } from '../../../sim/swarm/random-choice.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'

const QUOTA = 1_000
const CHANGES = 16
const NEW_KEY_EVERY_MS = 50
const KEY_LIFE_MS = 4_000
/** Longer delays can make a joiner stop waiting for its counts, which is a fault. */
const CLOG_MS_MAX = 150

export interface PlayedTotals {
  readonly violations: readonly Violation[]
  readonly steps: readonly string[]
  readonly mostPods: number
  /** The keys that have got the whole overshoot. */
  readonly keysAtBound: number
}

/**
 * Attacks the division of a total while pods join and leave without a rest. A new key begins every 50 ms. Each pod
 * takes all that it admits at once, as soon as it does. At a random moment, the owner gives away the rest of the quota.
 */
export function playTotals(seed: number, podsMax: number): PlayedTotals {
  return new Run(seed, podsMax).play()
}

class Run {
  readonly #random: Random
  readonly #podsMax: number
  readonly #total: number
  readonly #fleet: Fleet
  readonly #admitted = new Map<string, number>()
  readonly #steps: string[] = []
  #liveKeys: string[] = []

  constructor(seed: number, podsMax: number) {
    const random = randomStream(seed, 'totals')
    this.#random = random
    this.#podsMax = Math.min(podsMax, pick([4, 6, 8, 14], random))
    this.#total = randomInt(1, pick([1, 4], random) * this.#podsMax, random)
    const algorithm = { type: 'fixed-window', opens: 'aligned' } as const
    const quota: Rule = {
      name: 'quota',
      limits: [{ rate: { count: QUOTA, periodMs: 86_400_000 }, burst: QUOTA, algorithm }],
      overshoot: { tokens: this.#total },
      hasNoHeaders: true,
    }
    this.#fleet = new Fleet({
      seed,
      pods: randomInt(2, this.#podsMax, random),
      rule: { name: 'exact', limits: [{ rate: { count: 10, periodMs: 1_000 }, burst: 10 }] },
      cost: 1,
      allowedPerS: 10,
      checksPerS: 1,
      otherRules: [quota],
      delay: { minMs: 0, maxMs: pick([1, 10, 30], random) },
      forwardTimeoutMs: 2_000,
      keysMax: 4_096,
      isInstant: true,
    })
    this.#fleet.world.addObserver({
      onAnswer: ({ request: { rule, key, cost = 1 }, answer }) => {
        if (rule === 'quota' && answer.type === 'answer' && answer.allowed)
          this.#admitted.set(key, (this.#admitted.get(key) ?? 0) + cost)
      },
    })
  }

  play(): PlayedTotals {
    const { world } = this.#fleet
    let mostPods = 0
    world.runFor(4_000)
    this.#attack()
    for (let change = 0; change < CHANGES; change++) {
      world.runFor(pick([200, 600, 1_500, 3_000], this.#random))
      this.#change()
      mostPods = Math.max(mostPods, world.liveNodes.length)
    }
    world.runFor(KEY_LIFE_MS)
    const most = QUOTA + this.#total
    const violations = [...this.#admitted]
      .filter(([, tokens]) => tokens > most)
      .map(([key, tokens]) => {
        const what = `${key} has got ${tokens} tokens, not at most ${most}`
        return { invariant: 1, oracle: 'overshoot', atMs: world.nowMs, what }
      })
    const keysAtBound = [...this.#admitted.values()].filter((tokens) => tokens === most).length
    return { violations, steps: this.#steps, mostPods, keysAtBound }
  }

  #change(): void {
    const [{ world }, random, members] = [this.#fleet, this.#random, this.#members]
    const joins = members.length < 3 || (members.length < this.#podsMax && chanceOneIn(2, random))
    const pod = pick(members, random)
    if (joins) this.#steps.push(`${world.addNode([pod])} joins at ${world.nowMs}`)
    else {
      this.#steps.push(`${pod} leaves at ${world.nowMs}`)
      world.leave(pod, 0)
    }
  }

  #attack(): void {
    const [{ world }, random, members] = [this.#fleet, this.#random, this.#members]
    const key = `key of ${world.nowMs}`
    this.#liveKeys = [...this.#liveKeys, key].slice(-KEY_LIFE_MS / NEW_KEY_EVERY_MS)
    for (const pod of members) for (const live of this.#liveKeys) this.#takeAtOnce(pod, live)
    world.scheduleAt(world.nowMs + random.nextInt(KEY_LIFE_MS / 2), () => this.#useUp(key))
    const [from, to] = [pick(members, random), pick(members, random)]
    if (from !== to) world.network.clog(from, to, random.nextInt(CLOG_MS_MAX))
    world.scheduleAt(world.nowMs + NEW_KEY_EVERY_MS, () => this.#attack())
  }

  /** A forward would take the reports along. */
  #takeAtOnce(pod: NodeId, key: string): void {
    const { world } = this.#fleet
    const { node, nowMs } = world.host(pod)
    const state = node.limiter.rule('quota') as RuleState
    const hash = state.hash(key)
    const fits = (cost: number) =>
      node.admitsAtOnce(state, hash, { rule: 'quota', key, cost }, nowMs)
    let cost = 0
    while (fits(cost + 1)) cost += 1
    if (cost > 0) world.sendRequest(pod, { rule: 'quota', key, cost })
  }

  /** The powers of two add up to any rest. */
  #useUp(key: string): void {
    const { world } = this.#fleet
    const owner = world.ownerOf('quota', key)
    for (let cost = 512; cost >= 1; cost /= 2)
      world.sendRequest(owner, { rule: 'quota', key, cost })
  }

  get #members(): readonly NodeId[] {
    const { world } = this.#fleet
    return world.liveNodes.filter(
      (id) => world.host(id).node.replica.membership.self.state === 'active',
    )
  }
}
