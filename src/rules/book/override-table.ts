import type { Counting, OverrideDefinition, RuleDefinition } from '../definition.ts'
import { CLIENT_PREFIX } from '../matching/ip-address.ts'
import { parseNetwork } from '../matching/ip-network.ts'
import { canonicalKey, exactCanonicalKey, FALLBACK_MARK } from '../matching/key-template.ts'
import { type NetworkItem, NetworkTable } from '../matching/network-table.ts'
import { PatternIndex } from '../matching/pattern-index.ts'
import { literalText } from '../matching/wildcard.ts'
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
      const spellings = spellingsOf(rule, key)
      for (const form of new Set([canonicalKey(rule, key), ...spellings])) {
        if (form.includes('*')) patterns.push([form, entry])
        // `/Reports` does not replace the override that is written for `/reports`.
        else if (spellings.includes(form) || !this.#exact.has(form)) this.#exact.set(form, entry)
      }
      const network = parseNetwork(key)
      if (network) networks.push({ network, isAddress: !key.includes('/'), value: entry })
    }
    this.#networks = new NetworkTable(networks)
    this.#patterns = new PatternTable(patterns)
    this.#hasOnlyExactKeys = networks.length + patterns.length === 0
  }

  /** `exactKey`: see `Matched`. Of two overrides for one visitor, each address gets its own. */
  find(key: string, nowMs: number, exactKey?: string): OverrideEntry | undefined {
    const spelled = exactKey === undefined ? undefined : this.#exact.get(exactKey)
    if (spelled !== undefined && isInForce(spelled, nowMs)) return spelled
    const exact = this.#exact.get(key)
    if (exact !== undefined && isInForce(exact, nowMs)) return exact
    if (this.#hasOnlyExactKeys) return undefined
    const accepts = (entry: OverrideEntry) => isInForce(entry, nowMs)
    return this.#findNetwork(key, accepts, exactKey) ?? this.#patterns.find(key, accepts, exactKey)
  }

  #findNetwork(key: string, accepts: (entry: OverrideEntry) => boolean, exactKey?: string) {
    if (this.#networks.isEmpty) return undefined
    const find = (text: string) => {
      const network = parseNetwork(
        text.startsWith(FALLBACK_MARK) ? text.slice(FALLBACK_MARK.length) : text,
      )
      return network && this.#networks.find(network, accepts)
    }
    const ofAddress = exactKey === undefined ? undefined : find(exactKey)
    const bits = ofAddress && parseNetwork(ofAddress.override.key)?.bits
    return bits !== undefined && bits > CLIENT_PREFIX.v6 ? ofAddress : (find(key) ?? ofAddress)
  }
}

/** The key as it is written, and as requests spell it. Some editors save accents as separate characters. */
function spellingsOf(rule: RuleDefinition, key: string): readonly string[] {
  const exact = exactCanonicalKey(rule, key)
  return exact === key && !NOT_ASCII.test(key) ? [key] : [exact, key.normalize(), key]
}

/** Whether the key of an override stands for many keys. */
export function isPattern(key: string): boolean {
  return key.includes('*') || (key.includes('/') && parseNetwork(key) !== undefined)
}

const NOT_ASCII = /[\x80-\uffff]/

/** Finds the pattern with the most text that matches a key, of equal ones the first. */
export class PatternTable<Value> {
  /** In the order of precedence. The index has their positions. */
  readonly #values: readonly Value[]
  readonly #index: PatternIndex<number>

  constructor(patterns: readonly (readonly [pattern: string, value: Value])[]) {
    const ordered = patterns
      .map(([pattern, value]) => ({ pattern, value, length: literalText(pattern).length }))
      .sort((a, b) => b.length - a.length)
    this.#values = ordered.map(({ value }) => value)
    this.#index = new PatternIndex(ordered.map(({ pattern }, rank) => [pattern, rank]))
  }

  /** With `otherKey`, a pattern may match either of them. */
  find(key: string, accepts: (value: Value) => boolean, otherKey?: string): Value | undefined {
    let ranks = this.#index.matching(key)
    if (otherKey !== undefined)
      ranks = ranks.concat(this.#index.matching(otherKey)).sort((a, b) => a - b)
    return ranks.map((rank) => this.#values[rank] as Value).find(accepts)
  }
}
