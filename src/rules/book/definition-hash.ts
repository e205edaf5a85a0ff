import { createHash } from 'node:crypto'
import type { RuleDefinition, RulesDefinition } from '../definition.ts'
import type { KeyTemplate } from '../matching/key-template.ts'
import { pathPattern } from '../matching/request-pattern.ts'

const VERSION_DIGITS = 16

/** The version of rules: equal for equal definitions. */
export function definitionHash({ descriptorLimits, ...lists }: RulesDefinition): string {
  const hash = createHash('sha256')
  const rules = lists.rules.map(withoutDefaults)
  const texts = canonicalTexts({ ...lists, rules, descriptorLimits: descriptorLimits?.version })
  for (const text of texts) hash.update(text)
  return hash.digest('hex').slice(0, VERSION_DIGITS)
}

/** Releases have different defaults. Without them, an unchanged file has one version in all releases. */
function withoutDefaults({ loosePaths, isPolicyImplied, ...others }: RuleDefinition): object {
  const rule = isPolicyImplied ? { ...others, onPartition: undefined } : others
  if (loosePaths !== undefined) return rule
  const { match, key, onMissingKey } = rule
  const exact = ({ text, parts }: KeyTemplate) => ({
    text,
    parts: parts.map((part) => (typeof part === 'object' ? { ...part, isLoose: undefined } : part)),
  })
  return {
    ...rule,
    match: match?.path ? { ...match, path: pathPattern(match.path.text, false) } : match,
    key: key && exact(key),
    onMissingKey: typeof onMissingKey === 'string' ? onMissingKey : exact(onMissingKey),
  }
}

/** The canonical JSON in parts, because there can be hundreds of thousands of overrides. */
function* canonicalTexts(value: Readonly<Record<string, unknown>>): Generator<string> {
  const known = new Map<object, string>()
  let separator = '{'
  for (const name of Object.keys(value).sort()) {
    const property = value[name]
    if (property === undefined) continue
    yield `${separator}${JSON.stringify(name)}:`
    separator = ','
    if (!Array.isArray(property)) yield JSON.stringify(property)
    else {
      yield '['
      for (const [index, item] of property.entries()) {
        yield `${index === 0 ? '' : ','}${canonicalJson(item, known) ?? 'null'}`
      }
      yield ']'
    }
  }
  yield '}'
}

/** JSON with sorted properties. `known` has the texts of lists: overrides share their limits. */
function canonicalJson(value: unknown, known: Map<object, string>): string | undefined {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const items = value instanceof Map ? [...value] : value
  if (!Array.isArray(items))
    return propertiesJson(items as Readonly<Record<string, unknown>>, known)
  const text =
    known.get(items) ?? `[${items.map((item) => canonicalJson(item, known) ?? 'null').join()}]`
  known.set(items, text)
  return text
}

function propertiesJson(
  value: Readonly<Record<string, unknown>>,
  known: Map<object, string>,
): string {
  let json = ''
  for (const name of Object.keys(value).sort()) {
    // Nodes of all releases give a file the same version, and earlier ones know only that it blocks.
    if (name === 'zeroQuota') continue
    // This follows from `descriptorLimits`.
    if (name === 'hasExactKeys') continue
    const text = canonicalJson(value[name], known)
    if (text !== undefined) json += `${json === '' ? '' : ','}${JSON.stringify(name)}:${text}`
  }
  return `{${json}}`
}
