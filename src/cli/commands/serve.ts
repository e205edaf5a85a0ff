import cluster from 'node:cluster'
import { type Logger, pino, stdTimeFunctions } from 'pino'
import { type PrintableError, renderError } from '../../base/documents/diagnostic.ts'
import { CommandError, EXIT_CODES, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { REPORT_CONNECTIONS, reportOwnConnections } from '../dev/own-connections.ts'
import { loadConfiguration, type OptionSources, OptionsError } from '../server/configuration.ts'
import { LogDestination } from '../server/log-destination.ts'
import type { ServerOptions } from '../server/options.ts'
import type { ServeContext, StartWait } from '../server/serve-context.ts'
import { reportStarted, reportStartedInTime, reportStopping } from '../server/service-manager.ts'
import { repeatStart } from '../server/start-attempts.ts'
import { lowerPriority } from '../server/start-priority.ts'
import {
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
  const first = firstOptions({ flags, variables })
  if (variables[REPORT_CONNECTIONS] !== undefined) reportOwnConnections()
  const logDestination = new LogDestination(process.stderr.fd)
  const log = createLogger(first, logDestination)
  exitOnUncaughtException(log)
  const stop = cluster.isWorker
    ? waitForStopMessage()
    : waitForStopSignal((signal) => log.warn({ event: 'stopped_at_once', signal }, 'stopped'))
  const drain = cluster.isWorker ? waitForDrainMessage() : stop
  // Each worker lowers its own priority. If it inherited a low one from this process, it would keep
  // it forever.
  const restorePriority = first.workers === 1 ? lowerPriority() : () => undefined
  // The parent reports for its workers.
  const supervised = cluster.isWorker ? {} : variables
  const onJoined = () => {
    restorePriority()
    reportStarted(supervised)
  }
  const { drainMs = 0, workers = 1, startWaitMs = null } = first
  void stop.then(() => reportStopping(supervised, { drainMs, workers }))
  const announce: ServeContext['announce'] = (announcement) => {
    if (json) terminal.print(JSON.stringify(announcement))
    // Workers listen when they have joined.
    if ('workers' in announcement) reportStarted(supervised)
    else reportStartedInTime(supervised)
  }
  const lostLogLines = () => logDestination.lostLines
  const warn = createWarningLog(log)
  const run = async (startWait?: StartWait): Promise<ExitCode> => {
    // Each attempt reads the options again, because their file may have been corrected.
    const { options, warnings } = loadConfigurationOrFail({ flags, variables })
    for (const warning of [...warnings, ...furtherWarnings]) warn(warning)
    const context = { log, lostLogLines, drain, stop, onJoined, announce, startWait }
    if (options.workers === 1)
      return (await import('../server/run-node.ts')).runNode(options, context)
    return (await import('../workers/supervisor.ts')).superviseWorkers(options, variables, context)
  }
  if (startWaitMs !== null) reportStartedInTime(supervised, startWaitMs)
  const exit = await (startWaitMs === null ? run() : repeatStart(run, first, { log, stop }))
  if (exit === 'ok' && process.connected) process.disconnect()
  return exit
}

/** The options, as far as they are valid. Without `startWaitMs`, all must be. */
function firstOptions(sources: OptionSources): Partial<ServerOptions> {
  try {
    return loadConfigurationOrFail(sources).options
  } catch (error) {
    const { cause } = error as Error
    if (cause instanceof OptionsError && typeof cause.valid.startWaitMs === 'number')
      return cause.valid
    throw error
  }
}

function loadConfigurationOrFail(sources: OptionSources): ReturnType<typeof loadConfiguration> {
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

function createLogger(
  { name, logLevel = 'info' }: Partial<ServerOptions>,
  destination: LogDestination,
): Logger {
  return pino(
    {
      level: logLevel,
      base: { node: name },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (level) => ({ level }) },
    },
    destination,
  )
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
