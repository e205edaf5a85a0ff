import { setTimeout as after } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { ClusterSettings } from '../../base/options/cluster-settings.ts'
import { isConfigServerUrl } from '../../protocols/envoy/config-stream/config-server.ts'
import { includesAddress } from '../../protocols/server/listen-address.ts'
import { isText } from '../../rules/loading/load.ts'
import type { ListenerKind, NodeRuns } from '../node-runs.ts'
import { type NodeSettings, settingsOf } from '../node-settings.ts'
import type { NodeConfiguration, OptionWording } from '../options/node-configuration.ts'
import type { OptionName } from '../options/option-table.ts'
import { type Host, startNode } from '../start-node.ts'
import { NODE_CLOSE_TIMEOUT_MS } from './close-timeout.ts'
import { openDataDir } from './data-dir.ts'
import type { DataLock } from './data-lock.ts'
import { type RulesWatcher, versionsOf, watchRules } from './rules-watcher.ts'
import { withOptionName } from './start-error.ts'
import type { StartWait } from './start-wait.ts'

const POLL_INTERVAL_MS = 10

/** What `weir serve` or `createNode` adds to the options. */
export interface Surroundings extends Omit<Host, 'isWaitOver'> {
  readonly log: Logger
  readonly words: OptionWording
  readonly startWait: StartWait
  readonly settings: Partial<Omit<NodeSettings, 'cluster'>>
  readonly cluster?: ClusterSettings | undefined
  /** Called before the listeners open, and before other nodes can notice this one. */
  readonly prepare: (runs: NodeRuns) => Promise<void>
  /** Called when the node has begun to look for others. */
  readonly onSearch?: (runs: NodeRuns) => Promise<void> | undefined
  /** Resolves when the process must stop. It ends the waits of the start. */
  readonly stop?: Promise<unknown>
}

/** The URLs of the listeners that are open. */
export interface ListenerUrls {
  http: string[]
  rls?: string
  redis?: string
  admin?: string
}

/** Starts a node with its data directory and its listeners, follows its rules file, and stops it. */
export class LifeCycle {
  readonly urls: ListenerUrls = { http: [] }
  readonly #options: NodeConfiguration
  readonly #surroundings: Surroundings
  #runs: NodeRuns | undefined
  #lock: DataLock | undefined
  #watcher: RulesWatcher | undefined
  #isStopping = false
  #closed: Promise<boolean> | undefined

  constructor(options: NodeConfiguration, surroundings: Surroundings) {
    this.#options = options
    this.#surroundings = surroundings
    void surroundings.stop?.then(() => {
      this.#isStopping = true
    })
  }

  /**
   * Resolves when the node listens. If that fails, nothing stays open. A wrong option must not disturb other
   * nodes, so everything is tried before the node joins them.
   */
  async start(): Promise<NodeRuns> {
    try {
      return await this.#start()
    } catch (error) {
      await this.close(0)
      throw error
    }
  }

  get isStopping(): boolean {
    return this.#isStopping
  }

  /** Reads the rules and the credentials again. Logs errors. */
  reloadFiles(): void {
    void this.#watcher?.reload()
    void this.#runs?.afterRestart((run) => run.renewCredentials())
  }

  /** Resolves when the condition holds, or the node must stop. */
  async until(condition: () => boolean): Promise<void> {
    while (!this.#isStopping && !condition()) await after(POLL_INTERVAL_MS)
  }

  /** Whether the node has the counts of all nodes that answer, or has waited long enough for them. */
  readonly hasSearchedPeers = (): boolean =>
    this.#runs?.current.runtime.status.isReadyButForSeeds === true ||
    this.#surroundings.startWait.isOverInProcess

  /** Drains the node, and hands its counts over. Resolves to false if that has not ended in time. */
  close(drainMs = this.#options.drainMs): Promise<boolean> {
    this.#closed ??= this.#close(drainMs)
    return this.#closed
  }

  async #start(): Promise<NodeRuns> {
    const options = this.#options
    const { log, words, startWait, settings, cluster, prepare, onSearch, stop } = this.#surroundings
    const versions = await versionsOf([options.rules, options.rlsConfig].filter(isPath))
    if (options.dataDir !== null) this.#lock = await openDataDir(options.dataDir, log, words)
    startWait.resume(this.#lock?.sinceFirstStartMs ?? 0)
    const isShared = settings.sharesDoors === true
    const runs = await startNode(
      { ...settingsOf(options, cluster), ...settings, log },
      async (starting) => {
        this.#runs = starting
        await prepare(starting)
        await this.#listenForOperators(isShared)
        if (isShared) await this.#assertRedisRule(starting)
        else await this.#listenForClients()
      },
      { ...this.#surroundings, isWaitOver: startWait.isOver },
    )
    void stop?.then(this.#lock?.planStop)
    await onSearch?.(runs)
    // The other workers answer at a shared address until this one has the counts, also after a crash.
    if (isShared) await this.until(this.hasSearchedPeers)
    if (isShared && !this.#isStopping) await this.#listenForClients()
    const reload = () => runs.afterRestart(({ control }) => control.reloader.reload())
    this.#watcher = watchRules({ reload }, versions, log)
    return runs
  }

  async #listenForOperators(isShared: boolean): Promise<void> {
    const { admin, listen, rlsMetrics } = this.#options
    if (admin !== null) this.urls.admin = await this.#listen('admin', 'listenAdmin', admin)
    if (rlsMetrics === null) return
    // A listener for checks has probes and metrics too. The chart cannot know whether one takes this address.
    if (!isShared && listen.some((address) => includesAddress(address, rlsMetrics))) return
    await this.#listen('rlsMetrics', 'listenEnvoyMetrics', rlsMetrics)
  }

  async #listenForClients(): Promise<void> {
    const { listen, rls, rlsHttp, redis } = this.#options
    const { urls } = this
    for (const address of listen) urls.http.push(await this.#listen('listen', 'listen', address))
    if (rlsHttp !== null) await this.#listen('rlsHttp', 'listenEnvoyHttp', rlsHttp)
    if (rls !== null) urls.rls = await this.#listen('rls', 'listenEnvoy', rls)
    if (redis !== null) urls.redis = await this.#listen('redis', 'listenRedis', redis)
  }

  #listen(option: OptionName, kind: ListenerKind, address: string): Promise<string> {
    const listening = (this.#runs as NodeRuns).listen(kind, address)
    return withOptionName(this.#surroundings.words.name(option), listening)
  }

  async #assertRedisRule({ current }: NodeRuns): Promise<void> {
    const { redis, redisRule } = this.#options
    if (redis === null) return
    const { assertThrottleRule } = await import('../../protocols/redis/commands/throttle-rule.ts')
    const checked = Promise.try(assertThrottleRule, current.runtime.status.book, redisRule)
    await withOptionName(this.#surroundings.words.name('redis'), checked)
  }

  async #close(drainMs: number): Promise<boolean> {
    this.#isStopping = true
    this.#watcher?.close()
    void this.#lock?.planStop()
    // A drain copies counts, which is wasted if the hand-over follows at once.
    if (drainMs > 0) {
      this.#runs?.drain()
      await after(drainMs)
    }
    const isClosed = await Promise.race([
      Promise.resolve(this.#runs?.close()).then(() => true),
      after(NODE_CLOSE_TIMEOUT_MS, false, { ref: false }),
    ])
    if (isClosed) await this.#lock?.release()
    else {
      this.#surroundings.log.error(
        { event: 'stop_timeout', afterMs: NODE_CLOSE_TIMEOUT_MS },
        'the node did not close in time',
      )
    }
    return isClosed
  }
}

function isPath(source: unknown): source is string {
  return typeof source === 'string' && !isText(source) && !isConfigServerUrl(source)
}
