import {
  type PrintableError,
  quote,
  toPrintableError,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { locateError } from '../../base/documents/yaml-document.ts'
import { readYamlFileSync } from '../../base/documents/yaml-file.ts'
import { variableName } from '../../base/options/option-text.ts'
import { parseBoolean } from '../../compose/options/option-parsers.ts'
import { OPTION_NAMES, OPTIONS, type OptionName } from '../../compose/options/option-table.ts'

/** The text of an option, and its place in error messages. */
export interface RawOption {
  readonly text: string
  readonly place: string
}

/** The options of a YAML file, each in the form of a flag. Lists are comma separated. */
export interface ConfigFile {
  readonly options: ReadonlyMap<string, RawOption>
  readonly problems: readonly PrintableError[]
}

export function readConfigFile(path: string): ConfigFile {
  const options = new Map<string, RawOption>()
  const document = readYamlFileSync(path)
  const problems = [...document.errors]
  const addProblem = (error: UnlocatedError) => problems.push(locateError(document, error))
  for (const [key, value] of entriesOf(document.value)) {
    const name = OPTION_NAMES.find((known) => known === key)
    if (name === undefined) {
      const message = `unknown option ${quote(key)} ${suggestion(key, OPTION_NAMES)}`
      addProblem({ path: [key], at: 'key', code: 'unknown_property', message })
      continue
    }
    if (OPTIONS[name].isSecret) {
      const message = `${name} does not belong in this file: set the variable ${variableName(name)}, or secretFile`
      addProblem({ path: [key], at: 'key', code: 'unknown_property', message })
      continue
    }
    const writtenText = document.textAt([name], 'value') ?? ''
    const text = optionText(name, value, writtenText)
    if (text === undefined) {
      const fix = typeof value === 'boolean' ? ` (quote it: "${writtenText}")` : ''
      const message = `${name} must be a single value or a list of addresses${fix}`
      addProblem({ path: [name], at: 'value', code: 'wrong_type', message })
      continue
    }
    if (typeof value === 'number' && text !== writtenText && !isNumeric(name, text)) {
      const message = `YAML reads ${name} ${writtenText} as "${text}": quote the value that you mean`
      addProblem({ path: [name], at: 'value', code: 'unquoted_text', message })
      continue
    }
    const { line, column } = document.locate([name], 'value')
    options.set(name, { text, place: `${path}:${line}:${column} ${name}` })
  }
  if (!isMapping(document.value) && problems.length === 0) {
    const message = 'must be a mapping of options, such as {"rules":"rules.yaml"}'
    addProblem({ path: [], at: 'value', code: 'wrong_type', message })
  }
  return { options, problems: problems.map((one) => toPrintableError(path, one)) }
}

function entriesOf(value: unknown): [string, unknown][] {
  return isMapping(value) ? Object.entries(value) : []
}

function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/**
 * The name of a node only appears in answers and logs, so it is the text as written. Other options
 * decide which nodes form a cluster and which files are used, so they must have quotes.
 */
function isNumericName(value: unknown, writtenText: string): boolean {
  return typeof value === 'number' && /^\d[\w.-]*$/.test(writtenText)
}

/**
 * Whether the value of an option is a number, so that `1e6` is the same as `1000000`. Invalid values
 * are reported later.
 */
function isNumeric(name: OptionName, text: string): boolean {
  try {
    return typeof OPTIONS[name].parse(text) === 'number'
  } catch {
    return true
  }
}

function optionText(name: OptionName, value: unknown, writtenText: string): string | undefined {
  // In options that are not true or false, such words are text to be quoted.
  if (typeof value === 'boolean' && OPTIONS[name].parse === parseBoolean) return String(value)
  if (name === 'name' && isNumericName(value, writtenText)) return writtenText
  if (typeof value === 'string') return value
  if (typeof value === 'number') return String(value)
  if (!Array.isArray(value)) return undefined
  return value.every((item) => typeof item === 'string') ? value.join(',') : undefined
}
