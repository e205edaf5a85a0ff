import cluster from 'node:cluster'
import { type Logger, pino, stdTimeFunctions } from 'pino'
import { type PrintableError, renderError } from '../../base/documents/diagnostic.ts'
import { CommandError, EXIT_CODES, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { REPORT_CONNECTIONS, reportOwnConnections } from '../dev/own-connections.ts'
import { loadConfiguration, type OptionSources, OptionsError } from '../server/configuration.ts'
import { LogDestination } from '../server/log-destination.ts'
import type { ServerOptions } from '../server/options.ts'
import type { ServeContext } from '../server/serve-context.ts'
import { reportStarted, reportStartedInTime, reportStopping } from '../server/service-manager.ts'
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
  const { options, warnings } = loadConfigurationOrFail({ flags, variables })
  if (variables[REPORT_CONNECTIONS] !== undefined) reportOwnConnections()
  const logDestination = new LogDestination(process.stderr.fd)
  const log = createLogger(options, logDestination)
  exitOnUncaughtException(log)
  const stop = cluster.isWorker
    ? waitForStopMessage()
    : waitForStopSignal((signal) => log.warn({ event: 'stopped_at_once', signal }, 'stopped'))
  const drain = cluster.isWorker ? waitForDrainMessage() : stop
  for (const warning of [...warnings, ...furtherWarnings]) {
    const text = renderError(warning)
    if (warning.code === 'unquoted_text') log.warn({ event: 'unquoted_text' }, text)
    else if (warning.code === 'variable_empty') log.warn({ event: 'variable_empty' }, text)
    else log.warn({ event: 'variable_unknown' }, text)
  }
  // Each worker lowers its own priority. If it inherited a low one from this process, it would keep
  // it forever.
  const restorePriority = options.workers === 1 ? lowerPriority() : () => undefined
  // The parent reports for its workers.
  const supervised = cluster.isWorker ? {} : variables
  const onJoined = () => {
    restorePriority()
    reportStarted(supervised)
  }
  void stop.then(() => reportStopping(supervised, options))
  const announce: ServeContext['announce'] = (announcement) => {
    if (json) terminal.print(JSON.stringify(announcement))
    // Workers listen when they have joined.
    if (options.workers === 1) reportStartedInTime(supervised)
    else reportStarted(supervised)
  }
  const lostLogLines = () => logDestination.lostLines
  const context = { log, lostLogLines, drain, stop, onJoined, announce }
  const exit =
    options.workers === 1
      ? await (await import('../server/run-node.ts')).runNode(options, context)
      : await (await import('../workers/supervisor.ts')).superviseWorkers(
          options,
          variables,
          context,
        )
  if (exit === 'ok' && process.connected) process.disconnect()
  return exit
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

function createLogger({ name, logLevel }: ServerOptions, destination: LogDestination): Logger {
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
