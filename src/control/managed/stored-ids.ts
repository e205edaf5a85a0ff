import { addressOfNetwork } from '../../rules/matching/ip-address.ts'
import type { EntryStore } from '../store/entry-store.ts'
import { isKeyEntry, type KeyedRule, parseEntry, type Target, targetOf } from './limit-entry.ts'
import type { LimitIds } from './limit-ids.ts'

/** An entry whose key may contain an IPv6 address or a path. */
const MAY_HAVE_SPELLINGS = /"key":"[^"]*?(?:\/|(?::|%3A)[\da-f]{0,4}(?::|%3A))/i

/**
 * Finds the entry of a key. Limits are stored under the id of the address or path that the operator has
 * written. They apply to all addresses of its visitor, and to all spellings of a loose path. Each of these
 * also changes or removes them.
 */
export class StoredIds {
  readonly #store: Pick<EntryStore, 'get'>
  readonly #ids: Pick<LimitIds, 'idOf' | 'exactIdOf'>
  /** The id of a key and those of its spellings that have had entries, by each of these ids. */
  readonly #related = new Map<string, string[]>()

  constructor(store: Pick<EntryStore, 'get'>, ids: Pick<LimitIds, 'idOf' | 'exactIdOf'>) {
    this.#store = store
    this.#ids = ids
  }

  /** The id of the entry that applies. Without one: `isExact` gives that of this spelling. */
  idOf(target: Target, rule: KeyedRule, isExact = false): string {
    const id = this.#ids.idOf(target, rule)
    const exact = this.#ids.exactIdOf(target, rule)
    const related = this.#related.get(id)
    if (exact === undefined && related === undefined) return id
    const isStored = (one: string) => this.#isStored(one)
    const stored = [exact ?? id, id].find(isStored) ?? related?.find(isStored)
    return stored ?? (isExact ? exact : undefined) ?? id
  }

  /** The id that a change gets. That of `192.0.2.3/32` changes the limits of `192.0.2.3`, which have precedence. */
  idToChange(target: Target, rule: KeyedRule, isExact: boolean): string {
    const key = target.key === undefined ? undefined : addressOfNetwork(target.key)
    const ofAddress = key && this.idOf({ ...target, key }, rule)
    return ofAddress && this.#isStored(ofAddress) ? ofAddress : this.idOf(target, rule, isExact)
  }

  #isStored(id: string): boolean {
    return typeof this.#store.get(id)?.value === 'string'
  }

  /** Call it for each write. Returns the ids whose keys may now have other limits. */
  onWrite(storedId: string, value: string | null, ruleNamed: (name: string) => KeyedRule) {
    const known = this.#related.get(storedId)
    if (known !== undefined) return known
    const entry = value !== null && MAY_HAVE_SPELLINGS.test(value) ? parseEntry(value) : undefined
    if (entry === undefined || !isKeyEntry(entry)) return [storedId]
    const id = this.#ids.idOf(targetOf(entry), ruleNamed(entry.rule))
    if (id === storedId) return [id]
    const related = this.#related.get(id) ?? [id]
    // Sorted, so that all nodes choose the same one of several entries.
    const next = related.findIndex((one) => one > storedId)
    related.splice(next < 0 ? related.length : next, 0, storedId)
    this.#related.set(id, related).set(storedId, related)
    return related
  }
}
