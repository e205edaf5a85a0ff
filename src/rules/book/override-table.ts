import type { Counting, OverrideDefinition, RuleDefinition } from '../definition.ts'
import { parseNetwork } from '../matching/ip-network.ts'
import { canonicalValue } from '../matching/key-template.ts'
import { type NetworkItem, NetworkTable } from '../matching/network-table.ts'
import { literalText, matchesText } from '../matching/wildcard.ts'
import { isInForce } from './run-time-limits.ts'

export interface OverrideEntry {
  readonly override: OverrideDefinition
  readonly counting: Counting
  /** The same as in `override`. A check finds it here without reading another object. */
  readonly expiresMs: number | undefined
}

/**
 * The overrides of a rule. An exact key has precedence, then the smallest network, then the longest
 * pattern.
 */
export class OverrideTable {
  readonly #exact = new Map<string, OverrideEntry>()
  readonly #networks: NetworkTable<OverrideEntry>
  readonly #patterns: PatternTable<OverrideEntry>
  readonly #hasOnlyExactKeys: boolean

  constructor(rule: RuleDefinition, entries: readonly OverrideEntry[]) {
    const networks: NetworkItem<OverrideEntry>[] = []
    const patterns: [pattern: string, entry: OverrideEntry][] = []
    for (const entry of entries) {
      const { key } = entry.override
      for (const form of keysOf(rule, key)) {
        if (form.includes('*')) patterns.push([form, entry])
        else this.#exact.set(form, entry)
      }
      const network = parseNetwork(key)
      if (network) networks.push({ network, isAddress: !key.includes('/'), value: entry })
    }
    this.#networks = new NetworkTable(networks)
    this.#patterns = new PatternTable(patterns)
    this.#hasOnlyExactKeys = networks.length + patterns.length === 0
  }

  find(key: string, nowMs: number): OverrideEntry | undefined {
    const exact = this.#exact.get(key)
    if (exact !== undefined && isInForce(exact, nowMs)) return exact
    if (this.#hasOnlyExactKeys) return undefined
    const accepts = (entry: OverrideEntry) => isInForce(entry, nowMs)
    const network = this.#networks.isEmpty ? undefined : parseNetwork(key)
    return (network && this.#networks.find(network, accepts)) ?? this.#patterns.find(key, accepts)
  }
}

/**
 * The key as it is written, and as requests have it: `Shop.Example` is `shop.example`. Some editors
 * save accents as separate characters.
 */
function keysOf(rule: RuleDefinition, key: string): Iterable<string> {
  const canonical = canonicalKey(rule, key)
  if (canonical === key && !NOT_ASCII.test(key)) return [key]
  return new Set([canonical, key.normalize(), key])
}

/** The key as requests have it, if the rule counts by a single value. Otherwise as it is written. */
export function canonicalKey({ key: template }: Pick<RuleDefinition, 'key'>, key: string): string {
  const [variable, ...rest] = template?.parts ?? []
  const isPlain = typeof variable === 'object' && rest.length === 0
  return (isPlain ? canonicalValue(variable, key) : undefined) ?? key
}

/** Whether the key of an override stands for many keys. */
export function isPattern(key: string): boolean {
  return key.includes('*') || (key.includes('/') && parseNetwork(key) !== undefined)
}

const NOT_ASCII = /[\x80-\uffff]/

interface PatternItem<Value> {
  readonly pattern: string
  readonly value: Value
  /** Position in the order of precedence. */
  readonly rank: number
}

/**
 * Finds the pattern with the most text that matches a key, of equal ones the first. Compares only
 * patterns whose text before the first `*` is the beginning of the key.
 */
export class PatternTable<Value> {
  readonly #byPrefix = new Map<string, PatternItem<Value>[]>()
  readonly #prefixLengths: readonly number[]

  constructor(patterns: readonly (readonly [pattern: string, value: Value])[]) {
    const ordered = patterns
      .map(([pattern, value]) => ({ pattern, value, length: literalText(pattern).length }))
      .sort((a, b) => b.length - a.length)
    for (const [rank, { pattern, value }] of ordered.entries()) {
      const prefix = pattern.slice(0, pattern.indexOf('*'))
      const items = this.#byPrefix.get(prefix) ?? []
      this.#byPrefix.set(prefix, items)
      items.push({ pattern, value, rank })
    }
    this.#prefixLengths = [...new Set([...this.#byPrefix.keys()].map(({ length }) => length))]
  }

  find(key: string, accepts: (value: Value) => boolean): Value | undefined {
    let best: PatternItem<Value> | undefined
    for (const length of this.#prefixLengths) {
      if (length > key.length) continue
      for (const item of this.#byPrefix.get(key.slice(0, length)) ?? []) {
        if (best !== undefined && item.rank > best.rank) break
        if (!accepts(item.value) || !matchesText(item.pattern, key)) continue
        best = item
        break
      }
    }
    return best?.value
  }
}
