import type { Random } from '../../cluster/random.ts'
import { isOneTokenBucket, smallestBurst } from './limit.ts'
import { COMBINED_RULES, type RuleDefinition } from './rules.ts'
import {
  type Check,
  type Descriptor,
  FORCED_BURSTS,
  PAUSE_MAX_MS,
  type Part,
  type Sequence,
  type Step,
} from './sequence.ts'

const WAITS_MS = [0, 300, 1_000, 2_500, 5_000]
const ENFORCED_RULES = COMBINED_RULES.filter(({ mode }) => mode === undefined)

/** Requests for 2 to 4 keys of different rules. At the end, a check with cost 0 reads each key. */
export function severalKeysSequence(random: Random, nodes: number): Sequence {
  const draw = new Draw(random, nodes)
  const steps: Step[] = []
  const count = 5 + random.nextInt(10)
  while (steps.length < count) steps.push(...draw.steps().map((step) => draw.countSlots(step)))
  const questions = draw.rules.map((_, key): Step => {
    return { action: 'check', form: 'named', parts: [{ key, cost: 0 }], node: draw.node() }
  })
  return { rules: draw.rules, steps: [...steps, ...questions] }
}

class Draw {
  readonly rules: readonly RuleDefinition[]
  readonly #random: Random
  readonly #nodes: number
  /** The tokens that each key may still be forced to take. */
  readonly #forcible: number[]
  /** The keys of all reservations so far. */
  readonly #reserved = new Set<number>()

  constructor(random: Random, nodes: number) {
    this.#random = random
    this.#nodes = nodes
    const rules = [this.#oneOf(ENFORCED_RULES)]
    const count = 2 + random.nextInt(3)
    while (rules.length < count) rules.push(this.#oneOf(this.#oneIn(10) ? rules : COMBINED_RULES))
    this.rules = rules
    this.#forcible = rules.map((_, key) => this.#burst(key) * FORCED_BURSTS)
  }

  node(): number {
    return this.#random.nextInt(this.#nodes)
  }

  steps(): readonly Step[] {
    const chance = this.#random.nextInt(100)
    const node = this.node()
    if (chance < 24) return [this.#check('check')]
    if (chance < 28) return this.#burstThenWait()
    if (chance < 40) return [this.#check('reserve'), ...(this.#oneIn(2) ? this.#settlement() : [])]
    if (chance < 49) return this.#settlement()
    if (chance < 59) return this.#heldChecks()
    if (chance < 73) return [this.#envoyCall()]
    if (chance < 85) return [{ action: 'pause', ms: this.#random.nextInt(PAUSE_MAX_MS) }]
    if (chance < 89) return [{ action: 'retry', node }]
    const key = this.#anyKey()
    const cost = 1 + this.#random.nextInt(this.#burst(key))
    if (chance < 95) return [{ action: 'refund', key, cost, node }]
    if (chance < 98)
      return this.#force([{ key, cost }]) ? [{ action: 'penalty', key, cost, node }] : []
    return [{ action: 'reset', key, node }]
  }

  /** A slot is a debt, too. */
  countSlots(step: Step): Step {
    if (!('parts' in step) || !step.maxWaitMs || step.isHeld) return step
    for (const part of step.parts) {
      if (isOneTokenBucket(this.rules[part.key]?.limits ?? [])) this.#owe(part)
    }
    return step
  }

  #check(action: Check['action']): Check {
    const check = { action, ...this.#subject(action), node: this.node() }
    if (action === 'reserve') for (const { key } of check.parts) this.#reserved.add(key)
    return this.#oneIn(4) ? { ...check, maxWaitMs: this.#oneOf(WAITS_MS) } : check
  }

  #subject(action: Check['action']): Pick<Check, 'form' | 'parts'> {
    const form = this.#oneOf(['named', 'all', 'all', action === 'check' ? 'facts' : 'all'] as const)
    const keys = form === 'named' ? [this.#anyKey()] : this.#severalKeys()
    if (form !== 'facts' && !this.#oneIn(4)) {
      return { form, parts: keys.map((key) => ({ key, cost: this.#cost([key]) })) }
    }
    const cost = this.#cost(keys)
    const matched = form === 'facts' ? this.#withOwnRules(keys) : keys
    return { form, parts: matched.map((key) => ({ key, cost })) }
  }

  /** Uses up one key, and asks for it again with `maxWaitMs`. One token bucket then gives slots. */
  #burstThenWait(): readonly Step[] {
    const bucket = this.rules.findIndex(({ limits }) => isOneTokenBucket(limits))
    const key = bucket >= 0 ? bucket : this.#anyKey()
    return [this.#burst(key), this.#cost([key]), this.#cost([key])].map((cost) => {
      const check = { action: this.#oneIn(4) ? 'reserve' : 'check', form: 'named' } as const
      return {
        ...check,
        parts: [{ key, cost }],
        maxWaitMs: this.#oneOf(WAITS_MS),
        node: this.node(),
      }
    })
  }

  /** 1 to 4 checks that have a key in common, so that they wait in one queue. */
  #heldChecks(): readonly Step[] {
    const key = this.#anyKey()
    const count = 1 + this.#random.nextInt(4)
    const steps: Step[] = []
    while (steps.length < count) {
      const check = this.#check(this.#oneIn(3) ? 'reserve' : 'check')
      if (!check.parts.some((part) => part.key === key)) continue
      steps.push({ ...check, maxWaitMs: this.#oneOf(WAITS_MS.slice(1)), isHeld: true })
    }
    return this.#oneIn(3) ? [...steps, { action: 'give up' }] : steps
  }

  #settlement(): readonly Step[] {
    const keys = [...this.#reserved]
    if (keys.length === 0) return []
    const step = { action: 'settle', skipped: this.#oneIn(4) ? 1 : 0, node: this.node() } as const
    if (this.#oneIn(2)) {
      const cost = this.#oneIn(2) ? 0 : this.#cost(keys)
      return this.#force(keys.map((key) => ({ key, cost }))) ? [{ ...step, cost }] : []
    }
    const named = this.#withOwnRules(keys).filter(() => !this.#oneIn(3))
    const costs = named.map((key) => ({ key, cost: this.#cost([key]) }))
    return this.#force(costs) ? [{ ...step, cost: costs }] : []
  }

  /** A descriptor selects one rule, and sometimes two. */
  #envoyCall(): Step {
    const keys = this.#oneIn(5) ? [this.#anyKey()] : this.#severalKeys()
    const burst = Math.min(...keys.map((key) => this.#burst(key)))
    const isAbove = this.#oneIn(8) && this.#force(keys.map((key) => ({ key, cost: burst + 1 })))
    const hits = isAbove ? burst + 1 : this.#random.nextInt(burst + 1)
    const descriptors: Descriptor[] = []
    while (keys.length > 0) {
      const isPair = this.#oneIn(3) && this.#withOwnRules(keys.slice(0, 2)).length === 2
      descriptors.push(this.#descriptor(keys.splice(0, isPair ? 2 : 1)))
    }
    return { action: 'envoy', descriptors, hits, node: this.node() }
  }

  #descriptor(keys: readonly number[]): Descriptor {
    if (this.#oneIn(2)) return { keys }
    const burst = Math.min(...keys.map((key) => this.#burst(key)))
    if (this.#oneIn(4)) return { keys, hits: 1 + this.#random.nextInt(burst), isRefund: true }
    const hits = this.#random.nextInt(burst + 3)
    return this.#force(keys.map((key) => ({ key, cost: hits }))) ? { keys, hits } : { keys }
  }

  /** In any order. At least one of them is enforced. */
  #severalKeys(): number[] {
    for (;;) {
      const keys: number[] = []
      for (const key of this.rules.keys()) {
        if (!this.#oneIn(4)) keys.splice(this.#random.nextInt(keys.length + 1), 0, key)
      }
      if (keys.length > 1 && keys.some((key) => this.rules[key]?.mode === undefined)) return keys
    }
  }

  /** Leaves out keys whose rule an earlier key has. */
  #withOwnRules(keys: readonly number[]): number[] {
    const rules = keys.map((key) => this.rules[key])
    return keys.filter((key, at) => rules.indexOf(this.rules[key]) === at)
  }

  /** Mostly small, so that several steps have room at once. Rarely above the burst. */
  #cost(keys: readonly number[]): number {
    const burst = Math.min(...keys.map((key) => this.#burst(key)))
    if (this.#oneIn(40)) return burst + 1
    if (this.#oneIn(8)) return 0
    return 1 + this.#random.nextInt(this.#oneIn(2) ? burst : Math.ceil(burst / 2))
  }

  /** Whether the keys can owe these costs, too. Keys of one rule have one budget. */
  #force(parts: readonly Part[]): boolean {
    if (parts.some(({ key, cost }) => cost > (this.#forcible[this.#first(key)] ?? 0))) return false
    for (const part of parts) this.#owe(part)
    return true
  }

  #owe({ key, cost }: Part): void {
    const first = this.#first(key)
    this.#forcible[first] = (this.#forcible[first] ?? 0) - cost
  }

  /** The first key with the same rule. */
  #first(key: number): number {
    return this.rules.indexOf(this.rules[key] as RuleDefinition)
  }

  #burst(key: number): number {
    return smallestBurst(this.rules[key]?.limits ?? [])
  }

  #anyKey(): number {
    return this.#random.nextInt(this.rules.length)
  }

  #oneIn(count: number): boolean {
    return this.#random.nextInt(count) === 0
  }

  #oneOf<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextInt(items.length)] as Item
  }
}
