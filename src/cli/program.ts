import { Command, CommanderError, Option } from 'commander'
import { flagName } from '../base/options/option-text.ts'
import { currentRelease } from '../base/release.ts'
import { CommandError, type ExitCode } from '../base/terminal/exit-code.ts'
import { commanderLines } from '../base/terminal/output.ts'
import type { Terminal } from '../base/terminal/terminal.ts'
import { ENDPOINT_FORMAT, parseEndpoint } from '../sdk/client/http/endpoint.ts'
import { COMMAND_NOTES } from './command-notes.ts'
import { ADMIN, type CommandDefinition, JSON_OUTPUT, OUTPUT, URL } from './command-options.ts'
import { COMMAND_GROUPS, COMMANDS } from './command-table.ts'
import { accessToOwnNode } from './own-node.ts'
import { readTypedKey } from './typed-key.ts'

/**
 * Runs the command line. The module of a command is loaded only when the command runs. Only `serve`
 * loads the network libraries, so the other commands start fast.
 */
export async function run(args: readonly string[], terminal: Terminal): Promise<ExitCode> {
  let exit: ExitCode = 'ok'
  const program = createProgram(terminal)
  for (const { group, words, definition } of commandsByGroup()) {
    program.commandsGroup(`${group}:`)
    const command = addCommand(program, words.split(' '), definition)
    command.addHelpText('after', COMMAND_NOTES[words] ?? '')
    const { load } = definition
    if (load === undefined) continue
    command.action(async () => {
      const implementation = await load()
      const values = { ...valuesOf(command), ...ownNodeValues(command, definition, terminal) }
      if (typeof values.key === 'string') values.key = readTypedKey(values.key, terminal)
      // The options are defined with the types that the implementation needs.
      exit = await implementation(values as never, terminal)
    })
  }
  program.commandsGroup('Help:').helpCommand(true)
  if (args.includes('serve')) await addServerOptions(program)
  try {
    await program.parseAsync(args, { from: 'user' })
    return exit
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 'ok' : 'usage'
    if (error instanceof CommandError) {
      terminal.printError(...`weir: ${error.message}`.split('\n'))
      return error.exit
    }
    const text = error instanceof Error ? (error.stack ?? error.message) : error
    terminal.printError(...`weir: ${text}`.split('\n'))
    return 'failure'
  }
}

/** In the order of the help text. */
function commandsByGroup() {
  return Object.entries(COMMAND_GROUPS).flatMap(([group, names]) =>
    names.flatMap((name) =>
      Object.entries(COMMANDS)
        .filter(([words]) => words.split(' ', 1)[0] === name)
        .map(([words, definition]) => ({ group, words, definition })),
    ),
  )
}

function createProgram(terminal: Terminal): Command {
  return new Command('weir')
    .description('A peer-to-peer rate limiter: a cluster of equal nodes, and no central store.')
    .version(currentRelease())
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.print(...commanderLines(text)),
      writeErr: (text) => terminal.printError(...commanderLines(text)),
    })
    .showHelpAfterError('(use --help for more information)')
}

function addCommand(
  program: Command,
  [name = '', ...rest]: readonly string[],
  definition: CommandDefinition,
): Command {
  const group = rest.length > 0 && program.commands.find((command) => command.name() === name)
  if (group) return addCommand(group, rest, definition)
  const { description, parameters = [], options = [], usage } = definition
  const command = program.command(name).description(description)
  for (const parameter of parameters) command.addArgument(parameter)
  for (const option of options) command.addOption(option)
  if (options.includes(OUTPUT)) command.addOption(JSON_OUTPUT)
  if (usage !== undefined) command.usage(usage).allowUnknownOption().helpOption(false)
  if (options.includes(URL[0])) suggestOption(command, '--admin', '--url')
  if (options.includes(ADMIN[0])) suggestOption(command, '--url', '--admin')
  return command
}

/** Suggests an option for one that only other commands have. Commander suggests similar names only. */
function suggestOption(command: Command, unknown: string, suggestion: string): void {
  const error = `error: unknown option '${unknown}'`
  command.configureOutput({
    outputError: (text, write) =>
      write(text.startsWith(error) ? `${error}\n(Did you mean ${suggestion}?)\n` : text),
  })
}

/** Their parsers need the network libraries, so the other commands do not load them. */
async function addServerOptions(program: Command): Promise<void> {
  const { OPTION_NAMES, OPTIONS, describeDefault } = await import(
    '../compose/options/option-table.ts'
  )
  const serve = program.commands.find((command) => command.name() === 'serve')
  for (const name of OPTION_NAMES) {
    const { placeholder, summary, preset, isSecret } = OPTIONS[name]
    if (isSecret) continue
    const description = `${summary} (default: ${describeDefault(name)})`
    const value = preset === undefined ? `<${placeholder}>` : `[${placeholder}]`
    serve?.addOption(new Option(`${flagName(name)} ${value}`, description).preset(preset))
  }
}

/** The arguments and options of a command line, by name. */
function valuesOf(command: Command): Record<string, unknown> {
  const names = command.registeredArguments.map((argument) => argument.name())
  const values = names.map((name, index) => [name, command.processedArgs[index]])
  return { ...command.opts(), ...Object.fromEntries(values) }
}

/** The address and the files that follow from the variables of a node, or from those of clients. */
function ownNodeValues(
  command: Command,
  { options = [] }: CommandDefinition,
  { variables }: Terminal,
): Record<string, unknown> {
  const name = [URL[0], ADMIN[0]].find((option) => options.includes(option))?.attributeName()
  if (name === undefined) return {}
  const given = command.opts()
  const isTyped = command.getOptionValueSource(name) !== 'default'
  const typed = isTyped ? given[name] : name === 'url' ? urlOfClients(variables) : undefined
  const own = accessToOwnNode(name === 'url' ? 'listen' : 'admin', typed, given, variables)
  const token = name === 'url' && given.tokenFile === undefined && variables.WEIR_TOKEN?.trim()
  return {
    ...(typed !== undefined && { [name]: typed }),
    ...(own !== undefined && { ...own.access, [name]: own.address }),
    ...(token && { token, tokenFile: undefined }),
  }
}

/** All nodes in the list belong to one cluster, so any of them can answer. */
function urlOfClients(variables: Terminal['variables']): string | undefined {
  const first = variables.WEIR_URL?.split(',')[0]?.trim()
  if (!first) return undefined
  if (parseEndpoint(first) !== undefined) return first
  throw new CommandError(`WEIR_URL is not valid: ${ENDPOINT_FORMAT}`, { exit: 'configuration' })
}
