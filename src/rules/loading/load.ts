import { existsSync } from 'node:fs'
import {
  type Problem,
  toPrintableError,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { locateError, parseYaml, type YamlDocument } from '../../base/documents/yaml-document.ts'
import { readYamlFile } from '../../base/documents/yaml-file.ts'
import { createValueDocument } from '../../base/documents/yaml-value.ts'
import { RuleBook } from '../book/rule-book.ts'
import type { RulesDefinition } from '../definition.ts'
import { findMatchErrors } from '../validation/match-errors.ts'
import { findCharacterErrors } from '../validation/odd-characters.ts'
import { findPairWarnings } from '../validation/pair-errors.ts'
import { findSuggestions } from '../validation/rule-suggestions.ts'
import { findWarnings } from '../validation/rule-warnings.ts'
import type { RulesShape } from '../validation/schema.ts'
import { findShadowedOverrides } from '../validation/shadowed-overrides.ts'
import { restoreTierNames } from '../validation/tier-names.ts'
import { validateRules } from '../validation/validate.ts'
import { RulesError } from './rules-error.ts'
import type { WarningListener } from './warning-listener.ts'

/** Parses rules in YAML. Throws `RulesError`, whose places start with `fileName`. */
export function parseRules(text: string, fileName: string, listener?: WarningListener): RuleBook {
  return loadDocument(parseYaml(text), fileName, listener)
}

/** Loads a rules file. Throws `RulesError`, also if the file is not readable. */
export async function loadRules(path: string, listener?: WarningListener): Promise<RuleBook> {
  return loadDocument(await readYamlFile(path), path, listener)
}

/** Loads rules that are already parsed. Throws `RulesError`, whose places start with `source`. */
export function loadDocument(
  document: YamlDocument,
  source: string,
  listener?: WarningListener,
): RuleBook {
  return createBook(validateDocument(document, source, listener))
}

/** Rules in YAML: a string with a line break is their text; any other string is a path. */
export async function readRules(rules: string, listener?: WarningListener): Promise<ValidRules> {
  const document = isText(rules) ? parseYaml(rules) : await readYamlFile(rules)
  return validateDocument(document, sourceName(rules), listener)
}

/** Loads the rules that `readRules` reads. */
export async function loadTextOrFile(rules: string, listener: WarningListener): Promise<RuleBook> {
  return createBook(await readRules(rules, listener))
}

export function isText(rules: string): boolean {
  // A folder can have a line break in its name.
  return /[\r\n]/.test(rules) && !existsSync(rules)
}

/** The name of the source in the errors and warnings of `readRules`. */
export function sourceName(rules: string): string {
  return isText(rules) ? 'rules' : rules
}

/**
 * Reads rules from a program: `{ rules: [...] }` or only the list. `version` is optional, because a
 * program is written for its version of Weir. Rates are text as in the file, or
 * `{ count, periodMs }`. Throws `RulesError`, whose places are like `rules[0].limits[1].rate`.
 */
export function parseRulesValue(value: unknown, listener?: WarningListener): RuleBook {
  const completeValue = Array.isArray(value) ? { version: 1, rules: value } : withVersion(value)
  const document = createValueDocument(completeValue)
  return createBook(validateDocument(document, 'rules', listener, 'value'))
}

/** Rules without errors, as they are written and as definitions. */
export interface ValidRules {
  readonly shape: RulesShape
  readonly definition: RulesDefinition
}

/** The book does not keep the text of the overrides, because there can be a million. */
function createBook({ shape: { overrides: _, ...shape }, definition }: ValidRules): RuleBook {
  return new RuleBook(definition, { shape })
}

function validateDocument(
  document: YamlDocument,
  source: string,
  listener: WarningListener | undefined,
  kind: 'file' | 'value' = 'file',
): ValidRules {
  if (document.errors.length > 0) throw new RulesError(source, document.errors)
  if (hasLimitsForEnvoy(document.value)) {
    const place = document.locate(['domain'], 'key')
    const code = 'limits_for_envoy'
    throw new RulesError(source, [{ path: [], ...place, code, message: LIMITS_FOR_ENVOY }])
  }
  const { value, errors: nameErrors } = restoreTierNames(document)
  if (nameErrors.length > 0) throw new RulesError(source, locateAll(document, nameErrors))
  const { definition, errors } = validateRules(value, kind)
  if (definition === undefined) throw new RulesError(source, locateAll(document, errors))
  const shape = value as RulesShape
  // Only new rules are judged so: stored ones must still load.
  const mistakes = [
    ...shape.rules.flatMap((rule, index) => findMatchErrors(['rules', `${index}`], rule)),
    ...findCharacterErrors(shape),
    ...findShadowedOverrides(definition.overrides),
  ]
  if (mistakes.length > 0) throw new RulesError(source, locateAll(document, mistakes))
  const warnings = listener
    ? [...findPairWarnings(definition, shape), ...findWarnings(definition, listener.nowMs)]
    : []
  for (const warning of locateAll(document, warnings)) {
    listener?.onWarning(toPrintableError(source, warning))
  }
  const suggestions = listener?.onSuggestion ? findSuggestions(definition, warnings) : []
  for (const suggestion of suggestions) {
    listener?.onSuggestion?.(toPrintableError(source, locateError(document, suggestion)))
  }
  return { shape, definition }
}

/** In the order of the text. */
function locateAll(document: YamlDocument, errors: readonly UnlocatedError[]): Problem[] {
  const problems = errors.map((error) => locateError(document, error))
  return problems.sort((a, b) => a.line - b.line || a.column - b.column)
}

const LIMITS_FOR_ENVOY =
  'limits for Envoy instead of rules: use --rls-config, or convert them with "weir rules convert"'

/** Whether a file is in the format of envoyproxy/ratelimit. */
function hasLimitsForEnvoy(value: unknown): boolean {
  const { domain, rules } = Object(value) as Readonly<Record<string, unknown>>
  return domain !== undefined && rules === undefined
}

function withVersion(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  const { version = 1, ...rest } = value as { readonly version?: unknown }
  return { version, ...rest }
}
