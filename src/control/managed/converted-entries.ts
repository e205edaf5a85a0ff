import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import type { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { ConvertedEntries } from '../store/entry-log.ts'
import { shapeOf } from './effective-rules.ts'
import { entryIdOf, parseGrant } from './grants/grant.ts'
import { isKeyEntry, type KeyedRule, parseEntry, targetOf } from './limit-entry.ts'
import type { LimitIds } from './limit-ids.ts'
import { mergeRules, type RuleChange } from './merged-rules.ts'

/**
 * Gives entries new ids after the cluster's secret has changed. All nodes do the same with theirs, so
 * the stamps stay. Limits of which only the hash of the key was stored are lost.
 */
export function convertEntries(
  former: EntryVersions,
  file: RuleBook,
  ids: LimitIds,
): ConvertedEntries {
  const rules = rulesWith(former, file)
  const writes: EntryWrite[] = []
  let lost = 0
  for (const write of former.all()) {
    const value = write.value ?? formerValue(former, write.id)
    const entry = parseEntry(value)
    const grant = parseGrant(value)
    const { key_hash: hash } = (entry ?? grant ?? {}) as { readonly key_hash?: string }
    if (hash !== undefined) {
      // The name of the secret in a log may be damaged. Each hash has its own.
      if (ids.isHash(hash)) writes.push(write)
      else if (write.value !== null && former.table.get(write.id)?.value === write.value) lost += 1
    } else if (grant !== undefined) {
      const rule = rules.get(grant.rule) ?? { name: grant.rule }
      writes.push({ ...write, id: entryIdOf(grant, rule, ids) })
    } else if (entry === undefined || !isKeyEntry(entry)) writes.push(write)
    else {
      const rule = rules.get(entry.rule) ?? { name: entry.rule }
      const target = targetOf(entry)
      writes.push({ ...write, id: ids.exactIdOf(target, rule) ?? ids.idOf(target, rule) })
    }
  }
  return { writes, lost }
}

/**
 * Returns an earlier value of a removed entry, which shows the key, rule or tier that it was for.
 */
function formerValue(versions: EntryVersions, id: string): string | undefined {
  return versions.historyOf(id).find(({ write }) => write.value !== null)?.write.value ?? undefined
}

/** The rules that determine the form of keys, also those that were defined at run time. */
function rulesWith(former: EntryVersions, file: RuleBook): ReadonlyMap<string, KeyedRule> {
  const changes = [...former.table.writes()].flatMap(({ id, value }): RuleChange[] => {
    const entry = value?.includes('"name":') ? parseEntry(value) : undefined
    return entry !== undefined && 'name' in entry ? [{ id, entry }] : []
  })
  const merged = mergeRules(shapeOf(file), changes)
  const rules = merged.type === 'valid' ? merged.definition.rules : file.definitions
  return new Map(rules.map((rule) => [rule.name, rule]))
}
