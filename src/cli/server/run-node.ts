import cluster from 'node:cluster'
import type { Logger } from 'pino'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { LifeCycle } from '../../compose/life-cycle/life-cycle.ts'
import { errorChainText, isProgrammingError } from '../../compose/life-cycle/start-error.ts'
import { configurationOfServer } from '../../compose/options/node-configuration.ts'
import type { ServerOptions } from '../../compose/options/option-table.ts'
import { isTracingConfigured } from '../../telemetry/tracing/collector.ts'
import { FLAG_WORDING } from './configuration.ts'
import { releaseSignal } from './early-signals.ts'
import type { ServeContext } from './serve-context.ts'

/** Runs one node from start to stop. */
export async function runNode(options: ServerOptions, context: ServeContext): Promise<ExitCode> {
  const { log, drain, stop, onJoined, announce } = context
  const lifeCycle = createLifeCycle(options, context)
  const runs = await lifeCycle.start().catch(failToStart)
  const { status } = runs.current.protocols
  void lifeCycle
    .until(() => status.readiness().state !== 'joining')
    .then(() => status.readiness().ready && onJoined())
  const { admin = '', ...forClients } = lifeCycle.urls
  const peer = runs.current.peerAddresses
  const announcement = { name: status.name, ...forClients, admin, peer, pid: process.pid }
  announce(announcement)
  log.info({ event: 'started', ...announcement, dataDir: options.dataDir }, 'listening')

  process.on('SIGHUP', () => lifeCycle.reloadFiles())
  releaseSignal('SIGHUP')

  // The parent of a worker knows the drain time, and asks for a drain only if there is one.
  void drain?.then(() => runs.drain())
  log.info({ event: 'stopping', reason: await stop }, 'stopping')
  if (!(await lifeCycle.close())) return 'failure'
  log.info({ event: 'stopped' }, 'stopped')
  return 'ok'
}

function createLifeCycle(options: ServerOptions, context: ServeContext): LifeCycle {
  const { log, lostLogLines, startWait, attempt, stop } = context
  const { rls, rlsHttp, rlsMetrics, rlsConfig } = options
  const { isWorker } = cluster
  return new LifeCycle(configurationOfServer(options), {
    log,
    startWait,
    stop,
    words: FLAG_WORDING,
    isOwnProcess: true,
    mayLackKey: attempt !== undefined,
    settings: {
      lostLogLines,
      isWorker,
      sharesDoors: isWorker,
      tracing: isTracingConfigured(process.env),
      ...((rls ?? rlsHttp ?? rlsMetrics ?? rlsConfig) !== null && { rlsSettings: process.env }),
    },
    async prepare() {
      if (rls !== null) await warmUpEnvoy(log)
      await attempt?.freeAddresses()
    },
  })
}

function failToStart(error: unknown): never {
  if (isProgrammingError(error)) throw error
  throw new CommandError(`the node cannot start: ${errorChainText(error)}`.split('\n'), {
    cause: error,
    exit: 'configuration',
  })
}

async function warmUpEnvoy(log: Logger): Promise<void> {
  // Loaded on demand, because most nodes do not serve Envoy.
  const { warmUp } = await import('./warm-up/warm-up.ts')
  const onInternalError = (err: unknown) => log.error({ event: 'internal_error', err })
  await warmUp(onInternalError).catch(onInternalError)
}
