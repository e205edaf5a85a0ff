import {
  array,
  bulk,
  error,
  integer,
  map,
  nothing,
  type ProtocolVersion,
  status,
} from '../protocol/reply.ts'
import { SHOWN_LENGTH_MAX } from '../resource-limits.ts'
import {
  ANY_WORDS,
  type CommandDefinition,
  type CommandDefinitions,
  wrongWordCount,
} from './command-definition.ts'
import { CONNECTION_COMMANDS } from './connection-commands.ts'
import { THROTTLE, THROTTLE_SYNTAX } from './throttle.ts'

const TRANSACTION_COMMAND = { group: 'transactions', syntax: '', wordsMin: 0, wordsMax: 0 } as const

/** `Session` executes these itself. */
const SESSION_COMMANDS = {
  [THROTTLE]: {
    group: 'module',
    syntax: THROTTLE_SYNTAX,
    summary: 'Takes tokens of a key, if its limit allows it.',
    wordsMin: 4,
    wordsMax: 5,
  },
  MULTI: { ...TRANSACTION_COMMAND, summary: 'Begins a transaction.' },
  EXEC: { ...TRANSACTION_COMMAND, summary: 'Runs the transaction at once.' },
  DISCARD: { ...TRANSACTION_COMMAND, summary: 'Ends the transaction.' },
} as const

type Description = Omit<CommandDefinition, 'run'>

const COMMAND: CommandDefinition = {
  group: 'server',
  syntax: '[COUNT | LIST | INFO [name ...] | DOCS [name ...]]',
  summary: 'Describes the commands.',
  wordsMin: 0,
  wordsMax: ANY_WORDS,
  subcommands: new Map([
    ['COUNT', 0],
    ['LIST', ANY_WORDS],
    ['INFO', ANY_WORDS],
    ['DOCS', ANY_WORDS],
  ]),
  run: ({ version }, words) => describeCommands(version, words),
}

const COMMANDS: CommandDefinitions = { ...CONNECTION_COMMANDS, COMMAND }
const DEFINITIONS = new Map(Object.entries(COMMANDS))
const DESCRIPTIONS = new Map<string, Description>(
  Object.entries({ ...SESSION_COMMANDS, ...COMMANDS }),
)

/** All names, for people. */
const COMMAND_NAMES = [...DESCRIPTIONS.keys()].join(', ')

/** @param name In upper case. Undefined for those that `Session` executes itself. */
export function findCommand(name: string): CommandDefinition | undefined {
  return DEFINITIONS.get(name)
}

/**
 * The error for a command that can never run: it is unknown, or its number of words is wrong.
 *
 * @param name In upper case.
 */
export function findMistake(name: string, words: readonly string[]): string | undefined {
  const description = DESCRIPTIONS.get(name)
  if (description === undefined) {
    const shown = name.slice(0, SHOWN_LENGTH_MAX)
    return error(`ERR unknown command '${shown}': this is Weir, which has ${COMMAND_NAMES}`)
  }
  const { wordsMin, wordsMax, syntax, subcommands } = description
  const [subcommand, ...rest] = words
  const count = subcommands?.get(subcommand?.toUpperCase() ?? '')
  if (subcommand !== undefined && subcommands !== undefined && count === undefined) {
    const shown = subcommand.slice(0, SHOWN_LENGTH_MAX)
    return error(`ERR unknown subcommand '${shown}' of ${name}`)
  }
  const isComplete = count === undefined || count === ANY_WORDS || count === rest.length
  return isComplete && words.length >= wordsMin && words.length <= wordsMax
    ? undefined
    : wrongWordCount(name, syntax)
}

function describeCommands(version: ProtocolVersion, words: readonly string[]): string {
  const [subcommand = 'INFO', ...rest] = words.map((word) => word.toUpperCase())
  const names = rest.length > 0 ? rest : [...DESCRIPTIONS.keys()]
  switch (subcommand) {
    case 'COUNT':
      return integer(DESCRIPTIONS.size)
    case 'LIST':
      return array([...DESCRIPTIONS.keys()].map((name) => bulk(name.toLowerCase())))
    case 'DOCS':
      return map(
        version,
        names.flatMap((name) => {
          const description = DESCRIPTIONS.get(name)
          return description ? [[name.toLowerCase(), documentation(version, description)]] : []
        }),
      )
    default:
      return array(names.map((name) => information(version, name)))
  }
}

function documentation(version: ProtocolVersion, { summary, group, syntax }: Description): string {
  // `redis-cli` shows the names of the arguments.
  const all = [
    map(version, [
      ['name', bulk(syntax)],
      ['type', bulk('string')],
    ]),
  ]
  return map(version, [
    ['summary', bulk(summary)],
    ['group', bulk(group)],
    ['syntax', bulk(syntax)],
    ['arguments', array(syntax === '' ? [] : all)],
  ])
}

/** Programs use this to find out whether a command exists, and where its key is. */
function information(version: ProtocolVersion, name: string): string {
  const description = DESCRIPTIONS.get(name)
  if (description === undefined) return nothing(version)
  const { wordsMin, wordsMax } = description
  const words = wordsMin === wordsMax ? wordsMin + 1 : -(wordsMin + 1)
  const key = name === THROTTLE ? 1 : 0
  const flags = array([status(key === 1 ? 'write' : 'fast')])
  return array([bulk(name.toLowerCase()), integer(words), flags, ...[key, key, key].map(integer)])
}
