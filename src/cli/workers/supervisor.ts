import cluster from 'node:cluster'
import { setTimeout as after } from 'node:timers/promises'
import type { Logger } from 'pino'
import { flagName } from '../../base/options/option-text.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { NODE_CLOSE_TIMEOUT_MS } from '../../compose/life-cycle/close-timeout.ts'
import { errorChainText, withOptionName } from '../../compose/life-cycle/start-error.ts'
import { clientAddresses } from '../../compose/options/node-configuration.ts'
import type { ServerOptions } from '../../compose/options/option-table.ts'
import { prepareAddress } from '../../protocols/server/listen-address.ts'
import type { EnvironmentVariables } from '../child-node.ts'
import { releaseSignal } from '../server/early-signals.ts'
import {
  type ServeAnnouncement,
  type ServeContext,
  WORKER_LEAVE_TIMEOUT_MS,
  type WorkersAnnouncement,
} from '../server/serve-context.ts'
import { Worker } from './worker.ts'
import { createWorkerOptions } from './worker-options.ts'

/**
 * Runs several nodes on the same addresses, one process each. The parent starts them, restarts them
 * after a failure, and makes them reload and stop. It does not handle requests.
 */
export async function superviseWorkers(
  options: ServerOptions,
  variables: EnvironmentVariables,
  { log, stop, announce, onJoined, attempt }: ServeContext,
): Promise<ExitCode> {
  await attempt?.freeAddresses()
  const workers = new WorkerSupervisor(options, variables, log, attempt !== undefined)
  const kill = () => workers.kill()
  process.on('exit', kill)
  // Workers that the cluster refuses complete their start only after the start wait.
  const started = workers.start()
  started.catch(() => process.off('exit', kill))
  const announcement = await Promise.race([started, stop.then(() => undefined)])
  if (announcement !== undefined) {
    process.on('SIGHUP', () => workers.reload())
    releaseSignal('SIGHUP')
    announce(announcement)
    void workers.joined().then(onJoined)
    log.info({ event: 'started', ...announcement }, 'listening')
  }
  log.info({ event: 'stopping', reason: await stop }, 'stopping')
  if (workers.isListening && options.drainMs > 0) await workers.drain(options.drainMs)
  const cleanStop = await workers.stop()
  log.info({ event: 'stopped' }, 'stopped')
  return cleanStop ? 'ok' : 'failure'
}

class WorkerSupervisor {
  readonly #options: ServerOptions
  readonly #variables: EnvironmentVariables
  readonly #log: Logger
  readonly #workers: readonly Worker[]
  readonly #stopping = new AbortController()
  #restartQueue: Promise<unknown> = Promise.resolve()
  #reloadCount = 0

  constructor(
    options: ServerOptions,
    variables: EnvironmentVariables,
    log: Logger,
    keepsTrying: boolean,
  ) {
    this.#options = options
    this.#variables = variables
    this.#log = log
    this.#workers = createWorkerOptions(options).map(
      (workerOptions) => new Worker(workerOptions, keepsTrying),
    )
    // All workers accept connections from one listening socket. The alternative, round-robin,
    // distributes a few connections more evenly. But it costs more per connection than a check, and
    // does not enforce the connection limit.
    cluster.schedulingPolicy = cluster.SCHED_NONE
  }

  get isListening(): boolean {
    return this.#workers.some((worker) => worker.isListening)
  }

  /**
   * Starts the first worker first, because it is the seed of the others. If one fails to start,
   * stops all.
   */
  async start(): Promise<WorkersAnnouncement> {
    const { name } = this.#options
    try {
      for (const { option, address } of clientAddresses(this.#options)) {
        await withOptionName(flagName(option), prepareAddress(address))
      }
      const [first, ...others] = this.#workers as [Worker, ...Worker[]]
      const firstAnnouncement = await this.#startWorker(first)
      const otherAnnouncements = await Promise.all(
        others.map((worker) => this.#startWorker(worker)),
      )
      for (const worker of this.#workers) void this.#restartOnExit(worker)
      return {
        name,
        http: firstAnnouncement.http,
        ...(firstAnnouncement.rls !== undefined && { rls: firstAnnouncement.rls }),
        ...(firstAnnouncement.redis !== undefined && { redis: firstAnnouncement.redis }),
        workers: [firstAnnouncement, ...otherAnnouncements],
        pid: process.pid,
      }
    } catch (error) {
      if (!this.#stopping.signal.aborted) await this.stop()
      if (error instanceof CommandError) throw error
      const exit = 'configuration'
      const reason = errorChainText(error)
      const lines = `the workers cannot start: ${reason}`.split('\n')
      throw new CommandError(lines, { cause: error, exit })
    }
  }

  async joined(): Promise<void> {
    await Promise.all(this.#workers.map(({ joined }) => joined))
  }

  reload(): void {
    this.#reloadCount += 1
    for (const worker of this.#workers) if (worker.isListening) worker.reload()
  }

  async drain(durationMs: number): Promise<void> {
    this.#stopping.abort()
    for (const worker of this.#workers) worker.drain()
    await after(durationMs)
  }

  /**
   * Stops one worker after the other, so that each can transfer its keys to the remaining ones.
   * Returns whether all stopped cleanly.
   */
  async stop(): Promise<boolean> {
    this.#stopping.abort()
    const startMs = performance.now()
    let cleanStop = true
    for (const [index, worker] of this.#workers.entries()) {
      // Unused time is available to the next worker. A stuck worker takes no time from the
      // following ones.
      const deadlineMs = startMs + NODE_CLOSE_TIMEOUT_MS + index * WORKER_LEAVE_TIMEOUT_MS
      if (!(await this.#stopWorker(worker, deadlineMs - performance.now()))) cleanStop = false
    }
    return cleanStop
  }

  async #stopWorker(worker: Worker, timeoutMs: number): Promise<boolean> {
    const stopped = worker.leave()
    const stoppedCleanly = await Promise.race([
      stopped,
      after(timeoutMs, undefined, { ref: false }),
    ])
    if (stoppedCleanly !== undefined) return stoppedCleanly
    const { name } = worker
    this.#log.error(
      { event: 'stop_timeout', worker: name, afterMs: Math.round(timeoutMs) },
      `${name} did not stop in time and is killed`,
    )
    worker.kill()
    return stopped
  }

  kill(): void {
    for (const worker of this.#workers) worker.kill()
  }

  /** Restarts a worker whenever its process ends. */
  async #restartOnExit(worker: Worker): Promise<void> {
    const { signal } = this.#stopping
    for (;;) {
      const { how, restartMs } = await worker.exited()
      if (signal.aborted) return
      const { name } = worker
      this.#log.error({ event: 'worker_ended', worker: name, how, restartMs }, `${name} ${how}`)
      await after(restartMs, undefined, { signal }).catch(() => undefined)
      // One restart at a time: two workers that start at once, without other members, would form
      // two clusters.
      this.#restartQueue = this.#restartQueue.then(() => this.#restartWorker(worker))
      await this.#restartQueue
    }
  }

  async #restartWorker(worker: Worker): Promise<void> {
    await this.#startWorker(worker).catch(() => {
      // All workers stop. Or this one has logged the reason, and `#restartOnExit` handles its end.
    })
  }

  async #startWorker(worker: Worker): Promise<ServeAnnouncement> {
    this.#stopping.signal.throwIfAborted()
    const seeds = this.#workers.flatMap(({ seed }) => seed ?? [])
    const reloads = this.#reloadCount
    const announcement = await worker.start(seeds, this.#variables)
    // The worker may have read its rules just before the reload.
    if (reloads !== this.#reloadCount) worker.reload()
    return announcement
  }
}
