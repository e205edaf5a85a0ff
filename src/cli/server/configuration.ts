import {
  isLoopback,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import { type PrintableError, renderErrors } from '../../base/documents/diagnostic.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { expandHome } from '../../base/expand-home.ts'
import { flagName, NONE, plainValue, variableName } from '../../base/options/option-text.ts'
import { OptionError } from '../../compose/options/option-parsers.ts'
import {
  OPTION_NAMES,
  OPTIONS,
  type OptionName,
  type ServerOptions,
  tlsFilesOf,
} from '../../compose/options/option-table.ts'
import { lacksCredentials } from '../../protocols/server/auth/listener-access.ts'
import { isLocalAddress, parseListenAddress } from '../../protocols/server/listen-address.ts'
import { sharedAddresses, workerConflicts } from '../workers/worker-options.ts'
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
  const options = values as unknown as ServerOptions
  const conflicts = findConflicts(options)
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

/** Finds conflicts between options. */
function findConflicts(options: ServerOptions): PrintableError[] {
  const { rules, rlsConfig, peerListen, secretFile, seeds, limitKeys } = options
  const problems: PrintableError[] = [...listenerConflicts(options), ...workerConflicts(options)]
  const addProblem = (name: OptionName, code: PrintableError['code'], message: string) =>
    problems.push({ place: `${flagName(name)}:`, code, message })
  if (rules === null && rlsConfig === null) {
    const fix = `pass ${flagName('rules')} <file> or set ${variableName('rules')}`
    addProblem('rules', 'rules_missing', `no rules: ${fix}`)
  }
  if (
    peerListen !== null &&
    secretFile === null &&
    !parsePeerListenAddress(peerListen).every(isLoopback)
  ) {
    addProblem(
      'peerListen',
      'secret_missing',
      `"${peerListen}" is reachable from other machines, and without a shared key anyone could join: create a key with "weir keygen --out secret.key" and pass ${flagName('secretFile')} secret.key, or listen on 127.0.0.1`,
    )
  }
  if (limitKeys === 'hash' && (secretFile === null || peerListen === null)) {
    const fix = `create a key with "weir keygen --out secret.key", pass ${flagName('secretFile')} secret.key, and do not set ${flagName('peerListen')} none`
    const message = `without a secret, everybody could find short keys by trying: ${fix}`
    addProblem('limitKeys', 'secret_missing', message)
  }
  if (peerListen === null && seeds.length > 0) {
    const message = `seeds have no effect with ${flagName('peerListen')} none: remove one of the two options`
    addProblem('seeds', 'seeds_without_peers', message)
  }
  return problems
}

function listenerConflicts(options: ServerOptions): PrintableError[] {
  const { admin, adminTokenFile, tlsCert, tlsKey, tlsClientCa } = options
  const problems: PrintableError[] = []
  const addProblem = (name: OptionName, code: PrintableError['code'], message: string) =>
    problems.push({ place: `${flagName(name)}:`, code, message })
  if (adminTokenFile === null && !isLocalAddress(parseListenAddress(admin))) {
    addProblem(
      'admin',
      'admin_token_missing',
      `other machines can reach "${admin}", and without a token anyone could read and reset keys: create a token with "openssl rand -hex 32 > admin.token" and pass ${flagName('adminTokenFile')} admin.token, or listen on 127.0.0.1 or a Unix socket`,
    )
  }
  const access = { ...options, tls: tlsFilesOf(options) }
  for (const { option, address } of sharedAddresses(options)) {
    if (!lacksCredentials(option, address, access)) continue
    addProblem(
      option,
      'data_token_missing',
      `other machines can reach "${address}", and without a token anyone could read and refund keys: create a token with "openssl rand -hex 32 > data.token" and pass ${flagName('dataTokenFile')} data.token (${variableName('dataTokenFile')}), or listen on 127.0.0.1 or a Unix socket. If the network admits only your callers, pass ${flagName('openAccess')} (${variableName('openAccess')}=true)`,
    )
  }
  if (options.openAccess && options.dataTokenFile !== null) {
    const message = `it admits every caller, and ${flagName('dataTokenFile')} only those with a token: remove one of the two options`
    addProblem('openAccess', 'access_conflict', message)
  }
  for (const [cert, key] of [
    ['tlsCert', 'tlsKey'],
    ['rlsConfigCert', 'rlsConfigKey'],
  ] as const) {
    if ((options[cert] === null) === (options[key] === null)) continue
    const [given, missing] = options[key] === null ? [cert, key] : [key, cert]
    addProblem(given, 'tls_incomplete', `${flagName(missing)} is missing: set both or neither`)
  }
  for (const name of ['rlsConfigCa', 'rlsConfigCert', 'rlsConfigServerName'] as const) {
    if (options[name] === null || options.rlsConfig?.startsWith('xdss:')) continue
    const fix = `write xdss:// in ${flagName('rlsConfig')}`
    addProblem(name, 'tls_incomplete', `the connection has no TLS: ${fix}`)
  }
  if (tlsClientCa !== null && tlsCert === null && tlsKey === null) {
    const fix = `also set ${flagName('tlsCert')} and ${flagName('tlsKey')}`
    addProblem('tlsClientCa', 'tls_incomplete', `client certificates need TLS: ${fix}`)
  }
  return problems
}

/** Without one of these options, a protection is off, counts are lost, or a limit is multiplied. */
const PROTECTING_OPTIONS: readonly OptionName[] = [
  'adminTokenFile',
  'dataTokenFile',
  'redisTokenFile',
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
      message: `the variable is empty, so the node has no ${flagName(name)}: give it a value, or ${NONE} if that is intended`,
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
