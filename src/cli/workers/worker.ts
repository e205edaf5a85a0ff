import type { ServerOptions } from '../../compose/options/option-table.ts'
import { type ChildNode, type EnvironmentVariables, forkWorkerNode } from '../child-node.ts'
import type { ServeAnnouncement } from '../server/serve-context.ts'
import { JOINED_MESSAGE } from '../server/stop-signal.ts'
import { localSeed } from './worker-options.ts'

/** A worker that ran for at least this long started successfully. */
const STABLE_AFTER_MS = 60_000
/** A process loses the messages that arrive while it loads its program. */
const STOP_REPEAT_MS = 200

/** One worker and its current process. Each restart is a new process. */
export class Worker {
  /** Resolves when one of its processes has joined the cluster. */
  readonly joined: Promise<void>
  readonly #options: ServerOptions
  readonly #keepsTrying: boolean
  #onJoined: () => void = () => undefined
  #child: ChildNode | undefined
  #announcement: ServeAnnouncement | undefined
  #startedMs = 0
  /** Consecutive processes that ended early. */
  #failures = 0

  /** `keepsTrying`: whether the user has set `startWaitMs`. */
  constructor(options: ServerOptions, keepsTrying: boolean) {
    this.#options = options
    this.#keepsTrying = keepsTrying
    this.joined = new Promise((resolve) => {
      this.#onJoined = resolve
    })
  }

  get name(): string {
    return this.#options.name
  }

  get isListening(): boolean {
    return this.#listening !== undefined
  }

  /** The address for the other workers of this host. Undefined while it does not listen. */
  get seed(): string | undefined {
    return this.#listening && localSeed(this.#options, this.#listening.peer)
  }

  get #listening(): ServeAnnouncement | undefined {
    return this.#child?.isRunning === true ? this.#announcement : undefined
  }

  /**
   * Resolves when it listens. Rejects with a `CommandError` if it ends
   * first.
   */
  async start(
    seeds: readonly string[],
    variables: EnvironmentVariables,
  ): Promise<ServeAnnouncement> {
    this.#announcement = undefined
    this.#startedMs = performance.now()
    const { startWaitMs, ...options } = {
      ...this.#options,
      seeds: [...seeds, ...this.#options.seeds],
    }
    const isWaitSet = this.#keepsTrying || startWaitMs === null
    this.#child = forkWorkerNode(isWaitSet ? { ...options, startWaitMs } : options, variables)
    this.#child.onMessage((message) => {
      if (message === JOINED_MESSAGE) this.#onJoined()
    })
    this.#announcement = await this.#child.listening
    return this.#announcement
  }

  /** Resolves when the process has ended, with the reason and the delay of the restart in ms. */
  async exited(): Promise<{ readonly how: string; readonly restartMs: number }> {
    const how = (await this.#child?.exited) ?? 'was never started'
    const wasStable = performance.now() - this.#startedMs >= STABLE_AFTER_MS
    this.#failures = wasStable ? 1 : this.#failures + 1
    return { how, restartMs: restartDelayMs(this.#failures) }
  }

  reload(): void {
    this.#child?.reload()
  }

  /** The worker reports that it is not ready, and still answers checks. */
  drain(): void {
    if (this.#child?.isRunning === true) this.#child.sendDrainMessage()
  }

  /**
   * Resolves when the worker has left the cluster and ended. Returns whether it stopped cleanly.
   */
  async leave(): Promise<boolean> {
    const child = this.#child
    if (child?.isRunning !== true) return true
    child.sendStopMessage()
    const repeats = setInterval(() => child.sendStopMessage(), STOP_REPEAT_MS)
    await child.exited
    clearInterval(repeats)
    return child.exitCode === 0
  }

  kill(): void {
    this.#child?.kill()
  }
}

/** After a single failure a worker is back before its clients have retried twice. */
const RESTART_DELAY_MS_MIN = 500
/**
 * A worker that repeatedly fails to start costs little, and is back soon after the cause is fixed.
 */
const RESTART_DELAY_MS_MAX = 30_000

/** Milliseconds to wait before a restart, after this many failures in a row. */
export function restartDelayMs(failures: number): number {
  return Math.min(RESTART_DELAY_MS_MAX, RESTART_DELAY_MS_MIN * 2 ** (failures - 1))
}
