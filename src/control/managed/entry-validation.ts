import { utf8Length } from '../../../crdt/utf8.ts'
import {
  describeValue,
  errorAt,
  quote,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { KEY_BYTES_MAX } from '../../core/limiter/check.ts'
import { areTooLongForRule, sharedTableOf } from '../../rules/book/shared-counter.ts'
import type { LimitSet } from '../../rules/definition.ts'
import { findMatchErrors } from '../../rules/validation/match-errors.ts'
import { validateRules } from '../../rules/validation/validate.ts'
import { applyChanges, shapeOf, withoutOverrides } from './effective-rules.ts'
import { combined, findLaterShapeError, withoutLater } from './later-limits.ts'
import {
  type FileShape,
  type HashedKeyEntry,
  isKeyEntry,
  isOfOneKey,
  isSingleKey,
  type KeyEntry,
  type LimitEntry,
  type RuleLimitsEntry,
  targetOf,
} from './limit-entry.ts'
import type { ManagedLimits } from './managed-limits.ts'
import { NEEDS_TEXT, type RuleChange, withLimits, withPlace } from './merged-rules.ts'

/** An entry that fits the rules, or all errors in it. */
export type ValidatedEntry =
  | {
      readonly type: 'valid'
      readonly entry: LimitEntry
      readonly id: string
      /** Present if the entry sets the limits of a single key, which leaves the rules unchanged. */
      readonly keyLimits?: LimitSet
    }
  | InvalidEntry

interface InvalidEntry {
  readonly type: 'invalid'
  readonly errors: readonly UnlocatedError[]
}

/** Maximum number of entries that change the rules. Each makes further changes slower. */
const RULE_CHANGES_MAX = 10_000

/**
 * Validates values as if they stood in a rules file, with the same errors. The path of an error is
 * relative to its value. No two values may be for the same key, rule or tier. In large batches, a
 * key takes a few microseconds.
 */
export function validateEntries(
  inputs: readonly unknown[],
  limits: ManagedLimits,
): readonly ValidatedEntry[] {
  const results: ValidatedEntry[] = []
  const values = [...inputs]
  const keys: number[] = []
  const changes: number[] = []
  for (const [index, value] of values.entries()) {
    const kind = kindOf(value)
    const errors = [
      ...findShapeErrors(value, kind),
      ...findHashErrors(value, limits),
      ...findLengthErrors(value),
      ...findMatchErrors([], value),
    ]
    if (errors.length === 0 && kind === 'rule limits') {
      values[index] = withDefinition(value as RuleLimitsEntry, limits)
    }
    if (errors.length > 0) results[index] = { type: 'invalid', errors }
    else (kind === 'key' ? keys : changes).push(index)
  }
  const entriesAt = (indexes: readonly number[]) => indexes.map((index) => values[index])
  const entries = entriesAt(keys) as (KeyEntry | HashedKeyEntry)[]
  const validKeys = validateKeys(entries.map(withoutLater).map(withText), shapeOf(limits.book))
  for (const [at, result] of validKeys.entries()) {
    const index = keys[at] as number
    const entry = entries[at] as KeyEntry | HashedKeyEntry
    const laterErrors = result.type === 'valid' ? findLaterErrors(entry, limits) : []
    if (result.type === 'invalid') results[index] = result
    else if (laterErrors.length > 0) results[index] = { type: 'invalid', errors: laterErrors }
    else if (isSingleKey(limits.rule(entry.rule), entry, result.limits)) {
      const id = limits.idOf(targetOf(entry))
      results[index] = { type: 'valid', entry, id, keyLimits: result.limits }
    } else if (limits.hashesKeys || 'key_hash' in entry) {
      const errors = [errorAt('malformed_value', [], 'value', NEEDS_TEXT)]
      results[index] = { type: 'invalid', errors }
    } else changes.push(index)
  }
  const validChanges = validateChanges(entriesAt(changes) as LimitEntry[], limits)
  for (const [at, result] of validChanges.entries()) results[changes[at] as number] = result
  return results
}

/** What to store for a valid entry, in place of the `stored` value: see `combined`. */
export function entryToStore(
  entry: LimitEntry,
  stored: string | null | undefined,
  limits: ManagedLimits,
): LimitEntry {
  const present = isOfOneKey(entry) ? limits.presentEntry(stored) : undefined
  const isInForce = present !== undefined && isOfOneKey(present) && !limits.isExpired(present)
  return isInForce && isOfOneKey(entry) ? combined(present, entry, limits.nowMs()) : entry
}

function findLaterErrors(
  entry: KeyEntry | HashedKeyEntry,
  { book }: ManagedLimits,
): readonly UnlocatedError[] {
  if (entry.afterwards === undefined) return []
  const shapeError = findLaterShapeError(entry)
  if (shapeError !== undefined) return [shapeError]
  const { rule, key } = withText(entry)
  return entry.afterwards.flatMap((later, index) => {
    const [result] = validateKeys([{ rule, key, ...later }], shapeOf(book))
    const errors = result?.type === 'invalid' ? result.errors : []
    return errors.map((error) => ({ ...error, path: ['afterwards', `${index}`, ...error.path] }))
  })
}

/**
 * Warms up the validation at the start. Its first run takes a tenth of a second, in which the node
 * could not answer checks.
 */
export function prepareValidation(limits: ManagedLimits): void {
  const sample = { rule: '', key: 'sample', limits: 'unlimited' } as const
  validateEntries([sample], limits)
  limits.compile(sample.limits)
}

type Kind = 'key' | 'rule' | 'rule limits' | 'tier'

function kindOf(value: unknown): Kind {
  const has = (name: string) =>
    typeof value === 'object' && value !== null && Object.hasOwn(value, name)
  if (has('name')) return 'rule'
  if (has('rule')) return has('key') || has('key_hash') ? 'key' : 'rule limits'
  return has('tier') ? 'tier' : 'key'
}

function findHashErrors(value: unknown, { ids }: ManagedLimits): readonly UnlocatedError[] {
  const { key_hash: hash } = Object(value) as Readonly<Record<string, unknown>>
  if (hash === undefined || (typeof hash === 'string' && ids.isHash(hash))) return []
  const message = `key_hash ${describeValue(hash)} was not made with the secret of this cluster: set "key" to the text of the key`
  return [errorAt('malformed_value', ['key_hash'], 'value', message)]
}

/** No check has a longer key, so the limits would have no effect. */
function findLengthErrors(value: unknown): readonly UnlocatedError[] {
  const { key } = Object(value) as Readonly<Record<string, unknown>>
  // Measures the composed form of accents (NFC), which is shorter, because a check may use that
  // one.
  const bytes = typeof key === 'string' ? utf8Length(key.normalize()) : 0
  if (bytes <= KEY_BYTES_MAX) return []
  const message = `the key has ${bytes} bytes, and those of checks have at most ${KEY_BYTES_MAX}: write it as the checks do`
  return [errorAt('too_long', ['key'], 'value', message)]
}

/** Puts the hash in the place of the key, because the schema of a rules file has no `key_hash`. */
function withText(entry: KeyEntry | HashedKeyEntry): KeyEntry {
  if (!('key_hash' in entry) || 'key' in entry) return entry as KeyEntry
  const { key_hash: key, ...others } = entry
  return { ...others, key }
}

/** A rule that was defined at run time keeps its other properties. */
export function withDefinition(entry: RuleLimitsEntry, limits: ManagedLimits): LimitEntry {
  const defined = limits.changes.get(limits.idOf(targetOf(entry)))
  return defined !== undefined && 'name' in defined ? withLimits(defined, entry) : entry
}

/** The properties of entries that no part of a rules file has in this form. */
const PROPERTIES: Partial<Record<Kind, readonly [subject: string, ...others: string[]]>> = {
  'rule limits': ['rule', 'limits', 'key', 'reason'],
  tier: ['tier', 'limits', 'reason'],
}

/** Finds errors that the schema of a rules file cannot find. */
function findShapeErrors(value: unknown, kind: Kind): readonly UnlocatedError[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    const message = `a limit must be a mapping with rule, key and limits, not ${describeValue(value)}`
    return [errorAt('wrong_type', [], 'value', message)]
  }
  const known = PROPERTIES[kind]
  if (known === undefined) return []
  const [subject] = known
  const name: unknown = (value as Readonly<Record<string, unknown>>)[subject]
  const errors = Object.keys(value).flatMap((property): UnlocatedError[] => {
    if (known.includes(property)) return []
    const message = `unknown property ${quote(property)} ${suggestion(property, known)}`
    return [errorAt('unknown_property', [property], 'key', message)]
  })
  if (typeof name === 'string') return errors
  const message = `${subject} must be the name of a ${subject}, not ${describeValue(name)}`
  return [errorAt('wrong_type', [subject], 'value', message), ...errors]
}

type ValidatedKey = { readonly type: 'valid'; readonly limits: LimitSet } | InvalidEntry

/** Validates the limits of keys as the overrides of a file. */
function validateKeys(entries: readonly KeyEntry[], rules: FileShape): readonly ValidatedKey[] {
  if (entries.length === 0) return []
  const { definition, errors } = validateRules({ ...rules, overrides: [...entries] }, 'value')
  if (definition !== undefined)
    return definition.overrides.map(({ limits }) => ({ type: 'valid', limits }))
  const errorsOf = new Map<string, UnlocatedError[]>()
  for (const error of errors) {
    const [list, index = '', ...path] = error.path
    if (list !== 'overrides' || index === '') continue
    errorsOf.set(index, [...(errorsOf.get(index) ?? []), { ...error, path }])
  }
  if (errorsOf.size === 0) {
    if (entries.length === 1) return [{ type: 'invalid', errors: errors.map(withPlace) }]
    const middle = entries.length >> 1
    return [entries.slice(0, middle), entries.slice(middle)].flatMap((half) => {
      return validateKeys(half, rules)
    })
  }
  const others = entries.filter((_, index) => !errorsOf.has(`${index}`))
  const validated = validateKeys(others, rules).values()
  return entries.map((_, index): ValidatedKey => {
    const own = errorsOf.get(`${index}`)
    return own === undefined
      ? (validated.next().value as ValidatedKey)
      : { type: 'invalid', errors: own }
  })
}

/** Applies changes of the rules together with those in force, to see which of them fit. */
function validateChanges(
  entries: readonly LimitEntry[],
  limits: ManagedLimits,
): readonly ValidatedEntry[] {
  if (entries.length === 0) return []
  const added = entries.map((entry) => ({ id: limits.idOf(targetOf(entry)), entry }))
  const ids = new Set(added.map(({ id }) => id))
  const others = [...limits.changes].flatMap(([id, entry]) => (ids.has(id) ? [] : [{ id, entry }]))
  if (others.length + added.length > RULE_CHANGES_MAX) {
    const message = `at most ${RULE_CHANGES_MAX} rules, tiers, patterns and networks can be set at run time: use the rules file`
    const errors = [errorAt('too_many_tables', [], 'value', message)]
    return entries.map(() => ({ type: 'invalid', errors }))
  }
  const context = entries.every(isKeyEntry) ? oneForEachTable(others, limits) : others
  const { refused } = applyChanges(withoutOverrides(limits.file), [...context, ...added], limits)
  return added.map(({ id, entry }): ValidatedEntry => {
    const errors = refused.get(id)
    return errors === undefined ? { type: 'valid', entry, id } : { type: 'invalid', errors }
  })
}

/**
 * Patterns and networks affect each other only by the key tables that they need. So one of each table
 * stands for the others, and an import does not validate all earlier lines again for each batch.
 */
function oneForEachTable(changes: readonly RuleChange[], limits: ManagedLimits): RuleChange[] {
  const rules = new Map(limits.book.definitions.map((rule) => [rule.name, rule]))
  const tables = new Set<string>()
  return changes.filter(({ id, entry }) => {
    if (!isKeyEntry(entry) || limits.refused.has(id)) return true
    const [rule, compiled] = [rules.get(entry.rule), limits.compile(entry.limits)]
    if (rule === undefined || compiled === undefined || areTooLongForRule(rule, compiled))
      return true
    const table = `${rule.name} ${sharedTableOf(compiled)}`
    return !tables.has(table) && tables.add(table)
  })
}
