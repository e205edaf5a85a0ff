import cluster from 'node:cluster'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { OptionSpec } from '../../base/options/assert-options.ts'
import { CLUSTER_OPTIONS } from '../../base/options/cluster-options.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { openDataDir } from '../../compose/life-cycle/data-dir.ts'
import type { DataLock } from '../../compose/life-cycle/data-lock.ts'
import { versionsOf, watchRules } from '../../compose/life-cycle/rules-watcher.ts'
import {
  errorChainText,
  isProgrammingError,
  withOptionName,
} from '../../compose/life-cycle/start-error.ts'
import type { NodeOptions } from '../../compose/node-options.ts'
import { NODE_OPTIONS } from '../../compose/node-options.ts'
import type { NodeRuns } from '../../compose/node-runs.ts'
import {
  type OptionName,
  type ServerOptions,
  tlsFilesOf,
} from '../../compose/options/option-table.ts'
import { startNode } from '../../compose/start-node.ts'
import { toWeirNode } from '../../compose/to-weir-node.ts'
import type { WeirNode } from '../../compose/weir-node.ts'
import { isConfigServerUrl } from '../../protocols/envoy/config-stream/config-server.ts'
import { assertThrottleRule } from '../../protocols/redis/commands/throttle-rule.ts'
import { includesAddress } from '../../protocols/server/listen-address.ts'
import { isTracingConfigured } from '../../telemetry/tracing/collector.ts'
import { releaseSignal } from './early-signals.ts'
import {
  NODE_CLOSE_TIMEOUT_MS,
  type ServeAnnouncement,
  type ServeContext,
} from './serve-context.ts'

const IDENTITY_FILE = 'identity.key'
const SNAPSHOT_FILE = 'slow-limits.snapshot'
const LIMITS_FILE = 'limits.log'
const TIMELINE_FILE = 'timeline.json'
const USAGE_FOLDER = 'usage'
/** Whether other processes listen on the same addresses. */
const SHARES_ADDRESSES = cluster.isWorker
/** How often a starting node checks whether it has joined the cluster. */
const READY_POLL_INTERVAL_MS = 10

/** Runs one node from start to stop. */
export async function runNode(options: ServerOptions, context: ServeContext): Promise<ExitCode> {
  const { log, drain, stop, onJoined, announce } = context
  const rules = await versionsOf([options.rules, options.rlsConfig].filter(isPath))
  const { node, announcement, lock } = await startOrFail(options, context)
  void waitUntilJoined(node).then(onJoined)
  announce(announcement)
  log.info({ event: 'started', ...announcement, dataDir: options.dataDir }, 'listening')
  watchRules(node, rules, log)

  process.on('SIGHUP', () => void node.renewCredentials())
  releaseSignal('SIGHUP')

  // A drain copies counts, which is wasted if the hand-over follows at once. The parent of a worker
  // knows the drain time, and asks for a drain only if there is one.
  if (options.drainMs > 0 || cluster.isWorker) void drain.then(() => node.drain())
  log.info({ event: 'stopping', reason: await stop }, 'stopping')
  await after(options.drainMs)
  const closed = await Promise.race([
    node.close().then(() => true),
    after(NODE_CLOSE_TIMEOUT_MS, false, { ref: false }),
  ])
  if (!closed) {
    log.error(
      { event: 'stop_timeout', afterMs: NODE_CLOSE_TIMEOUT_MS },
      'the node did not close in time',
    )
    return 'failure'
  }
  await lock?.release()
  log.info({ event: 'stopped' }, 'stopped')
  return 'ok'
}

async function waitUntilJoined(node: WeirNode): Promise<void> {
  while (node.readiness().state === 'joining')
    await after(READY_POLL_INTERVAL_MS, undefined, { ref: false })
}

function isPath(source: string | null): source is string {
  return source !== null && !isConfigServerUrl(source)
}

interface StartedNode {
  readonly node: WeirNode
  readonly announcement: ServeAnnouncement
  readonly lock: DataLock | undefined
}

type Listeners = Pick<NodeRuns, 'listen' | 'current'>
type Addresses = Pick<ServeAnnouncement, 'http' | 'rls' | 'redis'>

/**
 * Starts a node and all its servers. If one fails, closes all. A wrong option must not disturb other
 * nodes, so everything is tried before the node joins them.
 */
async function startOrFail(options: ServerOptions, context: ServeContext): Promise<StartedNode> {
  const { log, lostLogLines, startWait, attempt, stop } = context
  let node: WeirNode | undefined
  let lock: DataLock | undefined
  try {
    if (options.dataDir !== null) lock = await openDataDir(options.dataDir, log)
    startWait.resume(lock?.sinceFirstStartMs ?? 0)
    let admin = ''
    let addresses: Addresses | undefined
    let listeners: Listeners | undefined
    const runs = await startNode(
      { ...nodeOptions(options, log), lostLogLines },
      async (own) => {
        const starting = toWeirNode(own)
        listeners = own
        if (options.rls !== null) await warmUpEnvoy(log)
        await attempt?.freeAddresses()
        admin = await withOptionName('--admin', starting.listenAdmin(options.admin))
        await listenForProbes(own, options)
        if (!SHARES_ADDRESSES) addresses = await listenForClients(own, options)
        else if (options.redis !== null) {
          const checked = async () => assertThrottleRule(starting.book, options.redisRule)
          await withOptionName('--redis', checked())
        }
      },
      { isWaitOver: startWait.isOver, mayLackKey: attempt !== undefined },
    )
    node = toWeirNode(runs)
    void stop.then(lock?.planStop)
    addresses ??= (await hasSearchedPeers(listeners as Listeners, context))
      ? await listenForClients(listeners as Listeners, options)
      : { http: [] }
    const { name, peerAddresses: peer } = node
    return { node, lock, announcement: { name, ...addresses, admin, peer, pid: process.pid } }
  } catch (error) {
    await node?.close()
    await lock?.release()
    if (isProgrammingError(error)) throw error
    throw new CommandError(`the node cannot start: ${errorChainText(error)}`.split('\n'), {
      cause: error,
      exit: 'configuration',
    })
  }
}

/** A listener for checks has probes and metrics too. The chart cannot know whether one takes this address. */
async function listenForProbes(
  listeners: Listeners,
  { listen, rlsMetrics }: ServerOptions,
): Promise<void> {
  if (rlsMetrics === null) return
  if (!SHARES_ADDRESSES && listen.some((address) => includesAddress(address, rlsMetrics))) return
  await withOptionName('--rls-metrics', listeners.listen('listenEnvoyMetrics', rlsMetrics))
}

async function listenForClients(
  listeners: Listeners,
  { listen, rls, rlsHttp, redis }: ServerOptions,
): Promise<Addresses> {
  const http: string[] = []
  for (const address of listen)
    http.push(await withOptionName('--listen', listeners.listen('listen', address)))
  if (rlsHttp !== null)
    await withOptionName('--rls-http', listeners.listen('listenEnvoyHttp', rlsHttp))
  return {
    http,
    ...(rls !== null && {
      rls: await withOptionName('--rls', listeners.listen('listenEnvoy', rls)),
    }),
    ...(redis !== null && {
      redis: await withOptionName('--redis', listeners.listen('listenRedis', redis)),
    }),
  }
}

async function warmUpEnvoy(log: Logger): Promise<void> {
  // Loaded on demand, because most nodes do not serve Envoy.
  const { warmUp } = await import('./warm-up/warm-up.ts')
  const onInternalError = (err: unknown) => log.error({ event: 'internal_error', err })
  await warmUp(onInternalError).catch(onInternalError)
}

/**
 * A worker must not accept checks on a shared address before it has the counts of the nodes that answer. Until
 * then the other workers answer, also after a crash, unless the start wait ends. False if it must stop first.
 */
async function hasSearchedPeers(
  runs: Listeners,
  { stop, startWait }: ServeContext,
): Promise<boolean> {
  let isStopped = false
  void stop.then(() => {
    isStopped = true
  })
  while (
    !isStopped &&
    !runs.current.runtime.status.isReadyButForSeeds &&
    !startWait.isOverInProcess
  )
    await after(READY_POLL_INTERVAL_MS)
  return !isStopped
}

function nodeOptions(options: ServerOptions, log: Logger): NodeOptions {
  const { rules, rls, rlsHttp, rlsMetrics, rlsConfig, dataDir, peerListen, clusterName } = options
  const tls = tlsFilesOf(options)
  return {
    ...sharedOptions(options, NODE_OPTIONS),
    rules: rules ?? [],
    ...((rls ?? rlsHttp ?? rlsMetrics ?? rlsConfig) !== null && { rlsSettings: process.env }),
    sharesDoors: SHARES_ADDRESSES,
    ...(tls !== undefined && { tls }),
    log,
    tracing: isTracingConfigured(process.env),
    ...(dataDir !== null && {
      snapshotFile: join(dataDir, SNAPSHOT_FILE),
      limitsFile: join(dataDir, LIMITS_FILE),
      timelineFile: join(dataDir, TIMELINE_FILE),
      usageFolder: join(dataDir, USAGE_FOLDER),
    }),
    cluster: peerListen !== null && {
      ...sharedOptions(options, CLUSTER_OPTIONS),
      name: clusterName,
      listen: [peerListen],
      ...(dataDir !== null && { identityFile: join(dataDir, IDENTITY_FILE) }),
    },
  }
}

type SharedOptions<Known> = {
  readonly [Name in keyof Known & OptionName]?: Exclude<ServerOptions[Name], null>
}

/** The options that have the same name in the library. Leaves out those that are not set. */
function sharedOptions<Known>(
  options: ServerOptions,
  known: OptionSpec<Known>,
): SharedOptions<Known> {
  const shared = Object.entries(options).filter(([name, value]) => name in known && value !== null)
  return Object.fromEntries(shared) as SharedOptions<Known>
}
