import { type Argument, InvalidArgumentError, Option } from 'commander'
import type { ExitCode } from '../base/terminal/exit-code.ts'
import { OUTPUT_FORMATS } from '../base/terminal/output.ts'
import type { Terminal } from '../base/terminal/terminal.ts'
import type { LimitsInput } from '../rules/limits-input.ts'
import { PRIORITIES } from '../rules/priority.ts'

/** A command, or a group of commands. The usage text follows from this. */
export interface CommandDefinition {
  readonly description: string
  readonly parameters?: readonly Argument[]
  readonly options?: readonly Option[]
  /** For a command that parses its own arguments, including `--help`. */
  readonly usage?: string
  /**
   * Loads the implementation when the command runs. It receives the arguments and the options by
   * name.
   */
  readonly load?: () => Promise<(values: never, terminal: Terminal) => Promise<ExitCode>>
}

// Options that several commands have.

const ADDRESS = 'address of the node: http://host:port, https://host:port or unix:/path'
const TOKENS_MAX = 2 ** 32 - 1

const TLS = [
  new Option(
    '--ca-file <file>',
    "certificate authority of the node's certificate, in PEM (default: well-known ones)",
  ),
  new Option('--cert-file <file>', 'client certificate, for a node that requires one'),
  new Option('--key-file <file>', 'private key of the client certificate'),
]

/** For commands that ask a data server. */
export const URL = [
  new Option('--url <address>', ADDRESS).default(
    'http://127.0.0.1:8080',
    'the first address in WEIR_URL, or http://127.0.0.1:8080',
  ),
  new Option(
    '--token-file <file>',
    'file with the access token for the data server (default: the token in WEIR_TOKEN)',
  ),
  ...TLS,
] as const

/** For commands that ask an admin server. */
export const ADMIN = [
  new Option('--admin <address>', ADDRESS).default('http://127.0.0.1:9090'),
  new Option('--token-file <file>', 'file with the access token for the admin server'),
  ...TLS,
] as const

export const OUTPUT = new Option('-o, --output <format>', 'how to print the answer')
  .choices(OUTPUT_FORMATS)
  .default('table')

/** `--json`, the spelling that users know from other programs. */
export const JSON_OUTPUT = new Option('--json', 'the same as -o json').implies({ output: 'json' })

/** The rule that a command is about. */
export const RULE = new Option('--rule <name>', 'the rule').makeOptionMandatory()

/** How far back stored usage or events matter. */
export function sinceOption(byDefault: string): Option {
  return new Option('--since <time>', 'the last 1m to 30d, such as 90m or 7d').default(byDefault)
}

/** The key that a command checks or resets. */
export const CHECKED_KEY = [
  RULE,
  new Option('--key <key>', 'who is limited').makeOptionMandatory(),
  OUTPUT,
]

/** The key, rule or tier whose limits a command shows or changes. */
export const SELECTION = [
  ...ADMIN,
  OUTPUT,
  new Option('--rule <name>', 'the rule; without --key, all its keys'),
  new Option('--key <key>', 'the key'),
  new Option('--tier <name>', 'the tier, instead of a rule'),
]

export const COST = new Option(
  '--cost <tokens>',
  'tokens to take; 0 takes none and only checks (default: cost of the rule)',
).argParser(wholeNumber(0, TOKENS_MAX))

export const PRIORITY = new Option(
  '--priority <priority>',
  'how important the check is while the node is overloaded (default: normal)',
).choices(PRIORITIES)

export const DESCRIPTOR = pairsOption(
  '--descriptor <name=value>',
  'fact by which rules choose a tier',
)

/** Who makes a change, and why. */
export const AUTHOR = [
  new Option('--reason <text>', 'why it changes, for the history'),
  new Option('--author <name>', 'who makes the change, if the access token has no name'),
]
export const DRY_RUN = new Option('--dry-run', 'only show what would change')

/** The new limits of a change. */
export const LIMITS = new Option(
  '--limits <limits>',
  'a rate such as 5000/m, which changes the limit with that period; a list of all limits in JSON; or unlimited',
)
  .argParser(parseRateOrLimits)
  .makeOptionMandatory()
export const BURST = new Option('--burst <tokens>', 'tokens that can be taken at once').argParser(
  wholeNumber(0, TOKENS_MAX),
)

/** An option with name=value pairs that can be repeated. */
export function pairsOption(flags: string, description: string): Option {
  const none: ReadonlyMap<string, string> = new Map()
  return new Option(flags, `${description}; can be repeated`)
    .argParser(parsePair)
    .default(none, 'none')
}

export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
    if (number >= min && number <= max) return number
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`)
  }
}

export function percentage(text: string): number {
  const number = /^\d{1,3}(\.\d{1,6})?%?$/.test(text) ? Number.parseFloat(text) : Number.NaN
  if (number <= 100) return number
  throw new InvalidArgumentError('It must be a number from 0 to 100.')
}

/** Adds `name=value` to the previous pairs. */
function parsePair(text: string, pairs: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? []
  if (name === undefined || value === undefined) {
    throw new InvalidArgumentError('It must be name=value.')
  }
  return new Map([...pairs, [name, value]])
}

/** Reads a rate such as `5000/m`, a list of limits in JSON, or `unlimited`. */
export function parseLimits(text: string): LimitsInput {
  const parsed = parseRateOrLimits(text)
  return typeof parsed === 'object' && 'rate' in parsed ? [parsed] : parsed
}

function parseRateOrLimits(text: string): LimitsInput | { readonly rate: string } {
  const word = text.trim().toLowerCase()
  if (word === 'unlimited') return word
  const limits = text.startsWith('[') ? parseList(text) : { rate: text }
  if (limits !== undefined) return limits
  throw new InvalidArgumentError('Write a list like \'[{"rate":"5000/m","burst":500}]\'.')
}

function parseList(json: string): LimitsInput | undefined {
  try {
    return JSON.parse(json) as LimitsInput
  } catch {
    return undefined
  }
}
