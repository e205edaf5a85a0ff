import type { Feature } from '../../../src/rules/validation/feature-pairs.ts'
import { isMonthly, type Limit } from '../../model/limit.ts'
import { exactly, least, type Range } from '../../model/usage-log.ts'
import { CounterLedger } from './counter-ledger.ts'
import { type Asker, LimitSources } from './limit-sources.ts'
import { BLOCK_MS, type Limits, NODES, PACE, type RulesFile, regionOf } from './sequence.ts'

/** "Allotments follow within 3 s." */
export const FOLLOW_MS = 3_000
/** A block begins within this time before the answer. */
const TRAVEL_MS = 30

/** "From the `cache`, it is that of the refusal, up to half a second ago." */
export const CACHE_MS = 500

interface Block {
  untilMs: Range
}

/** The counters that one request uses. */
export interface Account {
  readonly rule: RuleLedger
  readonly counters: readonly CounterLedger[]
  /** The limits of all these counters. */
  readonly limits: Limits
  readonly isOnlyPerRegion: boolean
  readonly block: Block
  readonly features: readonly Feature[]
}

/** What the documentation says about the key under one rule. */
export class RuleLedger {
  readonly sources: LimitSources
  /** Until then, `on_partition: fair` must give the key its whole limit. */
  mayHaveBeenRefused = false
  /** If all limits are per region, each region has its own block. */
  readonly #blocks = new Map<string | undefined, Block>()
  readonly #file: RulesFile
  readonly #counters = new Map<string, CounterLedger>()
  #charges: { readonly tokens: number; readonly atMs: number }[] = []
  #remainders: { readonly tokens: Range; readonly atMs: number }[] = []

  constructor(file: RulesFile) {
    this.#file = file
    this.sources = new LimitSources(file)
  }

  get properties(): RulesFile['properties'] {
    return this.sources.file.properties
  }

  get isShadow(): boolean {
    return this.properties.mode === 'shadow'
  }

  /** Whether other nodes than the owner admit checks, so that their numbers can be old. */
  get isShared(): boolean {
    const { leases, regions } = this.properties
    return (leases ?? regions) !== undefined
  }

  account(node: number, asker: Asker = this.sources, applied = this.sources.find(asker)): Account {
    const { counter, everywhere, inRegion } = applied
    const parts = [
      { name: counter, limits: everywhere },
      { name: `in ${regionOf(this.#file, node)}`, limits: inRegion },
    ].filter(({ limits }) => limits.length > 0)
    const counters = parts.map(({ name, limits }) => {
      const ledger = this.#counter(name)
      ledger.apply(limits, this.sources.isLowered, Date.now())
      return ledger
    })
    const limits = [...everywhere, ...inRegion]
    const slow = limits.filter(({ rate }) => rate !== PACE.rate)
    const features: Feature[] = slow.map(algorithmOf)
    features.push(...applied.features)
    if (this.properties.billing_day && limits.some(isMonthly)) features.push('billing_day')
    if (limits.length > 1) features.push('several_limits')
    if (inRegion.length > 0) features.push('per_region')
    if (this.sources.isLowered) features.push('adapt')
    const isOnlyPerRegion = everywhere.length === 0
    const reach = isOnlyPerRegion ? regionOf(this.#file, node) : undefined
    const block = this.#blocks.get(reach) ?? { untilMs: exactly(0) }
    this.#blocks.set(reach, block)
    return { rule: this, counters, limits, isOnlyPerRegion, block, features }
  }

  #counter(name: string): CounterLedger {
    const ledger = this.#counters.get(name) ?? new CounterLedger()
    this.#counters.set(name, ledger)
    return ledger
  }

  /** Call it after each change of the sources, also if no request follows. */
  applyLimits(): void {
    const { sources } = this
    for (let node = 0; node < NODES; node++) {
      for (const tier of sources.tiers) {
        const ofTier = sources.findOfTier(tier)
        if (ofTier.counter !== sources.find(sources).counter) this.account(node, sources, ofTier)
      }
      this.account(node)
    }
  }

  reset({ counters, block }: Account): void {
    for (const counter of counters) counter.reset()
    block.untilMs = exactly(0)
  }

  restart(): void {
    for (const counter of this.#counters.values()) counter.changeOwner()
  }

  mayRecount(): void {
    for (const counter of this.#counters.values()) counter.mayRecount()
  }

  /** Notes what is left after an answer. Returns the range of all that a cached refusal may repeat. */
  noteRemaining(tokens: Range, atMs: number): Range {
    const recent = this.#remainders.filter((one) => atMs - one.atMs <= CACHE_MS)
    this.#remainders = [...recent, { tokens, atMs }]
    const all = this.#remainders.map((one) => one.tokens)
    return { min: least(all).min, max: Math.max(...all.map(({ max }) => max)) }
  }

  /** The charges that allotments and other nodes may not have followed yet. */
  unfollowed(nowMs: number): number {
    this.#charges = this.#charges.filter(({ atMs }) => nowMs - atMs <= FOLLOW_MS)
    return this.#charges.reduce((sum, { tokens }) => sum + tokens, 0)
  }

  charge({ counters, limits }: Account, cost: Range, permits?: Range): void {
    const atMs = Date.now()
    for (const counter of counters) counter.charge(cost, atMs, permits, limits)
    this.#charges.push({ tokens: cost.max, atMs })
  }

  /**
   * Blocks and drains after a refusal, if the limits of this rule lack room or may lack it. Returns what
   * has certainly acted.
   */
  punish(
    { counters, block }: Account,
    cost: number,
    isCertain: boolean,
    isReport: boolean,
  ): readonly Feature[] {
    const nowMs = Date.now()
    const blockMs = blockMsOf({ block }, nowMs)
    if (blockMs.min > 0) return ['block']
    if (cost === 0 || this.sources.isLowered) return []
    const isAtFault = isCertain && blockMs.max === 0
    const refusing = counters.filter((counter) => counter.remaining(nowMs).min < cost)
    const certain = refusing.filter((counter) => isAtFault && counter.lacksRoom(cost))
    const acted: Feature[] = []
    // The hits of a report count, which empties the limits that refuse them.
    if (this.properties.drain_on_deny && !isReport) {
      if (certain.some((counter) => counter.free().min > 0)) acted.push('drain')
      for (const counter of refusing) counter.drain(cost, certain.includes(counter), nowMs)
    }
    if (this.properties.block !== undefined && refusing.length > 0) {
      const min = certain.length > 0 ? nowMs + BLOCK_MS - TRAVEL_MS : block.untilMs.min
      block.untilMs = { min, max: nowMs + BLOCK_MS }
    }
    return acted
  }
}

function algorithmOf({ algorithm = 'token-bucket', opens }: Limit): Feature {
  return opens === undefined ? (algorithm.replace('-', '_') as Feature) : 'first_hit_window'
}

/** The rest of a block. */
export function blockMsOf({ block }: Pick<Account, 'block'>, nowMs: number): Range {
  const { min, max } = block.untilMs
  return { min: Math.max(0, min - nowMs), max: Math.max(0, max + TRAVEL_MS - nowMs) }
}

export function freeOf({ counters }: Account): Range {
  return least(counters.map((counter) => counter.free()))
}

export function remainingOf(account: Account, nowMs: number): Range {
  const { min, max } = least(account.counters.map((counter) => counter.remaining(nowMs)))
  const blockMs = blockMsOf(account, nowMs)
  return { min: blockMs.max > 0 ? 0 : min, max: blockMs.min > 0 ? 0 : max }
}

export function costMaxOf({ counters }: Account): number {
  return Math.min(...counters.map(({ costMax }) => costMax))
}
