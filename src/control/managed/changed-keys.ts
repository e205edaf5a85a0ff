import { isIPv4 } from 'node:net'
import type { OwnLimits, RuleBook } from '../../rules/book/rule-book.ts'
import { countsTiersApart } from '../../rules/definition.ts'
import { canonicalKey } from '../../rules/matching/key-template.ts'
import type { EntryWrite } from '../store/entry-store.ts'
import { isOfOneKey, parseEntry } from './limit-entry.ts'
import type { ManagedLimits } from './managed-limits.ts'

/**
 * The keys of rules with tiers that get or lose limits of their own by these writes. Keys whose
 * limits change the rules are left out: the new rules show them.
 */
export function* changedKeysOfTiers(
  writes: Iterable<EntryWrite>,
  limits: ManagedLimits,
  book: RuleBook,
): Generator<OwnLimits, void> {
  const tiered = book.definitions.filter(countsTiersApart)
  // Compares the start of the text, because most of a million entries may belong to other rules.
  const starts = tiered.map(({ name }) => `{"rule":${JSON.stringify(name)},"key`)
  if (starts.length === 0) return
  for (const { id, value } of writes) {
    const text = value ?? limits.formerValue(id)
    const entry = starts.some((start) => text?.startsWith(start)) ? parseEntry(text) : undefined
    if (entry === undefined || !isOfOneKey(entry) || limits.changes.has(id)) continue
    const { rule } = entry
    // The limits of an address also apply to its network of one address.
    if ('key' in entry && isIPv4(entry.key)) yield { rule, key: `${entry.key}/32`, isExact: true }
    yield 'key' in entry
      ? { rule, key: canonicalKey(limits.rule(rule), entry.key), isExact: true }
      : { rule, key: entry.key_hash, isExact: false }
  }
}
