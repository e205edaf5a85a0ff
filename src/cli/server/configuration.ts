import { type PrintableError, renderErrors } from '../../base/documents/diagnostic.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { expandHome } from '../../base/expand-home.ts'
import { flagName, NONE, plainValue, variableName } from '../../base/options/option-text.ts'
import {
  configurationOfServer,
  type OptionWording,
  peerListenForSeeds,
} from '../../compose/options/node-configuration.ts'
import { findConflicts } from '../../compose/options/option-conflicts.ts'
import { OptionError } from '../../compose/options/option-parsers.ts'
import {
  OPTION_NAMES,
  OPTIONS,
  type OptionName,
  type ServerOptions,
} from '../../compose/options/option-table.ts'
import { workerConflicts } from '../workers/worker-options.ts'
import { type RawOption, readConfigFile } from './config-file.ts'

/**
 * The sources of options, in order of precedence. The `config` file and the defaults come after
 * these.
 */
export interface OptionSources {
  /** As written on the command line, by option name. `config` is the path of the file. */
  readonly flags: Readonly<Record<string, string | undefined>>
  readonly variables: Readonly<Record<string, string | undefined>>
}

export interface Configuration {
  readonly options: ServerOptions
  /** The options that no source has set. */
  readonly unset: readonly OptionName[]
  /** Problems that do not prevent the start. */
  readonly warnings: readonly PrintableError[]
}

/** The options are not valid. The message lists all problems, one per line, with place and code. */
export class OptionsError extends Error {
  override readonly name = 'OptionsError'
  /** The options that are valid by themselves. */
  readonly valid: Partial<ServerOptions>
  readonly unset: readonly OptionName[]

  constructor(
    problems: readonly PrintableError[],
    valid: Partial<ServerOptions>,
    unset: readonly OptionName[],
  ) {
    super(renderErrors(problems))
    this.valid = valid
    this.unset = unset
  }
}

export const FLAG_WORDING: OptionWording = {
  name: (option) => (OPTIONS[option].isSecret ? variableName(option) : flagName(option)),
  set: (option, value) =>
    value === true
      ? `pass ${flagName(option)} (${variableName(option)}=true)`
      : `pass ${flagName(option)} ${value} (${variableName(option)})`,
}

/** The option with the path of the options file. It can only be a flag or a variable. */
export const CONFIG_OPTION = 'config'

/**
 * Reads each option from the first source that has it: flag, variable, file, default. Throws
 * `OptionsError`.
 */
export function loadConfiguration(sources: OptionSources): Configuration {
  const configPath =
    optionFromFlag(sources, CONFIG_OPTION)?.text ?? optionFromVariable(sources, CONFIG_OPTION)?.text
  const file = configPath === undefined ? undefined : readConfigFile(expandHome(configPath))
  const problems = [...(file?.problems ?? []), ...unknownVariables(sources.variables)]
  const findOption = (name: OptionName) =>
    optionFromFlag(sources, name) ?? optionFromVariable(sources, name) ?? file?.options.get(name)
  const parseOption = (name: OptionName) => {
    const rawOption = findOption(name)
    const { parse, defaultText = NONE } = OPTIONS[name]
    try {
      return parse(rawOption?.text ?? defaultText)
    } catch (error) {
      if (!(error instanceof OptionError)) throw error
      const place = rawOption?.place ?? `the default of ${flagName(name)}`
      problems.push({ place: `${place}:`, code: error.code, message: error.message })
      return undefined
    }
  }
  const values = Object.fromEntries(OPTION_NAMES.map((name) => [name, parseOption(name)]))
  const unset = OPTION_NAMES.filter((name) => findOption(name) === undefined)
  const empty = emptyVariables(unset, sources.variables)
  problems.push(...empty.filter(({ code }) => code === 'empty_value'))
  if (problems.length > 0) throw new OptionsError(problems, values, unset)
  // Without problems, every option has the type that its parser returns.
  const parsed = values as unknown as ServerOptions
  const forSeeds = unset.includes('peerListen') ? peerListenForSeeds(parsed.seeds) : undefined
  const options = { ...parsed, peerListen: forSeeds ?? parsed.peerListen }
  const conflicts = findProblems(options)
  if (conflicts.length > 0) throw new OptionsError(conflicts, options, unset)
  return { options, unset, warnings: empty }
}

function optionFromFlag({ flags }: OptionSources, name: string): RawOption | undefined {
  const text = flags[name]
  return text === undefined ? undefined : { text: plainValue(text), place: flagName(name) }
}

/** An empty variable counts as unset, because many tools unset variables this way. */
function optionFromVariable({ variables }: OptionSources, name: string): RawOption | undefined {
  const text = plainValue(variables[variableName(name)] ?? '')
  return text === '' ? undefined : { text, place: variableName(name) }
}

function findProblems(options: ServerOptions): PrintableError[] {
  const problems = findConflicts(configurationOfServer(options), FLAG_WORDING)
  if (options.rules === null && options.rlsConfig === null) {
    const message = `no rules: pass ${flagName('rules')} <file> or set ${variableName('rules')}`
    problems.push({ place: `${flagName('rules')}:`, code: 'rules_missing', message })
  }
  return [...problems, ...workerConflicts(options)]
}

/** Without one of these options, a protection is off, counts are lost, or a limit is multiplied. */
const PROTECTING_OPTIONS: readonly OptionName[] = [
  'adminTokenFile',
  'dataTokenFile',
  'redisTokenFile',
  'secret',
  'secretFile',
  'allowPeers',
  'tlsCert',
  'tlsKey',
  'tlsClientCa',
  'rlsConfigCa',
  'rules',
  'rlsConfig',
  'seeds',
  'dataDir',
]

/**
 * An empty variable is often a value that a template has not found, such as a label that the pod lacks.
 * If its option has no default, a feature is off that the operator probably wants.
 */
function emptyVariables(
  unset: readonly OptionName[],
  variables: OptionSources['variables'],
): PrintableError[] {
  return unset
    .filter((name) => OPTIONS[name].defaultText === undefined)
    .filter((name) => variables[variableName(name)] !== undefined)
    .map((name) => ({
      place: `${variableName(name)}:`,
      code: PROTECTING_OPTIONS.includes(name) ? 'empty_value' : 'variable_empty',
      message: `the variable is empty, so the node has no ${OPTIONS[name].isSecret ? name : flagName(name)}: give it a value, or ${NONE} if that is intended`,
    }))
}

export function unknownVariables(variables: OptionSources['variables']): PrintableError[] {
  const known = [...OPTION_NAMES, CONFIG_OPTION].map(variableName)
  return (
    Object.keys(variables)
      .filter((name) => name.startsWith('WEIR_') || known.includes(name.toUpperCase()))
      .filter((name) => !known.includes(name))
      // Clients read these, and often share their environment with a node.
      .filter((name) => name !== 'WEIR_URL' && name !== 'WEIR_TOKEN')
      .filter((name) => !isOfService(name, variables[name] ?? ''))
      .map((name) => {
        const nearest = nearestWord(name.toUpperCase(), known)
        const fix =
          nearest === undefined
            ? ': unset it, or give it a name without WEIR_'
            : ` (did you mean ${nearest}?)`
        const message = `the variable is unknown${fix}`
        return { place: `${name}:`, code: 'variable_unknown', message }
      })
  )
}

/** Kubernetes sets these variables in each pod, for each Service whose name begins with `weir`. */
function isOfService(name: string, value: string): boolean {
  if (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value)) return true
  return /_(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP|SCTP)(_ADDR|_PORT|_PROTO)?)$/.test(name)
}
