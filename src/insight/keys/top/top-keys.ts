import { TICK_MS } from '../../../../cluster/timing.ts'
import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'
import { fittingReport } from '../../../runtime/cluster/node-reports.ts'
import { highestCounts, type KeyCounts } from './key-counts.ts'
import { type Minute, RecentCounts } from './recent-counts.ts'

/** `refused`: the number of refused checks. `used`: the tokens that a key has taken. */
export const TOP_ORDERS = ['refused', 'used'] as const
export type TopOrder = (typeof TOP_ORDERS)[number]

/** Maximum number of keys for each rule in the report of one node. */
export const REPORTED_KEYS_MAX = 100

export interface TopQuestion {
  readonly order: TopOrder
  /** Default: all rules. */
  readonly rule?: string | undefined
  /** Keys of each rule, from 1 to `REPORTED_KEYS_MAX`. */
  readonly length: number
}

/** What other nodes and people see of a key: its text or its hash. */
export type KeyNaming = (rule: string, key: string) => string

/** Counts the keys that this node has refused most, and those that have used most. */
export class TopKeys {
  /** It is called before the usage of keys is read. */
  catchUp: () => void = () => undefined
  readonly #counts: Readonly<Record<TopOrder, RuleCounts>>
  readonly #nameOf: KeyNaming

  /**
   * `random`: returns numbers from 0 to 1. `nameOf`: the text of a key in reports. `onMinute`: called for
   * each rule when a minute has ended.
   */
  constructor(
    random: () => number,
    nameOf: KeyNaming = (_rule, key) => key,
    onMinute: (order: TopOrder, rule: string, minute: Minute) => void = () => undefined,
  ) {
    this.#nameOf = nameOf
    const create = (order: TopOrder) => {
      return new RuleCounts(random, (rule, minute) => onMinute(order, rule, minute))
    }
    this.#counts = { refused: create('refused'), used: create('used') }
  }

  /** A refusal in shadow mode counts as one, because it shows whom the rule would refuse. */
  add(
    key: string,
    cost: number,
    { rule, allowed, reason }: Pick<RuleAnswer, 'rule' | 'allowed' | 'reason'>,
  ): void {
    if (cost === 0 || key === '') return
    if (!allowed || reason === 'shadow') this.#counts.refused.add(rule, key, 1)
    else if (reason !== 'no_rule') this.#counts.used.add(rule, key, cost)
  }

  /** Counts many requests at once. They are never sampled, because each sum is large. */
  addSums(rule: string, key: string, used: number, refused: number): void {
    if (used > 0) this.#counts.used.add(rule, key, used, 1)
    if (refused > 0) this.#counts.refused.add(rule, key, refused, 1)
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    for (const order of TOP_ORDERS) this.#counts[order].tick(nowMs)
  }

  /** Ends the current minute early, because the node stops. */
  close(): void {
    this.catchUp()
    for (const order of TOP_ORDERS) this.#counts[order].close()
  }

  /** Returns all rules, with as many keys as fit into a message to another node. */
  report({ order, rule, length: wanted }: TopQuestion): readonly CountsOfRule[] {
    this.catchUp()
    const counts = this.#counts[order]
    const rules = rule === undefined ? counts.highest(wanted) : counts.highestOf(rule, wanted)
    return fittingReport(wanted, (length) => rules.map((one) => this.#shorten(one, length)))
  }

  /** How often a key was refused in the last minutes. */
  refusalsOf(rule: string, key: string): number {
    const [counts] = this.#counts.refused.highestOf(rule, Number.POSITIVE_INFINITY)
    return counts?.keys.find((one) => one.key === key)?.count ?? 0
  }

  /** The texts of all keys of a rule that are in the lists. */
  keysOf(rule: string): string[] {
    this.catchUp()
    const counts = TOP_ORDERS.flatMap((order) => {
      return this.#counts[order].highestOf(rule, Number.POSITIVE_INFINITY)
    })
    return counts.flatMap(({ keys }) => keys.map(({ key }) => key))
  }

  #shorten(counts: CountsOfRule, length: number): CountsOfRule {
    const { rule } = counts
    const { keys, ...sums } = highestCounts(counts.keys, counts, length)
    const named = keys.map((one) => ({ ...one, key: this.#nameOf(rule, one.key) }))
    return { rule, ...sums, keys: named }
  }
}

/** Only this many rules are listed with their keys, because each delays checks by about 0.2 ms. */
const DETAILED_RULES_MAX = 20

/** The most frequent keys of one rule. */
export interface CountsOfRule extends KeyCounts {
  readonly rule: string
}

/** The most frequent keys of each rule. The rules file limits the number of rules. */
export class RuleCounts {
  readonly #random: () => number
  readonly #sampler: CheckSampler
  readonly #onMinute: (rule: string, minute: Minute) => void
  readonly #rules = new Map<string, RecentCounts>()
  /** The keys of `#rules`, in the order of their turns. */
  readonly #names: string[] = []
  /** Caches the rule of the last check, because the checks of a batch have the same rule. */
  #lastRule: string | undefined
  #last: RecentCounts | undefined
  #nowMs = 0
  #ticks = 0

  constructor(random: () => number, onMinute: (rule: string, minute: Minute) => void) {
    this.#random = random
    this.#onMinute = onMinute
    this.#sampler = new CheckSampler(random)
  }

  add(rule: string, key: string, weight: number, checks = this.#sampler.next()): void {
    if (checks === 0) return
    if (this.#last === undefined || rule !== this.#lastRule) {
      this.#last = this.#rules.get(rule) ?? this.#create(rule)
      this.#lastRule = rule
    }
    this.#last.add(key, weight, checks)
  }

  #create(rule: string): RecentCounts {
    const counts = new RecentCounts(this.#random, this.#nowMs)
    this.#rules.set(rule, counts)
    this.#names.push(rule)
    return counts
  }

  tick(nowMs: number): void {
    this.#sampler.tick(nowMs)
    const rules = Math.round((nowMs - this.#nowMs) / TICK_MS)
    this.#nowMs = nowMs
    for (let left = Math.min(rules, this.#rules.size); left > 0; left--) this.#endWindow(nowMs)
  }

  /**
   * Ends the window of the next rule if it is due. Rules take turns, because all at once would
   * delay checks.
   */
  #endWindow(nowMs: number): void {
    this.#ticks += 1
    const rule = this.#names[this.#ticks % this.#names.length] as string
    const counts = this.#rules.get(rule) as RecentCounts
    const ended = counts.tick(nowMs)
    if (ended !== undefined) this.#onMinute(rule, ended)
    if (counts.total > 0) return
    this.#rules.delete(rule)
    this.#names.splice(this.#names.indexOf(rule), 1)
    this.#last = undefined
  }

  close(): void {
    for (const [rule, counts] of this.#rules) this.#onMinute(rule, counts.current)
  }

  /** All rules with their totals and the `length` highest counts. The highest total comes first. */
  highest(length: number): readonly CountsOfRule[] {
    const rules = Array.from(this.#rules, ([rule, counts]) => ({ rule, counts }))
    rules.sort((a, b) => b.counts.total - a.counts.total)
    return rules.map(({ rule, counts }, index) => ({
      rule,
      ...counts.highest(index < DETAILED_RULES_MAX ? length : 0),
    }))
  }

  /** Like `highest`, for one rule. */
  highestOf(rule: string, length: number): readonly CountsOfRule[] {
    const counts = this.#rules.get(rule)
    return counts === undefined ? [] : [{ rule, ...counts.highest(length) }]
  }
}

/** The rate and the burst up to which every check is counted. */
const CHECKS_PER_MS = 20
const CHECKS_MAX = 20_000
/** Above that rate, one in this many checks is counted. */
const SAMPLE_EVERY = 32

/** Bounds the time that counting takes: it is exact up to 20,000 checks a second. */
export class CheckSampler {
  readonly #random: () => number
  #left = CHECKS_MAX
  #untilNext = 1
  #tickedMs = 0

  constructor(random: () => number) {
    this.#random = random
  }

  /** Returns the number of checks that the current one represents, or 0 if it is not counted. */
  next(): number {
    if (this.#left > 0) {
      this.#left -= 1
      return 1
    }
    this.#untilNext -= 1
    if (this.#untilNext > 0) return 0
    // Random distances, because clients may send their keys in the same order again and again.
    this.#untilNext = 1 + Math.floor(this.#random() * (2 * SAMPLE_EVERY - 1))
    return SAMPLE_EVERY
  }

  tick(nowMs: number): void {
    const checks = Math.floor((nowMs - this.#tickedMs) * CHECKS_PER_MS)
    this.#left = Math.min(CHECKS_MAX, this.#left + Math.max(0, checks))
    this.#tickedMs = nowMs
  }
}
