import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { RuleDefinition, RulesDefinition } from '../definition.ts'
import type { RulesShape } from './schema.ts'

/** Finds settings of valid rules for which many users prefer an alternative. */
export function findSuggestions(
  { rules }: RulesDefinition,
  shape: RulesShape,
): readonly UnlocatedError[] {
  return [...rules.flatMap(suggestNetworks), ...suggestLoosePaths(shape)]
}

/** Only for the first path, because the routers behind Weir are usually the same for all. */
function suggestLoosePaths({ rules, defaults }: RulesShape): UnlocatedError[] {
  if (defaults?.loose_paths !== undefined) return []
  const index = rules.findIndex(({ match, loose_paths: isLoose }) => {
    return isLoose === undefined && /[a-z]/i.test(match?.path ?? '')
  })
  const text = rules[index]?.match?.path
  if (text === undefined) return []
  const path = ['rules', `${index}`, 'match', 'path']
  const message = `path ${quote(text)} is compared with case and with a slash at the end, which many routers ignore: write defaults: { loose_paths: true } if yours does, otherwise false`
  return [{ path, at: 'value', code: 'paths_exact', message }]
}

/** An IPv6 customer has a network, and can use another of its addresses for each request. */
function suggestNetworks({ key, onMissingKey }: RuleDefinition, index: number): UnlocatedError[] {
  const templates = { key, on_missing_key: onMissingKey }
  return Object.entries(templates).flatMap(([field, template]): UnlocatedError[] => {
    const parts = typeof template === 'object' ? template.parts : []
    const isUngrouped = parts.some((part) => {
      return typeof part === 'object' && part.type === 'ip' && part.prefix === undefined
    })
    if (!isUngrouped) return []
    const path = ['rules', `${index}`, field]
    const message =
      '{ip} counts each IPv6 address separately, and a client has many: write {ip/32,64}'
    return [{ path, at: 'value', code: 'ip_not_grouped', message }]
  })
}
