import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { YamlDocument } from '../../base/documents/yaml-document.ts'
import type { TierChoice } from '../definition.ts'
import type { KeyTemplate } from '../matching/key-template.ts'
import { matchesText } from '../matching/wildcard.ts'
import { isMapping } from './limit-errors.ts'

export const TIER_NAME = /^[a-z0-9][a-z0-9._-]*$/
/** Texts of the numbers and words of YAML. To find the written name takes time in a large file. */
const MAYBE_CHANGED = /^(?:-?[\d.I].*|null|true|false|NaN)$/

interface NamedTiers {
  /** The rules with the names of their tiers as written. */
  readonly value: unknown
  readonly warnings: readonly UnlocatedError[]
}

/**
 * YAML reads the name `2026.10` as the number 2026.1. This restores it. Release 0.1.0 did not, so a
 * tier keeps the number as its name if a rule selects it that way, or if the text is no valid name.
 */
export function restoreTierNames({ value, textAt }: YamlDocument): NamedTiers {
  if (!isMapping(value) || !isMapping(value.tiers)) return { value, warnings: [] }
  const tiers = value.tiers
  const rules = Array.isArray(value.rules) ? value.rules.filter(isMapping) : []
  const selected = new Set(rules.flatMap((rule) => [rule.tier, rule.tier_default]))
  const warnings: UnlocatedError[] = []
  const entries = Object.entries(tiers).map(([name, tier]) => {
    const path = ['tiers', name]
    const writtenName = (MAYBE_CHANGED.test(name) && textAt(path, 'key')) || name
    if (writtenName === name) return [name, tier]
    if (!selected.has(name) && TIER_NAME.test(writtenName) && !Object.hasOwn(tiers, writtenName)) {
      return [writtenName, tier]
    }
    const message = `tier ${writtenName} is read as ${quote(name)}: quote the name that you mean`
    warnings.push({ path, at: 'key', code: 'unquoted_text', message })
    return [name, tier]
  })
  return { value: { ...value, tiers: Object.fromEntries(entries) }, warnings }
}

/** Whether some request can have this tier. */
export function mayChoose({ template, fallback }: TierChoice, tier: string): boolean {
  return fallback === tier || matchesText(templatePattern(template), tier)
}

/** A pattern that matches every possible text of the template, and more. */
function templatePattern({ parts }: KeyTemplate): string {
  return parts.map((part) => (typeof part === 'string' ? part : '*')).join('')
}
