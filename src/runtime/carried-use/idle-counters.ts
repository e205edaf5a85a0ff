import { COUNTERS_MAX, RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { withInternalRules } from '../../core/limiter/adjustments/settlement.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import type { KeyStore } from '../../core/limiter/store/key-store.ts'
import { mayBeSlow } from '../../core/limiter/tables/persisted-rules.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import { blockCounterName, regionCounterName, ruleNameOf } from '../../rules/book/counter-name.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'

const LISTED_WITHIN_MS = 1_000

/**
 * Gives a node the counters of its rules, and the idle ones. A counter is idle if the rules do not use it
 * although its rule still exists: it is off, or has lost its tiers, for example. A node keeps an idle
 * counter while it has keys there or a peer lists it, and creates one when counts for it arrive.
 *
 * A counter with slow limits is also idle if its whole rule is missing, because that may be a mistake. It
 * stays until its counts have expired. So no node needs to know since when the rule is missing.
 */
export class IdleCounters {
  readonly #node: Node
  /** Counters that were in use a moment ago, with the time by which peers have listed their keys there. */
  readonly #retired = new Map<string, number>()
  /** The counters that linked peers use or may have keys in. */
  ofPeers: ReadonlySet<string> = new Set()

  constructor(node: Node, book: () => RuleBook) {
    const { limiter } = node
    this.#node = node
    limiter.findIdleRule = (name, sliceMs) => {
      if (countersOf(limiter).length >= RULES_MAX) return undefined
      const isKept = sliceMs === undefined || sliceMs.some(mayBeSlow)
      return (
        idleCounter(limiter, book(), name) ??
        (isKept ? missingCounter({ name, limits: ANY_LIMITS, hasUnknownLimits: true }) : undefined)
      )
    }
  }

  /** Adds and removes idle counters, and lists the counters for peers. `isNew`: the node lacks `book`. */
  update(book: RuleBook, nowMs: number, isNew = false): void {
    const { limiter, replica } = this.#node
    const { peerMetadata } = replica
    const lists = peerMetadata.descriptions().map(({ counters }) => counters)
    const present = countersOf(limiter)
    const used = new Set(book.coreRules.map(({ name }) => name))
    for (const { rule } of present)
      if (lists.length > 0 && !rule.isIdle && !used.has(rule.name))
        this.#retired.set(rule.name, nowMs + LISTED_WITHIN_MS)
    for (const [name, untilMs] of this.#retired) if (nowMs >= untilMs) this.#retired.delete(name)
    const ofPeers = lists.flatMap((list) => (list ? [...list.used, ...list.idle] : []))
    this.ofPeers = new Set([...ofPeers, ...this.#retired.keys()])
    const withKeys = new Set(present.filter(hasKeys).map(({ rule }) => rule.name))
    const ofRules = [...new Set([...withKeys, ...this.ofPeers])].flatMap((name) =>
      used.has(name) ? [] : (idleCounter(limiter, book, name) ?? []),
    )
    const missing = present
      .filter(({ rule }) => !used.has(rule.name) && !ofRules.some(({ name }) => name === rule.name))
      .filter(hasSlowKeys)
      .map(({ rule }) => missingCounter(rule))
    const idle = [...ofRules, ...missing].slice(0, Math.max(0, RULES_MAX - used.size))
    const all = [...book.coreRules, ...idle]
    const isAdded = ({ name, isMissing }: Rule) => !isMissing && !limiter.rule(name)
    if (isNew || all.length !== present.length || idle.some(isAdded))
      this.#node.changeRules(withInternalRules(all), nowMs)
    const listed = idle
      .map(({ name }) => name)
      .filter((name) => withKeys.has(name))
      .sort()
    if (isNew || listed.join() !== peerMetadata.own?.counters?.idle.join())
      peerMetadata.setRulesVersion(book.version, {
        used: [...used].slice(0, COUNTERS_MAX),
        idle: listed,
      })
  }
}

/** For a rule without counters. Counts with other slices get a table of their own. */
const ANY_LIMITS = [{ rate: { count: 1, periodMs: 1_000 }, burst: 1 }]

/**
 * An idle counter grants nothing in advance. If the node has never used it, it gets the limits of its
 * rule as a placeholder. Undefined if `book` lacks the rule.
 */
function idleCounter(limiter: Limiter, book: RuleBook, name: string): Rule | undefined {
  const rule = book.definitions.find((one) => {
    return (
      one.name === ruleNameOf(name) ||
      (one.blockMs !== undefined && blockCounterName(one.name) === name)
    )
  })
  if (rule === undefined) return undefined
  const { limits = ANY_LIMITS } =
    book.coreRules.find((one) => ruleNameOf(one.name) === rule.name) ?? {}
  const { onPartition } = rule
  const placeholder: Rule = {
    name,
    limits,
    hasUnknownLimits: true,
    ...(onPartition && { onPartition }),
  }
  const {
    overshoot: _overshoot,
    hasNoHeaders: _hasNoHeaders,
    tierLimits: _tierLimits,
    isMissing: _isMissing,
    regions,
    ...former
  } = limiter.rules.find((one) => one.rule.name === name)?.rule ?? placeholder
  const idle = { ...former, leases: false, isIdle: true } as const
  // Counting per region determines the hashes of the keys.
  const isPerRegion = regions === 'each' || name === regionCounterName(rule.name)
  return isPerRegion ? { ...idle, regions: 'each' } : idle
}

/** Only what the counts need: their limits, how they become levels, and the hashes of their keys. */
function missingCounter({ name, limits, onPartition, regions, hasUnknownLimits }: Rule): Rule {
  const missing = { name, limits, leases: false, isIdle: true, isMissing: true } as const
  return {
    ...missing,
    ...(onPartition && { onPartition }),
    ...(regions === 'each' && { regions }),
    ...(hasUnknownLimits && { hasUnknownLimits }),
  }
}

function hasSlowKeys(counter: RuleState): boolean {
  return storesOf(counter).some(({ table, limits }) => {
    return table.keyCount > 0 && limits.some(({ sliceMs }) => mayBeSlow(sliceMs))
  })
}

export function countersOf(limiter: Limiter): RuleState[] {
  return limiter.rules.filter(({ rule }) => !rule.isInternal)
}

export function hasKeys(counter: RuleState): boolean {
  return storesOf(counter).some(({ table }) => table.keyCount > 0)
}

function storesOf({ store, tables }: RuleState): readonly KeyStore[] {
  return tables?.stores ?? store.ruleTables
}
