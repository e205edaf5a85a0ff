import cluster from 'node:cluster'
import type { Logger } from 'pino'
import { type PrintableError, renderError } from '../../base/documents/diagnostic.ts'
import { CommandError, EXIT_CODES, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { dataDirChoice } from '../../compose/life-cycle/data-dir.ts'
import { createLogger } from '../../compose/life-cycle/logger.ts'
import { StartWait } from '../../compose/life-cycle/start-wait.ts'
import type { ServerOptions } from '../../compose/options/option-table.ts'
import { REPORT_CONNECTIONS, reportOwnConnections } from '../dev/own-connections.ts'
import {
  type Configuration,
  FLAG_WORDING,
  loadConfiguration,
  type OptionSources,
  OptionsError,
} from '../server/configuration.ts'
import { defaultDataDir } from '../server/default-data-dir.ts'
import { LogDestination } from '../server/log-destination.ts'
import type { ServeContext, StartAttempt } from '../server/serve-context.ts'
import { reportStarted, reportStartedInTime, reportStopping } from '../server/service-manager.ts'
import { repeatStart } from '../server/start-attempts.ts'
import { lowerPriority } from '../server/start-priority.ts'
import {
  JOINED_MESSAGE,
  waitForDrainMessage,
  waitForStopMessage,
  waitForStopSignal,
} from '../server/stop-signal.ts'

/**
 * `weir serve`: runs one node, or several as workers. Logs are lines of JSON on standard error. The
 * parent of workers does not load the modules of a node. `furtherWarnings` are logged, too.
 */
export async function serve(
  { json = false, ...flags }: { readonly json?: boolean },
  terminal: Terminal,
  furtherWarnings: readonly PrintableError[] = [],
): Promise<ExitCode> {
  const { variables } = terminal
  const { options: first, keepsTrying } = firstOptions({ flags, variables })
  if (variables[REPORT_CONNECTIONS] !== undefined) reportOwnConnections()
  const logDestination = new LogDestination(process.stderr.fd)
  const log = createLogger(first.name, first.logLevel ?? 'info', logDestination)
  exitOnUncaughtException(log)
  const stop = cluster.isWorker
    ? waitForStopMessage()
    : waitForStopSignal((signal) => log.warn({ event: 'stopped_at_once', signal }, 'stopped'))
  const drain = cluster.isWorker ? waitForDrainMessage() : undefined
  // Each worker lowers its own priority. If it inherited a low one from this process, it would keep
  // it forever.
  const restorePriority = first.workers === 1 ? lowerPriority() : () => undefined
  // The parent reports for its workers.
  const supervised = cluster.isWorker ? {} : variables
  const onJoined = () => {
    restorePriority()
    reportStarted(supervised)
    // An error means that the parent has ended.
    if (cluster.isWorker) process.send?.(JOINED_MESSAGE, () => undefined)
  }
  const { drainMs = 0, workers = 1, startWaitMs = null } = first
  void stop.then(() => reportStopping(supervised, { drainMs, workers }))
  const announce: ServeContext['announce'] = (announcement) => {
    if (json) terminal.print(JSON.stringify(announcement))
  }
  const lostLogLines = () => logDestination.lostLines
  const warn = createWarningLog(log)
  const startWait = new StartWait(startWaitMs)
  const run = async (attempt?: StartAttempt): Promise<ExitCode> => {
    // Each attempt reads the options again, because their file may have been corrected.
    const configuration = loadConfigurationOrFail({ flags, variables })
    const options = { ...configuration.options, dataDir: dataDirOf(configuration, variables) }
    for (const warning of [...configuration.warnings, ...furtherWarnings]) warn(warning)
    const context = { log, lostLogLines, drain, stop, onJoined, announce, startWait, attempt }
    if (options.workers === 1)
      return (await import('../server/run-node.ts')).runNode(options, context)
    return (await import('../workers/supervisor.ts')).superviseWorkers(options, variables, context)
  }
  reportStartedInTime(supervised, startWaitMs)
  const exit = await (keepsTrying ? repeatStart(run, first, { log, stop, startWait }) : run())
  if (exit === 'ok' && process.connected) process.disconnect?.()
  return exit
}

interface FirstOptions {
  readonly options: Partial<ServerOptions>
  /** Whether the user has set `startWaitMs`. Others expect that a command with a mistake ends. */
  readonly keepsTrying: boolean
}

/** The options, as far as they are valid. Unless the node keeps trying, all must be. */
function firstOptions(sources: OptionSources): FirstOptions {
  const judge = (options: Partial<ServerOptions>, unset: Configuration['unset']) => ({
    options,
    keepsTrying: typeof options.startWaitMs === 'number' && !unset.includes('startWaitMs'),
  })
  try {
    const { options, unset } = loadConfigurationOrFail(sources)
    return judge(options, unset)
  } catch (error) {
    const { cause } = error as Error
    const first = cause instanceof OptionsError ? judge(cause.valid, cause.unset) : undefined
    if (first?.keepsTrying) return first
    throw error
  }
}

function dataDirOf(
  { options, unset }: Configuration,
  variables: Terminal['variables'],
): string | null {
  if (!unset.includes('dataDir')) return options.dataDir
  const name = unset.includes('name') ? undefined : options.name
  try {
    return defaultDataDir({ listen: options.listen, name }, variables)
  } catch (cause) {
    const message = `the node cannot start: this user has no home for a data directory: ${dataDirChoice(FLAG_WORDING)}`
    throw new CommandError(message, { cause, exit: 'configuration' })
  }
}

function loadConfigurationOrFail(sources: OptionSources): Configuration {
  try {
    return loadConfiguration(sources)
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error
    throw new CommandError(['the options are not valid', ...error.message.split('\n')], {
      cause: error,
      exit: 'configuration',
    })
  }
}

/** Logs each warning once. */
function createWarningLog(log: Logger): (warning: PrintableError) => void {
  const logged = new Set<string>()
  return (warning) => {
    const text = renderError(warning)
    if (logged.has(text)) return
    logged.add(text)
    if (warning.code === 'variable_empty') log.warn({ event: 'variable_empty' }, text)
    else log.warn({ event: 'variable_ignored' }, text)
  }
}

/**
 * After an uncaught error the state is unknown. The process ends, and its supervisor starts a new
 * one.
 */
function exitOnUncaughtException(log: Logger): void {
  process.on('uncaughtException', (error, origin) => {
    log.fatal({ event: 'uncaught', origin, err: error }, 'uncaught error')
    process.exit(EXIT_CODES.failure)
  })
}
