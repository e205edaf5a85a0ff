import { randomStream } from '../../../sim/engine/seeded-values.ts'
import { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import { pick } from '../../../sim/swarm/random-choice.ts'
import type { Overshoot } from '../../../src/core/limiter/policy.ts'

/** What customers within their limits have seen. */
interface Experience {
  /** The share of the checks of rare customers that another node has decided. */
  readonly waited: number
  readonly refused: number
}

/** A fleet whose customers have `10/s` or `100/m`. Most come rarely, and three use 80 % of `10/s`. */
export class ScalingFleet {
  readonly fleet: Fleet
  readonly #random = randomStream(1, 'scaling')
  #counts = { rare: 0, waited: 0, refused: 0, greedy: 0 }

  constructor(pods: number, overshoot: Overshoot) {
    const fast = [{ rate: { count: 10, periodMs: 1_000 }, burst: 10 }]
    const usual = [{ rate: { count: 100, periodMs: 60_000 }, burst: 20 }]
    this.fleet = new Fleet({
      seed: 1,
      pods,
      rule: { name: 'exact', limits: fast },
      cost: 1,
      allowedPerS: 10,
      checksPerS: 5,
      otherRules: [
        { name: 'fast', limits: fast, overshoot },
        { name: 'usual', limits: usual, overshoot },
      ],
      keysMax: 8_192,
    })
    this.fleet.world.addObserver({
      onAnswer: ({ node, decider, request: { rule, key }, answer }) => {
        if (rule === 'exact' || answer.type !== 'answer') return
        if (key.startsWith('greedy')) this.#counts.greedy += Number(answer.allowed)
        else if (!answer.allowed) this.#counts.refused += 1
        if (!key.startsWith('rare')) return
        this.#counts.rare += 1
        if (decider !== node) this.#counts.waited += 1
      },
    })
    this.#repeat(200 / pods, 'usual', () => `rare ${this.#random.nextInt(20_000)}`)
    for (const number of [1, 2, 3]) this.#repeat(125, 'fast', () => `honest ${number}`)
    this.fleet.world.runFor(4_000 + 250 * pods)
  }

  during(work: (fleet: Fleet) => void): Experience {
    this.#counts = { rare: 0, waited: 0, refused: 0, greedy: 0 }
    work(this.fleet)
    const { rare, waited, refused } = this.#counts
    return { waited: waited / rare, refused }
  }

  /** The most that new keys with 20 checks per second have got above `100/m`, as their mean. */
  greedyExcess(keys = 5): number {
    this.#counts.greedy = 0
    let excess = 0
    for (let ms = 0; ms < 15_000; ms += 50) {
      for (let key = 0; key < keys; key++) this.#send('usual', `greedy ${key}`)
      this.fleet.world.runFor(50)
      excess = Math.max(excess, this.#counts.greedy / keys - 20 - ms / 600)
    }
    return excess
  }

  #repeat(everyMs: number, rule: string, keyOf: () => string): void {
    const { world } = this.fleet
    this.#send(rule, keyOf())
    world.scheduleAt(world.nowMs + everyMs, () => this.#repeat(everyMs, rule, keyOf))
  }

  #send(rule: string, key: string): void {
    this.fleet.world.sendRequest(pick(this.fleet.ready, this.#random), { rule, key, cost: 1 })
  }
}
