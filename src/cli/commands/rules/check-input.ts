// What `weir rules check` reads: a rules file, limits for Envoy, or Kubernetes manifests.

import { createReadStream, statSync } from 'node:fs'
import {
  type PrintableError,
  type Problem,
  renderErrors,
  toPrintableError,
} from '../../../base/documents/diagnostic.ts'
import {
  parseYaml,
  tooLargeDocument,
  YAML_BYTES_MAX,
  type YamlDocument,
} from '../../../base/documents/yaml-document.ts'
import { decodeYaml, unreadableDocument } from '../../../base/documents/yaml-file.ts'
import { parseYamlStream } from '../../../base/documents/yaml-stream.ts'
import { CommandError } from '../../../base/terminal/exit-code.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import { loadDocument } from '../../../rules/loading/load.ts'
import { RulesError } from '../../../rules/loading/rules-error.ts'
import type { WarningListener } from '../../../rules/loading/warning-listener.ts'
import { isMapping, type Mapping } from '../../../rules/validation/limit-errors.ts'
import { findRules, findVariables, type RulesOfResource, resourcesIn } from './manifests.ts'

/**
 * Where the chart, the image and the package have the rules of a node. The chart's Job checks this
 * path, and must refuse a manifest that was given as the text of the rules. So it is never searched.
 */
export const NODE_RULES_PATH = '/etc/weir/rules.yaml'
const STANDARD_INPUT = '-'

const PIPE = 'helm template NAME CHART --values FILE | weir rules check -'
const IS_EMPTY = 'is empty: if a command such as "helm template" writes it, correct its error'
const HAS_VALUES = `is no rules file, which has "version: 1" and a list "rules": to check Helm values, run "${PIPE}"`
const LACKS_RULES = `has no ConfigMap with Weir's "rules.yaml": render the chart that has the rules, as in "${PIPE}"`

export interface PlacedRules {
  /** The file, or a resource in it, such as `configmap/weir-rules`. */
  readonly place: string
  readonly book: RuleBook
}

/**
 * Returns the different rules in manifests: at least one set. Throws a `CommandError` with every
 * error and its place. Any other file is left to `loadFile`, with its content if that was read.
 */
export async function loadInput(
  file: string,
  listener: WarningListener,
  loadFile: (document?: YamlDocument) => Promise<RuleBook>,
): Promise<PlacedRules[]> {
  const isPiped = file === STANDARD_INPUT
  if (!isPiped && !isSearched(file)) return [{ place: file, book: await loadFile() }]
  const source = isPiped ? 'stdin' : file
  const text = await readText(file)
  // A program that fails at the other end of a pipe writes nothing.
  if (typeof text === 'string' && text.trim() === '')
    throw invalid('rules', [notFound(source, IS_EMPTY)])
  const document = typeof text === 'string' ? parseYaml(text) : text
  // Manifests and values may have what a rules file may not, such as several documents or aliases.
  const mayBeForeign =
    typeof text === 'string' && document.errors.length > 0 && !/^version: *1\s/m.test(text)
  const { values, errors } = mayBeForeign
    ? parseYamlStream(text)
    : { values: [document.value], errors: [] }
  const resources = resourcesIn(values)
  if (resources.length > 0) {
    if (errors.length > 0) throw invalidText(source, errors)
    return loadResources(resources, source, listener)
  }
  const mayBeValues = errors.length === 0 && values.some(mayBeHelmValues)
  if (!isPiped && !mayBeValues) return [{ place: file, book: await loadFile(document) }]
  try {
    return [{ place: source, book: loadDocument(document, source, listener) }]
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    const problems = error.problems.map((problem) => toPrintableError(source, problem))
    throw invalid('rules', mayBeValues ? [notFound(source, HAS_VALUES), ...problems] : problems)
  }
}

function isSearched(file: string): boolean {
  if (file === NODE_RULES_PATH) return false
  const stats = statSync(file, { throwIfNoEntry: false })
  return stats !== undefined && !stats.isDirectory() && stats.size <= YAML_BYTES_MAX
}

/** Reads only once, because the file can be a pipe. Returns a document if there is an error. */
async function readText(file: string): Promise<string | YamlDocument> {
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of file === STANDARD_INPUT ? process.stdin : createReadStream(file)) {
      bytes += chunk.length
      if (bytes > YAML_BYTES_MAX) return tooLargeDocument(bytes)
      chunks.push(chunk)
    }
  } catch (error) {
    return unreadableDocument(error)
  }
  return decodeYaml(Buffer.concat(chunks))
}

const OWN_PROPERTY = /^(?:version|defaults|tiers|rules|overrides|domain|name)$/

/** Whether the errors of a document begin with the advice for Helm values. */
function mayBeHelmValues(value: unknown): boolean {
  if (!isMapping(value) || value.version === 1 || 'descriptors' in value) return false
  const { rules } = value
  if (Array.isArray(rules)) return 'weir' in value
  const hasRulesFile = typeof rules === 'string' || (isMapping(rules) && 'rules' in rules)
  return hasRulesFile || Object.keys(value).some((name) => !OWN_PROPERTY.test(name))
}

async function loadResources(
  resources: readonly Mapping[],
  source: string,
  listener: WarningListener,
): Promise<PlacedRules[]> {
  const rules = findRules(resources)
  if (rules.length === 0) throw invalid('rules', [notFound(source, LACKS_RULES)])
  let errors: PrintableError[] = []
  const all = rules.flatMap((one) => {
    const place = one.resource
    try {
      return { place, book: loadRulesOf(one, listener) }
    } catch (error) {
      if (!(error instanceof RulesError)) throw error
      errors = errors.concat(
        error.problems.map((problem) => toPrintableError(place, { ...problem, source: place })),
      )
      return []
    }
  })
  const subject = errors.length > 0 ? 'rules' : 'options'
  // Loaded on demand, because the parsers of addresses need libraries of the network.
  const { checkVariable } = await import('./check-variable.ts')
  errors = errors.concat(findVariables(resources).flatMap(checkVariable))
  if (errors.length > 0) throw invalid(subject, errors)
  return all
}

/** Helm sorts and reformats values. So a place is a path, such as `rules[0].key`, and not a line. */
function loadRulesOf({ resource, document }: RulesOfResource, listener: WarningListener): RuleBook {
  const inResource = (one: PrintableError) => ({ ...one, place: `${resource} ${one.place}` })
  return loadDocument({ ...document, locate: () => ({ line: 0, column: 0 }) }, resource, {
    nowMs: listener.nowMs,
    onWarning: (warning) => listener.onWarning(inResource(warning)),
    onSuggestion: (suggestion) => listener.onSuggestion?.(inResource(suggestion)),
  })
}

function notFound(place: string, message: string): PrintableError {
  return { place, code: 'rules_not_found', message }
}

function invalidText(source: string, problems: readonly Problem[]): CommandError {
  const errors = problems.map((problem) => toPrintableError(source, problem))
  return invalid('rules', errors)
}

function invalid(subject: 'rules' | 'options', errors: readonly PrintableError[]): CommandError {
  const lines = renderErrors(errors).split('\n')
  return new CommandError([`the ${subject} are not valid`, ...lines], { exit: 'configuration' })
}
