import { availableParallelism } from 'node:os'
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander'
import { suggestion } from '../../src/base/documents/suggestion.ts'
import { CommandError, type ExitCode } from '../../src/base/terminal/exit-code.ts'
import { commanderLines } from '../../src/base/terminal/output.ts'
import { alignColumns } from '../../src/base/terminal/table.ts'
import type { Terminal } from '../../src/base/terminal/terminal.ts'
import type { OnPartition } from '../../src/core/limiter/policy.ts'
import { POLICIES } from '../engine/experiment.ts'
import { SCENARIOS } from '../scenarios/all.ts'
import type { ClusterSetting } from '../scenarios/scenario.ts'
import { STUDIES } from '../studies/all.ts'
import { drawExperiment } from '../swarm/draw-experiment.ts'
import type { CommandContext } from './context.ts'
import { readExperiment } from './experiment-file.ts'
import type { ProgressDisplay } from './output/progress-display.ts'
import {
  addOwnClusterOptions,
  describesCluster,
  keysOption,
  type OwnClusterFlags,
  ownClusterOf,
  type ReadFiles,
} from './own-cluster-options.ts'
import { runSavedExperiment, scenarioExperiment, showState } from './run-file.ts'
import { runScenarios, type ScenarioCommandOptions } from './scenarios.ts'
import { runStudy } from './study.ts'
import { drawOptionsOf, runSwarm, type SwarmCommandOptions } from './swarm.ts'

/** How the user started the simulator, and where it shows progress. */
export interface Invocation {
  readonly caller: string
  readonly screen: ProgressDisplay
  /** Absent: rules files and access logs cannot be read. */
  readonly readFiles?: ReadFiles
}

/** Runs the simulator's command line. Returns the name of the exit code. */
export async function simulate(
  args: readonly string[],
  terminal: Terminal,
  { caller, screen, readFiles }: Invocation,
): Promise<ExitCode> {
  let exit: ExitCode = 'ok'
  const start: Start = async (threads, command) => {
    exit = await command({ terminal, screen, caller, args, threads, readFiles })
  }
  try {
    const commandArgs = expandScenarioName(args)
    await buildProgram(caller, terminal, start).parseAsync(commandArgs, { from: 'user' })
    return exit
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 'ok' : 'usage'
    if (!(error instanceof CommandError)) throw error
    terminal.printError(...`${caller}: ${error.message}`.split('\n'))
    return error.exit
  }
}

const SCENARIO = 'scenario'
const COMMANDS = [SCENARIO, 'all', 'swarm', 'run', 'list', 'help'] as const

/** Allows a scenario's name in place of a command. */
function expandScenarioName(args: readonly string[]): readonly string[] {
  const [first] = args
  if (first === undefined) return ['--help']
  if (SCENARIOS.some(({ name }) => name === first)) return [SCENARIO, ...args]
  const known = [...COMMANDS, ...STUDIES.map(({ name }) => name)]
  if (first.startsWith('-') || known.some((name) => name === first)) return args
  const names = [...known, ...SCENARIOS.map(({ name }) => name)]
  const hint = suggestion(first, names)
  const shownHint = hint.startsWith('(known') ? '(use "list" to see all)' : hint
  throw new CommandError(`there is no study, scenario or command "${first}" ${shownHint}`, {
    exit: 'usage',
  })
}

/** Runs a command with this many threads, and keeps its exit code. */
type Start = (
  threads: number,
  command: (context: CommandContext) => ExitCode | Promise<ExitCode>,
) => Promise<void>

interface Flags {
  readonly nodes?: number
  readonly seed: number
  readonly seeds?: number
  readonly policy?: OnPartition
  readonly json?: boolean
  readonly report?: string
  readonly until?: number
  readonly threads: number
}

function buildProgram(caller: string, terminal: Terminal, start: Start): Command {
  const program = new Command(caller)
  program
    .description('Runs clusters in virtual time and measures the effects of faults.')
    .usage('<study | scenario | all | swarm | run FILE | list> [options]')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.print(...commanderLines(text)),
      writeErr: (text) => terminal.printError(...commanderLines(text)),
    })
    .showHelpAfterError('(use --help for more information)')
    .helpCommand(false)
  addStudies(program, start)
  addScenario(program, start)
  addAll(program, start)
  addSwarm(program, start)
  addRun(program, start)
  program
    .command('list')
    .description('list all studies and scenarios')
    .action(() => {
      for (const line of listLines(terminal)) terminal.print(line)
    })
  return program
}

function addScenario(program: Command, start: Start): void {
  const command = program
    .command(SCENARIO)
    .usage('<name> [options]; "scenario" can be omitted')
    .argument('<name>')
    .description('run one scenario and check all invariants')
  withCommonOptions(command)
    .option('--seeds <count>', 'number of consecutive seeds', integerBetween(1, 1_000_000), 1)
    .addOption(policyOption())
    .addOption(untilOption())
    .addOption(writeOption())
    .addOption(reportOption())
    .addOption(threadsOption())
    .action((name: string, flags: TableFlags) =>
      start(flags.threads, (context) => {
        const { seed, until } = flags
        const setting = settingOf(flags)
        if (until === undefined) return runScenarios({ ...flags, name, setting }, context)
        return showState(scenarioExperiment(name, seed, setting), until, context)
      }),
    )
}

function addAll(program: Command, start: Start): void {
  withCommonOptions(program.command('all').description('run every scenario'))
    .option(
      '--seeds <count>',
      'number of seeds per scenario; a twentieth for clusters above 20 nodes',
      integerBetween(1, 1_000_000),
      1,
    )
    .addOption(writeOption())
    .addOption(reportOption())
    .addOption(threadsOption())
    .action((flags: TableFlags) => {
      const options = { ...flags, name: undefined, setting: settingOf(flags) }
      return start(flags.threads, (context) => runScenarios(options, context))
    })
}

type TableFlags = Flags & Pick<ScenarioCommandOptions, 'seeds' | 'write'>

function addSwarm(program: Command, start: Start): void {
  withCommonOptions(
    program.command('swarm').description('run random experiments and check all invariants'),
  )
    .option('--seeds <count>', 'number of seeds', integerBetween(1, 10_000_000), 100)
    .addOption(
      new Option('--minutes <count>', 'run experiments for this long instead')
        .argParser(integerBetween(1, 100_000))
        .conflicts('seeds'),
    )
    .option(
      '--seconds <count>',
      'virtual time of each run (default: 60). Short runs find errors faster, long ones find others',
      integerBetween(15, 600),
    )
    .option('--save <folder>', 'directory for failing experiments, which are shrunk first')
    .addOption(untilOption())
    .option('--regions', 'put the nodes into 2 to 5 regions that divide the limits')
    .addOption(threadsOption())
    .action((flags: Flags & SwarmCommandOptions) =>
      start(flags.threads, (context) => {
        if (flags.until === undefined) return runSwarm(flags, context)
        return showState(drawExperiment(flags.seed, drawOptionsOf(flags)), flags.until, context)
      }),
    )
}

function addRun(program: Command, start: Start): void {
  program
    .command('run')
    .argument('<file>', 'a saved experiment')
    .description('run a saved experiment again')
    .option('--json', 'print the result as one line of JSON')
    .addOption(untilOption())
    .action((file: string, { json = false, until }: Pick<Flags, 'json' | 'until'>) => {
      const experiment = readExperiment(file)
      return start(1, (context) => {
        if (until !== undefined) return showState(experiment, until, context)
        const repeat = `${context.caller} run ${file}`
        return runSavedExperiment(experiment, { json, repeat }, context)
      })
    })
}

type NodeRange = readonly [from: number, to: number]

interface StudyFlags extends Omit<Flags & OwnClusterFlags, 'nodes'> {
  readonly nodes?: number | NodeRange
}

function addStudies(program: Command, start: Start): void {
  for (const study of STUDIES) {
    const { forecast, supportedOptions } = study
    const command = withCommonOptions(
      program.command(study.name).description(study.summary),
      supportedOptions.includes('nodesFrom') ? nodeRangeOption() : nodesOption(),
    )
    if (forecast !== undefined) addOwnClusterOptions(command, forecast)
    if (supportedOptions.includes('keysPerS')) command.addOption(keysOption())
    if (supportedOptions.includes('seeds')) command.addOption(studySeedsOption())
    if (supportedOptions.includes('onPartition')) command.addOption(policyOption())
    command.addOption(reportOption()).action(({ nodes: sizes, ...others }: StudyFlags) => {
      const [nodesFrom, nodes] = typeof sizes === 'object' ? sizes : [undefined, sizes]
      const flags = { ...others, ...(nodes !== undefined && { nodes }) }
      const { seed, seeds, policy, keys: keysPerS, json = false, report } = flags
      return start(1, async (context) => {
        const cluster =
          forecast && describesCluster(flags)
            ? await ownClusterOf(flags, forecast, context.readFiles)
            : undefined
        const options = { seed, seeds, nodes, nodesFrom, keysPerS, onPartition: policy, cluster }
        return runStudy(study, options, { json, report }, context)
      })
    })
  }
}

const parseNodes = integerBetween(1, 1_000)

function nodesOption(): Option {
  const description = 'number of nodes (default: that of the scenario or study)'
  return new Option('--nodes <count>', description).argParser(parseNodes)
}

function nodeRangeOption(): Option {
  const description = 'number of nodes, or a range such as 10-80 (default: 10)'
  return new Option('--nodes <count>', description).argParser((text): number | NodeRange => {
    if (/^\d+$/.test(text)) return parseNodes(text)
    const [from, to] = /^(\d+)(?:-|\.\.)(\d+)$/.exec(text)?.slice(1).map(parseNodes) ?? []
    if (from !== undefined && to !== undefined && from <= to) return [from, to]
    throw new InvalidArgumentError('It must be a whole number, or a rising range such as 10-80.')
  })
}

function withCommonOptions(command: Command, nodes = nodesOption()): Command {
  return command
    .addOption(nodes)
    .option('--seed <number>', 'the first seed', integerBetween(0, 2 ** 31), 1)
    .option('--json', 'print one line of JSON')
}

function threadsOption(): Option {
  return new Option('--threads <count>', 'number of parallel runs')
    .argParser(integerBetween(1, 256))
    .default(availableParallelism())
}

function studySeedsOption(): Option {
  return new Option('--seeds <count>', 'number of seeds (default: that of the study)').argParser(
    integerBetween(1, 1_000_000),
  )
}

function policyOption(): Option {
  return new Option('--policy <policy>', 'policy of the sides of a split').choices(POLICIES)
}

function writeOption(): Option {
  return new Option(
    '--write <file>',
    'write the table into this Markdown file, between its markers',
  )
}

function reportOption(): Option {
  return new Option('--report <folder>', 'write a page and charts into this directory')
}

function untilOption(): Option {
  return new Option(
    '--until <ms>',
    'stop at this virtual time and print the state of every node',
  ).argParser(integerBetween(0, 100_000_000))
}

function settingOf({ nodes, policy }: Flags): Partial<ClusterSetting> {
  return {
    ...(nodes === undefined ? {} : { nodes }),
    ...(policy === undefined ? {} : { onPartition: policy }),
  }
}

function integerBetween(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
    if (number >= min && number <= max) return number
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`)
  }
}

/** All studies and scenarios, with short descriptions. */
function listLines({ bold, columns }: Pick<Terminal, 'bold' | 'columns'>): string[] {
  const scenarios = SCENARIOS.map(({ name, setting, description }) => [
    `  ${name}`,
    `${setting.nodes} nodes`,
    description,
  ])
  const studies = STUDIES.map(({ name, summary }) => [`  ${name}`, summary])
  return [
    bold('Studies'),
    ...alignColumns(studies, columns),
    '',
    bold('Scenarios'),
    ...alignColumns(scenarios),
  ]
}
