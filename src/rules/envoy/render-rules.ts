import { Document, isCollection, isMap, visit } from 'yaml'
import { RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { RulesShape } from '../validation/schema.ts'
import { type DescriptorLevel, listDescriptorLimits } from './descriptor-tree.ts'

/** Renders rules as the text of a rules file, with short values on one line. */
export function renderRules(shape: RulesShape): string {
  const { overrides = [], ...rest } = shape
  const document = new Document(overrides.length > 0 ? shape : rest)
  visit(document, {
    Pair(_, { key, value }) {
      const name = String(key)
      if (isCollection(value) && SHORT_PROPERTIES.has(name)) value.flow = true
      if (name === 'overrides' && isCollection(value)) {
        for (const item of value.items) if (isMap(item)) item.flow = true
      }
    },
  })
  return document.toString({ lineWidth: 0, flowCollectionPadding: true })
}

const SHORT_PROPERTIES: ReadonlySet<string> = new Set(['defaults', 'match', 'limits'])

/** Describes what rules cannot express, in one line each. */
export function findLosses(
  { rules }: RulesShape,
  domains: ReadonlyMap<string, DescriptorLevel>,
): string[] {
  const losses = rules
    .filter(({ match }) => match === undefined)
    .map(({ name }) => `rule ${name} applies only to checks that name it: rename the keys`)
  if (rules.length > RULES_MAX) {
    losses.unshift(
      `a rules file has at most ${RULES_MAX} rules, not ${rules.length}: use fewer keys`,
    )
  }
  for (const [domain, level] of domains) {
    const limits = listDescriptorLimits(level)
    if (limits.some(({ counted }) => counted?.mode === 'quota')) {
      losses.push(
        `domain ${domain}: its quotas become limits in shadow mode, which never refuse: remove mode: shadow to enforce them`,
      )
    }
    const replaced = [...new Set(limits.flatMap(({ replaces }) => replaces))]
    if (replaced.length === 0) continue
    losses.push(
      `domain ${domain}: rules replace no others, so these limits always apply: ${replaced.join(', ')}`,
    )
  }
  return losses
}
