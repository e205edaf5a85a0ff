import { setTimeout as delay, setImmediate } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { Control } from '../control/open-control.ts'
import type { Listeners } from '../protocols/listeners.ts'
import type { Protocols } from '../protocols/open-protocols.ts'
import type { Network } from '../runtime/cluster/open-network.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'

/** All components of a node, with one incarnation and one clock. */
export interface Run {
  readonly runtime: Runtime
  readonly control: Control
  readonly metrics: Metrics
  /** The same for all runs of a node. */
  readonly protocols: Protocols
  readonly peerAddresses: readonly string[]
  readonly transport: Network['transport']
  /** Why the node must start again, if it must. */
  restartReason(): string | undefined
  renewCredentials(): Promise<void>
  /** Called once at most. The servers close only with the last run. */
  close(isLast: boolean): Promise<void>
  /** After `close`: opens a run with the same identity, peer port and rules. */
  openNext(): Promise<Run>
}

/** The method of `Listeners` that opens a server. */
export type ListenerKind = Extract<keyof Listeners, `listen${string}`>

/** The pause after a run could not be opened, for example because another program has taken its peer port. */
const RETRY_MS = 5_000

/**
 * Starts a node again within its process, when its clock or its cluster key was wrong and has been corrected.
 * Timers and the incarnation depend on the clock, and each hash on the key, so the node replaces all
 * components. Only its servers stay, and the run that ends answers until the next one takes over.
 */
export class NodeRuns {
  current: Run
  /** True when `close` has ended. Until then, the node answers checks. */
  isClosed = false
  readonly #log: Logger
  readonly #ending = new AbortController()
  #isDraining = false
  #restart: Promise<void> | undefined
  #runClosed: Promise<void> | undefined

  constructor(first: Run, log: Logger) {
    this.current = first
    this.#log = log
  }

  /** Lets the current run look for other nodes. */
  start(): void {
    const {
      runtime: { driver },
      restartReason,
    } = this.current
    driver.onTick(() => {
      const reason = restartReason()
      if (reason === undefined || this.#isDraining) return
      this.#restart ??= this.#startAgain(reason).finally(() => {
        this.#restart = undefined
      })
    })
    driver.start()
  }

  /** For changes, which would be lost with a run that is being replaced. */
  afterRestart<Result>(change: (run: Run) => Promise<Result>): Promise<Result> {
    return this.#restart?.then(() => change(this.current)) ?? change(this.current)
  }

  listen(kind: ListenerKind, address: string): Promise<string> {
    return this.current.protocols.listeners[kind](address)
  }

  drain(): void {
    this.#isDraining = true
    const { protocols, runtime } = this.current
    protocols.listeners.drain()
    runtime.driver.core.replica.peerMetadata.setDraining()
    runtime.driver.flushSoon()
  }

  async close(): Promise<void> {
    this.#isDraining = true
    this.#ending.abort()
    if (this.#restart !== undefined) await this.#restart
    await this.#closeRun(true)
    // A restart may have failed after it had closed its run.
    await this.current.protocols.close()
    this.isClosed = true
  }

  #closeRun(isLast: boolean): Promise<void> {
    this.#runClosed ??= this.current.close(isLast)
    return this.#runClosed
  }

  async #startAgain(reason: string): Promise<void> {
    const { signal } = this.#ending
    this.#log.warn({ event: 'restarting' }, `${reason}: the node starts again within its process`)
    this.current.protocols.beginRestart()
    // The tick ends first.
    await setImmediate()
    const { addedSeeds } = this.current.runtime.clusterAdmin
    while (!signal.aborted) {
      try {
        await this.#replaceRun()
        this.start()
        for (const seed of addedSeeds) this.current.runtime.clusterAdmin.join(seed)
        if (this.#isDraining) this.drain()
        return
      } catch (err) {
        this.#log.error({ event: 'restart_failed', err }, 'the node cannot start, and tries again')
        await delay(RETRY_MS, undefined, { signal }).catch(() => undefined)
      }
    }
  }

  async #replaceRun(): Promise<void> {
    await this.#closeRun(false)
    this.current = await this.current.openNext()
    this.#runClosed = undefined
  }
}
