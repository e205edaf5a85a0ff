import cluster from 'node:cluster'
import { setTimeout as after } from 'node:timers/promises'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { type ServerOptions, tlsFilesOf } from '../../compose/options/option-table.ts'
import type { TlsListener } from '../../protocols/server/auth/certificate.ts'
import type { StandIn, StandInAddress } from '../../protocols/stand-in.ts'
import { RulesError } from '../../rules/loading/rules-error.ts'
import type { StartProblem } from '../../telemetry/metrics/start-metrics.ts'
import { OptionsError } from './configuration.ts'
import type { ServeContext, StartAttempt } from './serve-context.ts'

const RETRY_MS = 3_000

/**
 * If `startWaitMs` is set, a mistake in options or files does not end the process. A stand-in answers for the node,
 * which tries to start again and again. `options` are those that were valid at the first attempt.
 */
export async function repeatStart(
  run: (attempt: StartAttempt) => Promise<ExitCode>,
  options: Partial<ServerOptions>,
  { log, stop, startWait }: Pick<ServeContext, 'log' | 'stop' | 'startWait'>,
): Promise<ExitCode> {
  let standIn: StandIn | undefined
  let logged: string | undefined
  for (;;) {
    const outcome = await run({ freeAddresses: async () => standIn?.close() }).catch(toProblem)
    if (typeof outcome === 'string') return outcome
    const { cause, detail } = outcome
    const advice = 'It limits nothing, and starts by itself when its files are corrected'
    if (detail !== logged) log.error({ event: 'start_problem', cause }, `${detail}\n${advice}`)
    logged = detail
    const { StandIn } = await import('../../protocols/stand-in.ts')
    standIn ??= new StandIn(outcome, startWait.isOver, log)
    standIn.problem = outcome
    await standIn.listen(addressesOf(options))
    const reason = await Promise.race([stop, after(RETRY_MS)])
    if (reason === undefined) continue
    log.info({ event: 'stopping', reason }, 'stopping')
    await standIn.close()
    return 'ok'
  }
}

/** Throws all errors that the operator cannot correct. */
function toProblem(error: unknown): StartProblem {
  if (!(error instanceof CommandError) || error.exit !== 'configuration') throw error
  const detail = error.message
  if (error.cause instanceof OptionsError) return { cause: 'options', detail }
  return { cause: error.cause instanceof RulesError ? 'rules' : 'files', detail }
}

function addressesOf(options: Partial<ServerOptions>): StandInAddress[] {
  const { admin, listen = [], rlsHttp, rlsMetrics, tlsListeners } = options
  const withTls = (listener: TlsListener, addresses: readonly (string | null | undefined)[]) =>
    addresses.flatMap((address) => {
      if (typeof address !== 'string') return []
      const hasTls = !address.startsWith('unix:') && tlsListeners?.includes(listener) !== false
      return [{ address, tls: hasTls ? tlsFilesOf(options) : undefined }]
    })
  // Workers that have started answer at the shared addresses.
  const forChecks = cluster.isWorker ? [] : [...listen, rlsHttp]
  return [...withTls('admin', [admin]), ...withTls('listen', [...forChecks, rlsMetrics])]
}
