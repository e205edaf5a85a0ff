import type { Random } from '../../../cluster/random.ts'
import {
  ALGORITHMS,
  type Algorithm,
  ARRIVALS,
  type Arrival,
  type Change,
  type Edit,
  RESTARTS,
  type Request,
  type Sequence,
  type Step,
  TIERS,
  type TiersCount,
} from './sequence.ts'

/** How the rule counts tiers at first, and after changes. */
const RULES = {
  plain: ['none'],
  apart: ['apart'],
  together: ['together'],
  'gains-apart': ['none', 'apart'],
  'gains-together': ['none', 'together'],
  'apart-together': ['apart', 'together'],
} as const satisfies Record<string, readonly TiersCount[]>
type RuleKind = keyof typeof RULES

/** What sequences are drawn from. An item that is listed twice is twice as likely. */
export interface Choices {
  readonly rules: readonly RuleKind[]
  readonly arrivals: readonly Arrival[]
  readonly algorithms: readonly Algorithm[]
  readonly nodes: readonly number[]
  /** Whether the rule is missing for a while. */
  readonly mistakes: readonly boolean[]
}

/** Sequences in larger clusters take long, so they have fewer steps. */
const QUICK_NODES_MAX = 16
export const SMALL_CLUSTERS = [1, 2, 2, 3, 3, 3, 3, 3, 4, 5]

export const ALL_CHOICES: Choices = {
  rules: [...(Object.keys(RULES) as RuleKind[]), 'plain', 'gains-apart', 'apart'],
  arrivals: [...ARRIVALS, 'node-by-node', 'run-time'],
  algorithms: Object.keys(ALGORITHMS) as Algorithm[],
  nodes: [...Array.from({ length: 8 }, () => SMALL_CLUSTERS).flat(), 18],
  mistakes: [false, false, true],
}

const LIMITS = [60, 100, 120, 150, 240]

export function drawSequence(random: Random, choices: Choices): Sequence {
  return new Draw(random, choices).sequence()
}

class Draw {
  readonly #random: Random
  readonly #choices: Choices
  readonly #kind: RuleKind
  readonly #nodes: number
  readonly #mayExceed: boolean
  readonly #keys: readonly string[]
  /** The keys and tiers with a limit that can be removed, each with its source. */
  readonly #removable = new Set<string>()
  #tiers: TiersCount

  constructor(random: Random, choices: Choices) {
    this.#random = random
    const arrivals = choices.arrivals.filter((arrival) => !RESTARTS.includes(arrival))
    this.#mayExceed = arrivals.length > 0 && this.#oneIn(5)
    this.#choices = this.#mayExceed ? { ...choices, arrivals } : choices
    this.#kind = this.#oneOf(choices.rules)
    this.#nodes = this.#oneOf(choices.nodes)
    this.#keys = ['a', 'b', 'c'].map((name) => `${name}${random.nextInt(1_000)}`)
    this.#tiers = this.#oneOf(RULES[this.#kind])
  }

  sequence(): Sequence {
    const isLarge = this.#nodes > QUICK_NODES_MAX
    const forAllKeys = (action: Request['action']) =>
      this.#keys.map((key) => ({ ...this.#request(key), action, cost: this.#cost() }))
    const drawn = {
      nodes: this.#nodes,
      algorithm: this.#oneOf(this.#choices.algorithms),
      mayExceed: this.#mayExceed,
      tiers: this.#tiers,
      limits: { free: this.#oneOf(LIMITS), pro: this.#oneOf(LIMITS) },
      steps: [
        ...forAllKeys('check'),
        ...Array.from({ length: isLarge ? 2 : 4 }, () => this.#episode()).flat(),
        ...forAllKeys('use up'),
      ],
    }
    // These are drawn last, so that saved seeds keep their steps.
    const hasBillingDay = drawn.algorithm === 'calendar-window' && this.#oneIn(2)
    const at = this.#random.nextInt(drawn.steps.length)
    return { ...drawn, hasBillingDay, steps: drawn.steps.toSpliced(at, 0, ...this.#mistake()) }
  }

  #mistake(): readonly Step[] {
    const ways = this.#choices.arrivals.filter((arrival) => arrival !== 'run-time')
    if (ways.length === 0 || !this.#oneOf(this.#choices.mistakes)) return []
    const restarts = ways.filter((arrival) => RESTARTS.includes(arrival))
    const lists = [ways, restarts, ways].filter((list) => list.length > 0)
    return [{ action: 'mistake', arrivals: lists.map((list) => this.#oneOf(list)) }]
  }

  /** Often no request follows a change, so that a key misses some. */
  #episode(): readonly Step[] {
    const requests = () => Array.from({ length: this.#oneOf([0, 2, 4, 6]) }, () => this.#request())
    const change = this.#change()
    if (!(change.edit && 'expires' in change.edit)) return [change, ...requests()]
    const before = this.#oneIn(3) ? [this.#change()] : []
    return [change, ...requests(), ...before, { action: 'expire' }, ...requests()]
  }

  #change(): Change {
    const arrival = this.#oneOf(this.#choices.arrivals)
    const traffic = Array.from({ length: this.#oneOf([0, 3, 6, 6]) }, () => {
      return { ...this.#request(), after: 1 + this.#random.nextInt(Math.max(1, this.#nodes - 1)) }
    })
    return {
      action: 'change',
      edit: this.#edit(arrival === 'run-time'),
      arrival,
      node: this.#node(),
      traffic,
    }
  }

  #edit(isAtRunTime: boolean): Edit | undefined {
    const others = RULES[this.#kind].filter((tiers) => tiers !== this.#tiers)
    if (!isAtRunTime && others.length > 0 && this.#oneIn(2)) {
      this.#tiers = this.#oneOf(others)
      return { tiers: this.#tiers }
    }
    if (!isAtRunTime && this.#oneIn(8)) return undefined
    const target = this.#oneIn(4) ? { tier: this.#oneOf(TIERS) } : { key: this.#key() }
    const name = JSON.stringify([target, isAtRunTime])
    if (!this.#oneIn(3) && this.#removable.delete(name)) return target
    const limit = this.#oneOf(LIMITS)
    if ('key' in target && this.#oneIn(5)) return { ...target, limit, expires: true }
    if ('key' in target || isAtRunTime) this.#removable.add(name)
    return { ...target, limit }
  }

  /** If tiers ever count apart, each key stays in one, so that it has one sum. */
  #request(key = this.#key()): Request {
    const isBound = RULES[this.#kind].some((tiers) => tiers === 'apart')
    const tier = isBound ? (Number(key.slice(1)) % 2 === 0 ? 'free' : 'pro') : this.#oneOf(TIERS)
    const action = !this.#mayExceed && this.#oneIn(5) ? 'refund' : 'check'
    const cost = action === 'check' && this.#oneIn(4) ? 0 : this.#cost()
    return { action, key, tier, cost, node: this.#node() }
  }

  /** The first key gets most requests and most changes. */
  #key(): string {
    return this.#oneOf(this.#keys.slice(0, this.#oneIn(2) ? 1 : undefined))
  }

  #cost(): number {
    return 1 + this.#random.nextInt(this.#oneIn(this.#mayExceed ? 2 : 5) ? 90 : 15)
  }

  #node(): number {
    return this.#random.nextInt(this.#nodes)
  }

  #oneIn(count: number): boolean {
    return this.#random.nextInt(count) === 0
  }

  #oneOf<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextInt(items.length)] as Item
  }
}
