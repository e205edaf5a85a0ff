import { createHash } from 'node:crypto'
import {
  type Path,
  type Problem,
  toPrintableError,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { removeDuplicates, toSchemaErrors } from '../../base/documents/schema-errors.ts'
import { locateError, type YamlDocument } from '../../base/documents/yaml-document.ts'
import { readYamlFile } from '../../base/documents/yaml-file.ts'
import { RulesError } from '../loading/rules-error.ts'
import type { WarningListener } from '../loading/warning-listener.ts'
import { findOddCharacters } from '../validation/odd-characters.ts'
import type { RulesShape } from '../validation/schema.ts'
import { buildRules } from './build-rules.ts'
import { buildLevel } from './build-tree.ts'
import { describeMisplaced, findConfigErrors, findConfigWarnings } from './config-errors.ts'
import { findFolderMistake, listConfigFiles, selectConfigFiles } from './config-files.ts'
import { type ConfigShape, type DescriptorShape, shapeValidator } from './config-schema.ts'
import type { ConfigOptions, ConfigSource } from './config-source.ts'
import { type DescriptorDomains, listDescriptorLimits } from './descriptor-tree.ts'

export interface LoadedConfig {
  /** The limits as a rules file. It has no rules if there are no limits. */
  readonly shape: RulesShape
  readonly domains: DescriptorDomains
}

interface ConfigFile extends ConfigSource {
  readonly config: ConfigShape
}

type SourcedProblem = Problem & { readonly source: string }

/**
 * Reads the configuration of envoyproxy/ratelimit: a file, or a folder of files.
 *
 * @throws RulesError with the errors of all files
 */
export async function loadConfig(
  path: string,
  options: ConfigOptions,
  listener?: WarningListener,
): Promise<LoadedConfig> {
  const { selected: paths, skipped } = await selectConfigFiles(path, await listConfigFiles(path))
  const [unclear] = skipped
  if (unclear !== undefined) {
    const { file, message } = unclear
    throw new RulesError(file, [{ code: 'file_skipped', message, path: [], line: 0, column: 0 }])
  }
  const mistake = await findFolderMistake(path, paths)
  if (mistake !== undefined) {
    throw new RulesError(path, [{ ...mistake, path: [], line: 0, column: 0 }])
  }
  const sources: ConfigSource[] = []
  for (const source of paths) {
    sources.push({ source, document: await readYamlFile(source, 'foreign') })
  }
  return compileConfig(path, sources, options, listener)
}

/**
 * `path`: where the sources come from.
 *
 * @throws RulesError with the errors of all sources
 */
export function compileConfig(
  path: string,
  sources: readonly ConfigSource[],
  { mergesDomains }: ConfigOptions,
  listener?: WarningListener,
): LoadedConfig {
  const files: ConfigFile[] = []
  const problems: SourcedProblem[] = []
  for (const { source, document } of sources) {
    const value = document.errors.length > 0 ? undefined : readWrittenValues(document)
    const found = document.errors.length > 0 ? document.errors : findProblems(document, value)
    problems.push(...found.map((problem) => ({ ...problem, source })))
    if (found.length === 0) files.push({ source, document, config: value as ConfigShape })
  }
  const descriptors = collectDomains(files, mergesDomains, problems)
  if (problems.length > 0) throw new RulesError(path, problems)
  for (const file of files) warn(file, listener)
  const levels = new Map([...descriptors].map(([domain, list]) => [domain, buildLevel(list)]))
  const version = createHash('sha256')
    .update(JSON.stringify([...descriptors]))
    .digest('hex')
  const paths = [...levels].flatMap(([domain, level]) => {
    return Array.from(listDescriptorLimits(level), ({ path }) => ({ domain, path }))
  })
  return { shape: buildRules(levels), domains: { levels, version, paths } }
}

function findProblems(document: YamlDocument, value: unknown): Problem[] {
  const validate = shapeValidator()
  const errors: UnlocatedError[] = validate(value)
    ? []
    : (validate.errors ?? [])
        .flatMap((error) => toSchemaErrors(error, 'the file'))
        .map(describeMisplaced)
  return removeDuplicates([
    ...errors,
    ...findConfigErrors(value),
    ...findOddCharacters([], value, ['metadata']),
  ])
    .map((error) => locateError(document, error))
    .sort((a, b) => a.line - b.line || a.column - b.column)
}

/** Returns the descriptors of each domain. */
function collectDomains(
  files: readonly ConfigFile[],
  mergesDomains: boolean,
  problems: SourcedProblem[],
): Map<string, readonly DescriptorShape[]> {
  const domains = new Map<string, readonly DescriptorShape[]>()
  const owners = new Map<string, string>()
  for (const { source, document, config } of files) {
    const { domain, descriptors = [] } = config
    const known = domains.get(domain)
    const addProblem = (error: UnlocatedError) =>
      problems.push({ ...locateError(document, error), source })
    if (known !== undefined && !mergesDomains) {
      const message = `domain "${domain}" is already in ${owners.get(domain)}: put its descriptors into one file, or set MERGE_DOMAIN_CONFIG=true`
      addProblem({ path: ['domain'], at: 'value', code: 'descriptor_repeated', message })
      continue
    }
    const ids = new Set((known ?? []).map(descriptorId))
    for (const [index, descriptor] of descriptors.entries()) {
      if (!ids.has(descriptorId(descriptor))) continue
      const message = `this descriptor of domain "${domain}" is already in another file: keep one`
      const path = ['descriptors', `${index}`]
      addProblem({ path, at: 'value', code: 'descriptor_repeated', message })
    }
    domains.set(domain, [...(known ?? []), ...descriptors])
    owners.set(domain, source)
  }
  return domains
}

function descriptorId({ key, value = '' }: DescriptorShape): string {
  return JSON.stringify([key, value])
}

function warn({ source, document, config }: ConfigFile, listener: WarningListener | undefined) {
  if (listener === undefined) return
  const found = findConfigWarnings({ ...config }).map((warning) => locateError(document, warning))
  for (const warning of [...(document.warnings ?? []), ...found]) {
    listener.onWarning(toPrintableError(source, warning))
  }
}

/** Properties whose values are text, also if YAML reads a number or a word such as `true`. */
const TEXT_PROPERTIES: ReadonlySet<string> = new Set(['domain', 'key', 'value', 'name'])
/** Other numbers, such as 1.10, have no definite text: they must be quoted. */
const WHOLE_NUMBER = /^[-+]?(?:0x[\da-f]+|0o[0-7]+|\d+)$/i

/** YAML 1.1, which that program reads, has more words and numbers than YAML 1.2. */
const FLAGS: ReadonlySet<string> = new Set([
  'unlimited',
  'shadow_mode',
  'quota_mode',
  'share_threshold',
  'detailed_metric',
  'value_to_metric',
])
const TRUE_WORD = /^(?:y|yes|on)$/i
const FALSE_WORD = /^(?:n|no|off)$/i
const GROUPED_NUMBER = /^\d+(?:_\d+)+$/

/**
 * The value of a file as envoyproxy/ratelimit reads it: `007` is text, upper case does not matter in
 * units, and an empty property is missing.
 */
function readWrittenValues({ value, textAt }: YamlDocument): unknown {
  const read = (part: unknown, path: Path): unknown => {
    const name = path.at(-1) ?? ''
    if (name === 'metadata') return withoutNull(part)
    if (Array.isArray(part)) return part.map((item, index) => read(item, [...path, `${index}`]))
    if (typeof part === 'string') return readWord(name, part)
    if (typeof part === 'object' && part !== null) {
      const properties = Object.entries(part).filter(([, property]) => property !== null)
      return Object.fromEntries(
        properties.map(([key, property]) => [key, read(property, [...path, key])]),
      )
    }
    if (!TEXT_PROPERTIES.has(name)) return part
    if (typeof part !== 'number' && typeof part !== 'boolean') return part
    const text = textAt(path, 'value') ?? String(part)
    return typeof part === 'boolean' || WHOLE_NUMBER.test(text) ? text : part
  }
  return read(value, [])
}

/** Metadata can have any properties, and their values are read as usual. */
function withoutNull(part: unknown): unknown {
  if (Array.isArray(part)) return part.filter((item) => item !== null).map(withoutNull)
  if (typeof part !== 'object' || part === null) return part
  const properties = Object.entries(part).filter(([, value]) => value !== null)
  return Object.fromEntries(properties.map(([name, value]) => [name, withoutNull(value)]))
}

function readWord(name: string, text: string): unknown {
  if (name === 'unit') return text.toLowerCase()
  if (name === 'requests_per_unit' && GROUPED_NUMBER.test(text)) {
    return Number(text.replaceAll('_', ''))
  }
  if (!FLAGS.has(name)) return text
  if (TRUE_WORD.test(text)) return true
  return FALSE_WORD.test(text) ? false : text
}
