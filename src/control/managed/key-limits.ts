import type { KeyLimit, KeyLimits } from '../../rules/book/run-time-limits.ts'
import type { EntryStore } from '../store/entry-store.ts'
import {
  type HashedKeyEntry,
  isOfOneKey,
  type KeyEntry,
  type KeyedRule,
  parseEntry,
} from './limit-entry.ts'
import type { LimitIds } from './limit-ids.ts'

type Compile = (entry: KeyEntry | HashedKeyEntry) => KeyLimit | undefined

/**
 * Maximum number of cached key notations. A lookup that misses the cache takes a few microseconds.
 */
const KEPT_MAX = 262_144

/** What the store has for a key at present. */
interface Slot {
  readonly limit: KeyLimit | undefined
  isStale: boolean
}

/**
 * The limits of single keys. Only the store holds all of them, because it needs little memory for a
 * million. This class looks them up for checks, and caches the results.
 */
export class StoredKeyLimits {
  readonly #store: Pick<EntryStore, 'get'>
  readonly #ids: Pick<LimitIds, 'idOf'>
  readonly #compile: Compile
  readonly #keptMax: number
  /** By the id of the entry. */
  readonly #slots = new Map<string, Slot>()
  readonly #rules = new Map<string, RecentKeys>()
  /** The number of notations that were read since the last `#clear`. One key can have many. */
  #notations = 0

  /** `compile` returns undefined for entries that are not about a single key. */
  constructor(
    store: Pick<EntryStore, 'get'>,
    ids: Pick<LimitIds, 'idOf'>,
    compile: Compile,
    keptMax = KEPT_MAX,
  ) {
    this.#store = store
    this.#ids = ids
    this.#compile = compile
    this.#keptMax = keptMax
  }

  ofRule(rule: KeyedRule): KeyLimits {
    const known = this.#rules.get(rule.name)
    const keys = known ?? new RecentKeys((key) => this.#read(rule, key))
    this.#rules.set(rule.name, keys)
    return keys
  }

  /** Call it when an entry has changed. */
  onChange(id: string): void {
    const slot = this.#slots.get(id)
    if (slot === undefined) return
    slot.isStale = true
    this.#slots.delete(id)
  }

  #read(rule: KeyedRule, key: string): Slot {
    if (this.#notations === this.#keptMax) this.#clear()
    this.#notations += 1
    const id = this.#ids.idOf({ kind: 'key', name: rule.name, key }, rule)
    const known = this.#slots.get(id)
    if (known !== undefined) return known
    const entry = parseEntry(this.#store.get(id)?.value)
    const limit = entry !== undefined && isOfOneKey(entry) ? this.#compile(entry) : undefined
    const slot = { limit, isStale: false }
    this.#slots.set(id, slot)
    return slot
  }

  #clear(): void {
    this.#notations = 0
    this.#slots.clear()
    for (const keys of this.#rules.values()) keys.clear()
  }
}

/** The keys of a rule as requests write them. Several notations can mean the same key. */
class RecentKeys implements KeyLimits {
  readonly #slots = new Map<string, Slot>()
  readonly #read: (key: string) => Slot

  constructor(read: (key: string) => Slot) {
    this.#read = read
  }

  find(key: string): KeyLimit | undefined {
    const known = this.#slots.get(key)
    if (known !== undefined && !known.isStale) return known.limit
    const slot = this.#read(key)
    this.#slots.set(key, slot)
    return slot.limit
  }

  clear(): void {
    this.#slots.clear()
  }
}
