import { SHARED_TABLES_MAX } from '../../core/limiter/check-validation.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { KeyLimit, KeyLimits } from '../../rules/book/run-time-limits.ts'
import type { OverrideDefinition } from '../../rules/definition.ts'
import { compileLimits } from '../../rules/loading/compile.ts'
import type { LimitsShape } from '../../rules/validation/schema.ts'
import { validateLimits } from '../../rules/validation/validate.ts'
import { parseExpiry } from '../../rules/values/timestamp.ts'
import type { EntryStore, EntryWrite } from '../store/entry-store.ts'
import { parseGrant } from './grants/grant.ts'
import { GrantIndex } from './grants/grant-index.ts'
import { StoredKeyLimits } from './key-limits.ts'
import { nextEntry } from './later-limits.ts'
import {
  type FileShape,
  type HashedKeyEntry,
  isKeyEntry,
  isOfOneKey,
  isSingleKey,
  type KeyEntry,
  type KeyedRule,
  type LimitEntry,
  parseEntry,
} from './limit-entry.ts'
import type { LimitIds } from './limit-ids.ts'
import { StoredIds } from './stored-ids.ts'

/**
 * Matches most entries: one limit for a key without special characters. The index needs only the
 * rule and the limits, and parsing a million entries as JSON would take seconds.
 */
const PLAIN_KEY =
  /^\{"rule":"([^"\\]+)","key(_hash)?":"[^"\\*/]+","limits":("\w+"|\[\{[^{}]*\}\])[,}]/

/** The entries by their effect: on single keys, or on the rules themselves. */
export class LimitIndex {
  /** The entries that change the rules. */
  readonly changes = new Map<string, LimitEntry>()
  /**
   * For each rule that has had limits of single keys: the distinct limits as JSON, up to
   * `SHARED_TABLES_MAX` of them.
   */
  readonly #limitTexts = new Map<string, Set<string>>()
  #hasTexts = false
  /** The ids of entries that are no limits, such as rollouts. */
  readonly others = new Set<string>()
  readonly grants: GrantIndex
  readonly ids: StoredIds
  readonly #rules: ReadonlyMap<string, KeyedRule>
  readonly #compiled: CompiledLimits
  readonly #keys: StoredKeyLimits
  /**
   * Summarizes what the index uses of the rules. If new rules have another form, it must be
   * rebuilt.
   */
  readonly form: string

  /** `book`: the rules that determine the form of the keys. */
  constructor(
    book: RuleBook,
    store: Pick<EntryStore, 'get'>,
    ids: Pick<LimitIds, 'idOf' | 'exactIdOf'>,
  ) {
    this.form = formOf(book)
    this.#rules = new Map(book.definitions.map((rule) => [rule.name, rule]))
    this.grants = new GrantIndex(ids, (name) => this.rule(name))
    this.#compiled = new CompiledLimits(defaultAlgorithm(book))
    this.ids = new StoredIds(store, ids)
    this.#keys = new StoredKeyLimits(store, this.ids, (entry) => this.#singleKeyLimit(entry))
  }

  /** A rule that does not exist (yet) has keys in their plain form. */
  rule(name: string): KeyedRule {
    return this.#rules.get(name) ?? { name }
  }

  /** The rules that have had limits of single keys. */
  get rulesWithKeys(): readonly string[] {
    return [...this.#limitTexts.keys()]
  }

  /**
   * The number of distinct limits that single keys of the rule have had, up to `SHARED_TABLES_MAX`.
   */
  differentLimits(rule: string): number {
    return this.#limitTexts.get(rule)?.size ?? 0
  }

  /** Whether an entry has the text of a key. */
  get hasTexts(): boolean {
    return this.#hasTexts || [...this.changes.values()].some(isKeyEntry)
  }

  /** Undefined if the rule has never had limits of single keys. */
  keysOf(rule: string): KeyLimits | undefined {
    return this.#limitTexts.has(rule) ? this.#keys.ofRule(this.rule(rule)) : undefined
  }

  /** Call it for each new write of an entry. Returns whether the rules change. */
  set({ id, value }: EntryWrite): boolean {
    for (const one of this.ids.onWrite(id, value, (name) => this.rule(name)))
      this.#keys.onChange(one)
    const hadChange = this.changes.delete(id)
    this.others.delete(id)
    const grant = parseGrant(value)
    this.grants.set(id, grant)
    if (grant?.key !== undefined) this.#hasTexts = true
    if (value === null) return hadChange
    const hasLaterLimits = value.includes('"afterwards":')
    const [, plainRule, hash, limits = ''] = PLAIN_KEY.exec(value) ?? []
    if (plainRule !== undefined && !hasLaterLimits) {
      if (hash === undefined) this.#hasTexts = true
      this.#addLimits(plainRule, limits)
      return hadChange
    }
    const entry = parseEntry(value)
    if (entry === undefined) {
      this.others.add(id)
      return hadChange
    }
    if (isOfOneKey(entry) && this.#singleKeyLimit(entry) !== undefined) {
      if (isKeyEntry(entry)) this.#hasTexts = true
      for (let one: typeof entry | undefined = entry; one !== undefined; one = nextEntry(one))
        this.#addLimits(entry.rule, JSON.stringify(one.limits))
      return hadChange
    }
    this.changes.set(id, entry)
    return true
  }

  #addLimits(rule: string, text: string): void {
    const texts = this.#limitTexts.get(rule)
    if (texts === undefined) this.#limitTexts.set(rule, new Set([text]))
    else if (texts.size < SHARED_TABLES_MAX) texts.add(text)
  }

  /** The entry as an override of the rules. Undefined if its limits are not valid. */
  toOverride(entry: KeyEntry | HashedKeyEntry): OverrideDefinition | undefined {
    const { rule, limits, expires } = entry
    const key = isKeyEntry(entry) ? entry.key : entry.key_hash
    const compiled = this.#compiled.get(limits)
    const expiresMs = expires === undefined ? undefined : parseExpiry(expires)
    const billingDay = entry.billing_day
    return compiled && { rule, key, limits: compiled.limits, expiresMs, billingDay }
  }

  /** Undefined if the limits change the rules, or are not valid. */
  #singleKeyLimit(entry: KeyEntry | HashedKeyEntry): KeyLimit | undefined {
    const { limits, expires, billing_day: billingDay } = entry
    const compiled = this.#compiled.get(limits)
    if (compiled === undefined) return undefined
    if (!isSingleKey(this.rule(entry.rule), entry, compiled.limits)) return undefined
    const expiresMs = expires === undefined ? undefined : parseExpiry(expires)
    const next = nextEntry(entry)
    if (expiresMs === undefined && billingDay === undefined && next === undefined) return compiled
    const afterwards = next && this.#singleKeyLimit(next)
    if (expiresMs !== undefined && next !== undefined && afterwards === undefined) return undefined
    return { limits: compiled.limits, expiresMs, billingDay, afterwards }
  }
}

export function formOf(book: RuleBook): string {
  const keys = book.definitions.map(({ name, key }) => [name, key?.parts])
  return JSON.stringify([defaultAlgorithm(book), ...keys])
}

export function defaultAlgorithm({ shape }: RuleBook): string {
  return (shape as FileShape | undefined)?.defaults?.algorithm ?? 'token-bucket'
}

/** Maximum number of different limits that are kept. Beyond it, equal limits may be compiled again. */
const KEPT_MAX = 65_536

/**
 * Compiles the limits of keys. Equal limits share one object, because a million keys often have only
 * a few plans.
 */
class CompiledLimits {
  readonly #algorithm: string
  readonly #kept = new Map<string, KeyLimit>()

  /** `algorithm`: that of limits that do not set one. */
  constructor(algorithm: string) {
    this.#algorithm = algorithm
  }

  /** Returns undefined if the limits are not valid. Another node may know more kinds of limits. */
  get(limits: unknown): KeyLimit | undefined {
    const text = JSON.stringify(limits)
    const kept = this.#kept.get(text)
    if (kept !== undefined) return kept
    if (validateLimits(limits, this.#algorithm).length > 0) return undefined
    const compiled = compileLimits(limits as LimitsShape, this.#algorithm)
    const limit = { limits: compiled, expiresMs: undefined }
    if (this.#kept.size < KEPT_MAX) this.#kept.set(text, limit)
    return limit
  }
}
