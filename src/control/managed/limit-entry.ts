import { createHash } from 'node:crypto'
import { ENTRY_ID_LENGTH } from '../../../cluster/entries/entry-id.ts'
import { quote } from '../../base/documents/diagnostic.ts'
import { isPattern } from '../../rules/book/override-table.ts'
import { areTooLongForName } from '../../rules/book/rule-counters.ts'
import type { LimitSet, RuleDefinition } from '../../rules/definition.ts'
import type { OverrideShape, RuleShape, RulesShape } from '../../rules/validation/schema.ts'
import { parseExpiry, parseTimestamp } from '../../rules/values/timestamp.ts'
import { isBlock } from './blocks.ts'
import { withValidBillingDays } from './stored-billing-days.ts'

/** A part of a rules file that an operator sets at run time. It is stored and replicated as JSON. */
export type LimitEntry = KeyEntry | HashedKeyEntry | RuleLimitsEntry | RuleEntry | TierEntry

type Limits = OverrideShape['limits']

/** The limits of one key, or of all keys that match a pattern or belong to a network. */
export interface KeyEntry {
  readonly rule: string
  readonly key: string
  readonly limits: Limits
  readonly expires?: string
  readonly billing_day?: string
  /** What applies when these limits end, in this order: see `later-limits.ts`. */
  readonly afterwards?: readonly LaterLimits[]
}

export type LaterLimits = Pick<KeyEntry, 'limits' | 'expires' | 'billing_day'>

/** The limits of one key whose text is not stored; see `LimitIds.hashOf`. */
export interface HashedKeyEntry extends Omit<KeyEntry, 'key'> {
  readonly key_hash: string
}

/** Other limits for a rule of the file. */
export interface RuleLimitsEntry {
  readonly rule: string
  readonly limits: Limits
}

/** A complete rule: a new one, or one in the place of a rule of the file. */
export type RuleEntry = RuleShape

export interface TierEntry {
  readonly tier: string
  readonly limits: Limits
}

/** The rules and tiers of a file as they are written. */
export type FileShape = Omit<RulesShape, 'overrides'>

/** What an entry changes. There is at most one entry for each. */
export interface Target {
  readonly kind: 'key' | 'rule' | 'tier'
  /** The rule, or the tier. */
  readonly name: string
  /** Only for the limits of a key. */
  readonly key?: string
  /** Instead of the key, if its text is not known. */
  readonly keyHash?: string
}

/** The properties of a rule that determine the form of its keys. */
export type KeyedRule = Pick<RuleDefinition, 'name' | 'key'>

/** Undefined without a value, and for entries of a later release that this one does not know. */
export function parseEntry(value: string | null | undefined): LimitEntry | undefined {
  if (typeof value !== 'string') return undefined
  let entry: unknown
  try {
    entry = JSON.parse(value)
  } catch {
    return undefined
  }
  if (typeof entry !== 'object' || entry === null) return undefined
  const { rule, name, tier, key = '', afterwards = [] } = entry as Readonly<Record<string, unknown>>
  const isKnown = typeof (rule ?? name ?? tier) === 'string' && typeof key === 'string'
  if (!isKnown || !Array.isArray(afterwards)) return undefined
  return withValidBillingDays(
    name === undefined ? entry : withoutDeletedSettings(entry),
  ) as LimitEntry
}

/**
 * Rules that releases up to 0.8.0 have stored can have two more settings, and the policy `majority`. With
 * them, the rule would be invalid and limit nothing. The stored text stays as it is, because nodes compare it.
 */
function withoutDeletedSettings(rule: object): object {
  const {
    decided_by: _by,
    partition_weights: _weights,
    ...others
  } = rule as Record<string, unknown>
  return others.on_partition === 'majority' ? { ...others, on_partition: 'share' } : others
}

/** Equal limits of a key have equal texts, whatever the order of their properties was. */
export function entryText(entry: LimitEntry): string {
  if (!isOfOneKey(entry)) return JSON.stringify(entry)
  const ofKey = entry as Partial<KeyEntry & HashedKeyEntry>
  const { rule, key, key_hash, limits, billing_day } = ofKey
  const expires = ofKey.expires && exactTime(ofKey.expires)
  const mayEnd = expires || isBlock(limits)
  const afterwards = mayEnd && ofKey.afterwards?.length ? ofKey.afterwards : undefined
  return JSON.stringify({ rule, key, key_hash, limits, expires, billing_day, afterwards })
}

/** A day becomes the time at which it ends. */
function exactTime(expires: string): string {
  const atMs = parseTimestamp(expires) === undefined ? parseExpiry(expires) : undefined
  return atMs === undefined ? expires : new Date(atMs).toISOString()
}

export function targetOf(entry: LimitEntry): Target {
  if (isKeyEntry(entry)) return { kind: 'key', name: entry.rule, key: entry.key }
  if ('key_hash' in entry) return { kind: 'key', name: entry.rule, keyHash: entry.key_hash }
  if ('name' in entry) return { kind: 'rule', name: entry.name }
  if ('rule' in entry) return { kind: 'rule', name: entry.rule }
  return { kind: 'tier', name: entry.tier }
}

/** The inverse of `targetOf`. */
export function propertiesOf({ kind, name, key, keyHash }: Target): object {
  return {
    [kind === 'tier' ? 'tier' : 'rule']: name,
    ...(key !== undefined && { key }),
    ...(keyHash !== undefined && { key_hash: keyHash }),
  }
}

export function isKeyEntry(entry: LimitEntry): entry is KeyEntry {
  return 'rule' in entry && 'key' in entry
}

/** Whether the entry has a key, as text or as a hash. */
export function isOfOneKey(entry: LimitEntry): entry is KeyEntry | HashedKeyEntry {
  return 'rule' in entry && ('key' in entry || 'key_hash' in entry)
}

/** `rule per-user`, `key "acme" of rule per-user` */
export function describeTarget({ kind, name, key, keyHash }: Target): string {
  if (keyHash !== undefined) return `the key with the hash ${keyHash} of rule ${name}`
  return key === undefined ? `${kind} ${name}` : `key ${quote(key)} of rule ${name}`
}

/** The id of the only entry with this kind and these names. */
export function hashedId(kind: string, ...names: readonly string[]): string {
  const text = [kind, ...names].join('\0')
  const hash = createHash('sha256').update(text).digest('base64url')
  // Removes leading hyphens, because the command line would read such an id as an option.
  return hash.replace(/^-+/, '').slice(0, ENTRY_ID_LENGTH)
}

/**
 * Whether the limits can change without new rules. Those of patterns and networks cannot, and
 * neither can those of keys whose counts need a table of their own.
 */
export function isSingleKey(
  rule: KeyedRule,
  entry: KeyEntry | HashedKeyEntry,
  limits: LimitSet,
): boolean {
  if (isKeyEntry(entry) && isPattern(entry.key)) return false
  return !areTooLongForName(rule.name, limits)
}
