import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { YamlDocument } from '../../base/documents/yaml-document.ts'
import type { TierChoice } from '../definition.ts'
import type { KeyTemplate } from '../matching/key-template.ts'
import { foldSelector } from '../matching/selector.ts'
import { matchesText } from '../matching/wildcard.ts'
import { isMapping } from './limit-errors.ts'

export const TIER_NAME = /^[a-z0-9][a-z0-9._-]*$/
/** Texts of the numbers and words of YAML. To find the written name takes time in a large file. */
const MAYBE_CHANGED = /^(?:-?[\d.I].*|null|true|false|NaN)$/

interface NamedTiers {
  /** The rules with the names of their tiers as written. */
  readonly value: unknown
  readonly errors: readonly UnlocatedError[]
}

/**
 * YAML reads the name `2026.10` as the number 2026.1. This restores it. The name is doubtful if a rule
 * selects the number, or if the text cannot be its name. To guess could move the counts of a tier.
 */
export function restoreTierNames({ value, textAt }: YamlDocument): NamedTiers {
  if (!isMapping(value) || !isMapping(value.tiers)) return { value, errors: [] }
  const tiers = value.tiers
  const rules = Array.isArray(value.rules) ? value.rules.filter(isMapping) : []
  const selected = new Set(rules.flatMap((rule) => [rule.tier, rule.tier_default]))
  const errors: UnlocatedError[] = []
  const entries = Object.entries(tiers).map(([name, tier]) => {
    const path = ['tiers', name]
    const written = (MAYBE_CHANGED.test(name) && textAt(path, 'key')) || name
    const isDoubtful =
      selected.has(name) || !TIER_NAME.test(written) || Object.hasOwn(tiers, written)
    if (written !== name && isDoubtful) {
      const message = `YAML reads the tier ${written} as ${quote(name)}: quote the name that you mean`
      errors.push({ path, at: 'key', code: 'unquoted_text', message })
    }
    return [written, tier]
  })
  return { value: { ...value, tiers: Object.fromEntries(entries) }, errors }
}

/** Whether some request can have this tier. */
export function mayChoose({ template, fallback }: TierChoice, tier: string): boolean {
  return fallback === tier || matchesText(foldSelector(templatePattern(template)), tier)
}

/** A pattern that matches every possible text of the template, and more. */
function templatePattern({ parts }: KeyTemplate): string {
  return parts.map((part) => (typeof part === 'string' ? part : '*')).join('')
}
