import { isRemoteSeed, parseSeedAddress } from '../../../cluster/libp2p/discovery/seed-address.ts'
import { type PrintableError, renderErrors } from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { formatOption, NONE, plainValue } from '../../base/options/option-text.ts'
import { assertDeadline, assertOnFailure } from '../../sdk/client/client-options.ts'
import type { NodeOptions } from '../node-options.ts'
import {
  type NodeConfiguration,
  type OptionWording,
  peerListenForSeeds,
} from '../options/node-configuration.ts'
import { findConflicts } from '../options/option-conflicts.ts'
import { OptionError } from '../options/option-parsers.ts'
import {
  CLUSTER_OPTION_NAMES,
  OPTION_NAMES,
  OPTIONS,
  type OptionName,
} from '../options/option-table.ts'

// `createNode` has the options of `weir serve`, and reads them with the same parsers. Only their places and a
// few defaults differ.

const PATHS: Partial<Record<OptionName, string>> = {
  ...Object.fromEntries(CLUSTER_OPTION_NAMES.map((name) => [name, `cluster.${name}`])),
  clusterName: 'cluster.name',
  peerListen: 'cluster.listen',
  tlsCert: 'tls.cert',
  tlsKey: 'tls.key',
  tlsClientCa: 'tls.clientCa',
}
const GROUPS = ['cluster', 'tls']
const pathOf = (option: OptionName) => PATHS[option] ?? option

/** The application has its own processes, and its rules need not be a file. */
const PARSED_OPTIONS = OPTION_NAMES.filter((name) => name !== 'workers' && name !== 'rules')

/** What no text can express. */
const OPTIONS_OF_PROGRAMS = [
  'rules',
  'onFailure',
  'deadlineMs',
  'log',
  'registry',
  'lostLogLines',
  'tracing',
  'clock',
  'rlsSettings',
  'sharesDoors',
  'beforeJoin',
] satisfies (keyof NodeOptions)[]

/** All options of `createNode`, such as `cluster.seeds`. */
export const OPTION_PATHS = [...PARSED_OPTIONS.map(pathOf), ...OPTIONS_OF_PROGRAMS]

/** A node in an application opens no listener and writes no file unasked, and logs only problems. */
const DEFAULTS: Partial<NodeConfiguration> = { listen: [], admin: null, logLevel: 'warn' }

export const PROPERTY_WORDING: OptionWording = {
  name: pathOf,
  set: (option, value) => `set ${pathOf(option)} to ${JSON.stringify(value)}`,
}

export interface EmbeddedConfiguration {
  readonly options: NodeConfiguration
  readonly isGiven: (option: OptionName) => boolean
}

/**
 * `isWorker`: whether the process has siblings, with which it shares limits unless `cluster` is false.
 *
 * @throws Error that lists all mistakes
 */
export function readOptions(given: NodeOptions, isWorker: boolean): EmbeddedConfiguration {
  const values = flatten(given)
  const isGiven = (option: OptionName) => values.has(pathOf(option))
  const problems = findUnknown(values)
  if (!values.has('rules')) {
    const message = 'is missing: set it to the path of a rules file, or to a list of rules'
    problems.push({ place: 'rules:', code: 'rules_missing', message })
  }
  const entries = PARSED_OPTIONS.map((option) => {
    try {
      return [option, parse(option, values.get(pathOf(option)))]
    } catch (error) {
      if (!(error instanceof OptionError)) throw error
      problems.push({ place: `${pathOf(option)}:`, code: error.code, message: error.message })
      return []
    }
  })
  assertNone(problems)
  assertOnFailure(given.onFailure ?? 'closed')
  assertDeadline(given.deadlineMs)
  // Without problems, every option has the type that its parser returns.
  const parsed = { ...Object.fromEntries(entries), rules: given.rules } as NodeConfiguration
  const isAlone = given.cluster === false || (!given.cluster && !isWorker)
  const byDefault = isAlone ? [] : [defaultPeerListen(parsed.seeds)]
  const options = { ...parsed, peerListen: isGiven('peerListen') ? parsed.peerListen : byDefault }
  assertNone(findMissingKey(options))
  assertNone(findConflicts(options, PROPERTY_WORDING))
  return { options, isGiven }
}

/** The values by their paths. Those of unset variables are left out. */
function flatten(given: NodeOptions): Map<string, unknown> {
  const entries = Object.entries(given ?? {}).flatMap(([name, value]): [string, unknown][] => {
    if (name === 'cluster' && value === false) return []
    const isGroup = GROUPS.includes(name) && typeof value === 'object' && !Array.isArray(value)
    if (!isGroup) return [[name, value]]
    return Object.entries(value ?? {}).map(([inner, part]) => [`${name}.${inner}`, part])
  })
  return new Map(entries.filter(([, value]) => value !== undefined && value !== null))
}

function findUnknown(values: ReadonlyMap<string, unknown>): PrintableError[] {
  const unknown = values.keys().filter((path) => !OPTION_PATHS.includes(path))
  return Array.from(unknown, (path) => ({ place: `${path}:`, ...adviceFor(path) }))
}

function adviceFor(path: string): Pick<PrintableError, 'code' | 'message'> {
  if (GROUPS.includes(path)) return { code: 'wrong_type', message: 'must be an object of options' }
  const name = path.replace(/^\w+\./, '')
  const group = path.slice(0, -name.length)
  const misplaced = PARSED_OPTIONS.find((option) => option === name)
  const beside = OPTION_PATHS.flatMap((known) =>
    known.replace(/\w+$/, '') === group ? known.slice(group.length) : [],
  )
  const advice =
    misplaced === undefined
      ? suggestion(name, group === '' ? [...beside, ...GROUPS] : beside)
      : `(did you mean "${pathOf(misplaced)}"?)`
  return { code: 'unknown_property', message: `unknown option ${advice}` }
}

/** @throws OptionError */
function parse(option: OptionName, value: unknown): unknown {
  const { parse: parseText, defaultText = NONE } = OPTIONS[option]
  if (value === undefined)
    return option in DEFAULTS ? DEFAULTS[option as keyof typeof DEFAULTS] : parseText(defaultText)
  const isPlain = (part: unknown) => ['string', 'number', 'boolean'].includes(typeof part)
  if (![value].flat().every(isPlain)) {
    const message = Array.isArray(value)
      ? 'has an item that is no text, perhaps an unset variable: remove it'
      : 'must be a text, a number, true or false'
    throw new OptionError(message, { code: 'wrong_type' })
  }
  const text = plainValue(formatOption(value))
  if (text === '') {
    const message = `is empty, perhaps because its variable is: give it a value, or write "${NONE}" if that is intended`
    throw new OptionError(message, { code: 'empty_value' })
  }
  // A node in an application needs no listener, and can have several addresses for its peers.
  if (text === NONE && (option === 'listen' || option === 'admin')) return DEFAULTS[option]
  if (option !== 'peerListen') return parseText(text)
  return text.split(',').flatMap((address) => parseText(address.trim()) ?? [])
}

/** The other processes have the same options, so they look for this one at the port of their seed. */
function defaultPeerListen(seeds: readonly string[]): string {
  const [port = 0] = seeds
    .map(parseSeedAddress)
    .flatMap((seed) => (seed.type === 'address' && !seed.address.peer ? seed.address.port : []))
  return peerListenForSeeds(seeds) ?? `127.0.0.1:${port}`
}

function findMissingKey({ seeds, secret, secretFile }: NodeConfiguration): PrintableError[] {
  const remote = seeds.find((seed) => isRemoteSeed(parseSeedAddress(seed)))
  if (remote === undefined || (secret ?? secretFile) !== null) return []
  const message = `is not set, and the seed "${remote}" is on another machine, so anyone could join: give all nodes the same text from "openssl rand -hex 32". If it comes from a variable, that variable is missing or empty`
  return [{ place: 'cluster.secret:', code: 'secret_missing', message }]
}

function assertNone(problems: readonly PrintableError[]): void {
  if (problems.length > 0) throw new Error(`createNode: ${renderErrors(problems)}`)
}
