import { setTimeout as delay } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import { type Logger, pino } from 'pino'
import type { Libp2pTransport } from '../../cluster/libp2p/transport.ts'
import {
  assertCopies,
  assertNameAndKeysMax,
  assertRegionAndCapacity,
  KEYS_MAX,
} from '../base/options/assert-node-options.ts'
import { assertOptions } from '../base/options/assert-options.ts'
import { CLUSTER_OPTIONS, type ClusterOptions } from '../base/options/cluster-options.ts'
import { FieldWarnings } from '../base/options/field-warnings.ts'
import type { LoadReport } from '../control/adaptive/load-totals.ts'
import { convertEntries } from '../control/managed/converted-entries.ts'
import { LimitIds } from '../control/managed/limit-ids.ts'
import type { ManagedLimits } from '../control/managed/managed-limits.ts'
import { openManagedLimits } from '../control/managed/open-managed-limits.ts'
import {
  type FirstRules,
  type Reloaded,
  RulesReloader,
  type RulesSource,
  readFirstRules,
} from '../control/reload/rules-reloader.ts'
import { Rollouts } from '../control/rollouts/rollouts.ts'
import { openEntryStore } from '../control/store/open-entry-store.ts'
import type { ReplicatedEntryStore } from '../control/store/replicated-entry-store.ts'
import type { Rejection } from '../core/limiter/check.ts'
import { ClusterOverview } from '../insight/overview/cluster-overview.ts'
import { EnvoyLimits } from '../protocols/envoy/envoy-limits.ts'
import { type EnvoyListenerDependencies, listenForEnvoy } from '../protocols/envoy/open-envoy.ts'
import { openQuotas, type Quotas } from '../protocols/envoy/quotas/quotas.ts'
import type { EnvoySettings } from '../protocols/envoy/settings.ts'
import { Draining } from '../protocols/http/draining.ts'
import { Listeners } from '../protocols/listeners.ts'
import {
  listenForRedisClients,
  type RedisListenerDependencies,
} from '../protocols/redis/open-redis.ts'
import { Credentials } from '../protocols/server/auth/credentials.ts'
import { Openings } from '../protocols/server/openings.ts'
import { Shedding } from '../protocols/server/overload/shedding.ts'
import { OTHER_DECISIONS } from '../rules/evaluation/rule-answer.ts'
import { ReservationIds } from '../runtime/checks/reservations.ts'
import { CLUSTER_NAME, deriveHashKey, readSecret } from '../runtime/cluster/cluster-secret.ts'
import { JoinProblems } from '../runtime/cluster/join-problems.ts'
import { LoneNodeWarning } from '../runtime/cluster/lone-node.ts'
import { openTransport } from '../runtime/cluster/open-transport.ts'
import { createCoreNode } from '../runtime/create-core.ts'
import type { ListeningNode } from '../runtime/node-api.ts'
import { Runtime } from '../runtime/runtime.ts'
import { loadSnapshot } from '../runtime/snapshots/load-snapshot.ts'
import type { SnapshotStore } from '../runtime/snapshots/snapshot-store.ts'
import { createWallClock } from '../runtime/timing/clock.ts'
import { createMetrics } from '../telemetry/metrics/metrics.ts'
import { openTracing } from '../telemetry/tracing/open-tracing.ts'
import { followEnvoyConfig, openEnvoyConfig, readNodeSettings } from './envoy-config.ts'
import { assertLimitKeys, assertNodeOptions, type NodeOptions } from './node-options.ts'
import { type Observers, openObservers } from './observers.ts'

export type { DiagnosticCode } from '../base/documents/diagnostic-code.ts'
/** A node in this process. */
export interface WeirNode extends ListeningNode {
  /** The HTTP server for checks, for `inject` or to mount. Without TLS, `listen` opens its port. */
  readonly app: FastifyInstance
  /** The HTTP server for operators. */
  readonly admin: FastifyInstance
  /** The addresses at which peers reach this node. Empty for a single node. */
  readonly peerAddresses: readonly string[]
  /**
   * Replaces the rules, or reloads them from their source. Usage is kept, up to the new bursts.
   *
   * @throws RulesError if the rules are invalid. The old rules then stay in force.
   */
  reload(rules?: RulesSource): Promise<Reloaded>
  /** Says how a service has answered, for a rule with `adapt`. Rejects only an unknown rule. */
  report(report: LoadReport): Rejection | undefined
  /** Reloads tokens and certificates. This also happens when their files change. Logs errors. */
  renewCredentials(): Promise<void>
  /**
   * Reports not ready, and closes each connection after its response. Checks are still answered.
   * Call it some seconds before `close`, so that load balancers notice in time.
   */
  drain(): void
  /**
   * Reports not ready, transfers all keys, answers pending requests and closes the listeners. Takes
   * about a second if a listener is open. Can be called twice.
   */
  close(): Promise<void>
}

/** Time for load balancers to notice that this node is not ready. It still answers meanwhile. */
const DRAIN_MS = 1_000

const loneNodeWarning = new LoneNodeWarning()

/**
 * Starts a node in this process.
 *
 * @throws RulesError if the rules are invalid. Error if an option is unknown or missing, or if an
 * address, a key file or an identity cannot be used. Nothing is left running then.
 */
export async function createNode(options: NodeOptions): Promise<WeirNode> {
  assertNodeOptions(options)
  const { name = 'weir', clock = createWallClock(), cluster = false } = options
  assertNameAndKeysMax(name, options.keysMax ?? KEYS_MAX)
  if (cluster !== false) {
    assertOptions('cluster', cluster, CLUSTER_OPTIONS)
    assertCopies(cluster.copies)
    assertRegionAndCapacity(cluster)
  }
  const log = options.log ?? pino({ level: 'silent' })
  const settings = readNodeSettings(options)
  const gateway = await openEnvoyConfig(options, settings, log)
  const rules = await readFirstRules(options.rules, { clock, log, mode: options.mode, gateway })
  const credentials = await readCredentials(options, log)
  const joinProblems = new JoinProblems(
    log,
    cluster === false ? [] : cluster.seeds,
    cluster !== false && cluster.secretFile !== undefined,
  )
  let transport: Libp2pTransport | undefined
  try {
    const secret = cluster === false ? undefined : await readSecret(cluster, log)
    assertLimitKeys(options, secret)
    const faults = { log, joinProblems }
    transport = cluster === false ? undefined : await openTransport(cluster, secret, faults)
    return await buildNode(
      { name, cluster, settings, rules, secret, transport, joinProblems, credentials },
      options,
    )
  } catch (error) {
    credentials.close()
    await transport?.stop()
    throw error
  }
}

interface NodeResources {
  readonly name: string
  readonly cluster: ClusterOptions | false
  readonly settings: EnvoySettings
  readonly rules: FirstRules
  readonly secret: Uint8Array | undefined
  readonly transport: Libp2pTransport | undefined
  readonly joinProblems: JoinProblems
  readonly credentials: Credentials
}

function readCredentials(
  { adminTokenFile, redisTokenFile, tls }: NodeOptions,
  log: Logger,
): Promise<Credentials> {
  const files = { adminToken: adminTokenFile, redisToken: redisTokenFile, certificate: tls }
  return Credentials.read(files, log)
}

/** Creates the components of a node, loads its snapshot, and starts it. */
async function buildNode(parts: NodeResources, options: NodeOptions): Promise<WeirNode> {
  const { name, secret, transport, joinProblems, credentials } = parts
  const { book: file, readOptions } = parts.rules
  const { clock, log } = readOptions
  const cluster: ClusterOptions = parts.cluster === false ? {} : parts.cluster
  const nowMs = Math.floor(clock.nowMs())
  const clusterSecret = secret ?? Buffer.from(cluster.name ?? CLUSTER_NAME)
  const hashKey = deriveHashKey(clusterSecret)
  const { keysMax = KEYS_MAX } = options
  const node = createCoreNode({ name, book: file, transport, cluster, hashKey, keysMax }, nowMs)
  const joinsCluster = (cluster.seeds ?? []).length > 0
  const ids = new LimitIds(clusterSecret)
  const entryStore = await openEntryStore({
    node,
    clock,
    log,
    path: options.limitsFile,
    joinsCluster,
    idSecret: { name: ids.secretName, convert: (former) => convertEntries(former, file, ids) },
  })
  const hashesKeys = options.limitKeys === 'hash'
  const limits = await openManagedLimits(node, file, entryStore, { clock, log, ids, hashesKeys })
  const rollouts = new Rollouts({ limits, replica: node.replica, log })
  const metrics = createMetrics({ book: limits.book, lostLogLines: options.lostLogLines })
  const tracing = options.tracing ? await openTracing({ name, log }) : undefined
  metrics.rollouts.source = () => rollouts.figures
  const sources = { limiter: node.limiter, clock, metrics, log }
  const { book } = limits
  const snapshotStore = await loadSnapshot(options.snapshotFile, clusterSecret, sources, {
    book,
    isFirstNode: !joinsCluster,
  })
  const reservationIds = new ReservationIds(clusterSecret)
  const shedding = new Shedding(metrics.rejectedRequests, options.tenantKey)
  const observed = { node, limits, rollouts, metrics, transport, log }
  const observers = await openObservers(observed, options, nowMs)
  const { queries, keyInsight, adaptiveLimits, recorder, timeline } = observers
  metrics.comparisons.source = () => keyInsight.nodeComparison.totals
  const runtime = new Runtime({
    node,
    book,
    clock,
    metrics,
    log,
    reservationIds,
    tracing,
    onTick(lateMs, tickMs) {
      shedding.observeLag(lateMs, tickMs)
      observers.tick(tickMs, shedding.active)
      quotas.tick(tickMs)
    },
    observer: keyInsight,
    ...(transport && { transport, discovery: transport }),
    joinProblems,
    entryStore,
    queries,
    timeline: recorder.timeline,
    requiresJoin: cluster.requireJoin === true,
  })
  const { replica } = node
  const overview = new ClusterOverview({ node: runtime, ...observers, replica, limits, metrics })
  const draining = new Draining()
  const openings = new Openings(options.sharesDoors)
  const onInternalError = (error: unknown) => log.error({ event: 'internal_error', err: error })
  const service = new EnvoyLimits(runtime, metrics, parts.settings, shedding, tracing)
  const quotas: Quotas = openQuotas(node, runtime, metrics.quotas, parts.settings)
  keyInsight.quotas.source = quotas
  const servers = new Listeners(
    {
      node: runtime,
      metrics,
      draining,
      openings,
      shedding,
      onInternalError,
      tracing,
      limits,
      rollouts,
      keyInsight,
      adaptiveLimits,
      overview,
      timeline,
      gateways: service,
      keyAllotments: observers.keyAllotments,
    },
    options,
    credentials,
  )
  limits.start((changed) => runtime.changeRules(changed))
  await limits.useCanaries(rollouts)
  snapshotStore?.start()
  const reloader = new RulesReloader({ runtime, metrics, limits }, options.rules, readOptions)
  const gateways = { service, quotas, draining, onInternalError, tracing }
  const redis = { node: runtime, rule: options.redisRule, metrics, shedding, onInternalError }
  const following = followEnvoyConfig(options, reloader, log)
  const weirNode = toWeirNode({
    runtime,
    servers,
    openings,
    gateways,
    redis,
    reloader,
    following,
    transport,
    snapshotStore,
    entryStore,
    observers,
    limits,
    rollouts,
  })
  return startNode(weirNode, runtime, options)
}

async function startNode(
  node: WeirNode,
  runtime: Runtime,
  options: NodeOptions,
): Promise<WeirNode> {
  try {
    await options.beforeJoin?.(node)
  } catch (error) {
    await node.close()
    throw error
  }
  loneNodeWarning.examine(options)
  runtime.start()
  return node
}

const CHECK_FIELDS = [
  'rule',
  'key',
  'cost',
  'descriptor',
  'limits',
  'timeoutMs',
  'traceparent',
  'compare',
  'maxWaitMs',
  'priority',
]

const CHECK_WORDS = new Map([['compare', OTHER_DECISIONS]])

interface NodeComponents {
  readonly runtime: Runtime
  readonly servers: Listeners
  readonly openings: Openings
  readonly gateways: EnvoyListenerDependencies
  readonly redis: RedisListenerDependencies
  readonly reloader: RulesReloader
  readonly following: AbortController
  readonly transport: Libp2pTransport | undefined
  readonly snapshotStore: SnapshotStore | undefined
  readonly entryStore: ReplicatedEntryStore
  readonly observers: Observers
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
}

function toWeirNode({
  runtime,
  servers,
  openings,
  gateways,
  redis,
  reloader,
  following,
  transport,
  snapshotStore,
  entryStore,
  observers,
  limits,
  rollouts,
}: NodeComponents): WeirNode {
  const { draining } = gateways
  const fieldWarnings = new FieldWarnings('node.check', CHECK_FIELDS, CHECK_WORDS)
  let closed: Promise<void> | undefined
  const closeInOrder = async () => {
    draining.begin()
    runtime.leave()
    if (servers.isListening) await delay(DRAIN_MS)
    await servers.close()
    following.abort()
    rollouts.stop()
    limits.stop()
    runtime.stop()
    const stores = [snapshotStore?.close(), entryStore.close(), observers.close(runtime.timeMs())]
    await Promise.all([transport?.stop(), ...stores])
    await gateways.tracing?.close()
  }
  return {
    get name() {
      return runtime.name
    },
    get rules() {
      return runtime.rules
    },
    app: servers.app,
    admin: servers.admin,
    peerAddresses: transport?.addresses ?? [],
    get book() {
      return runtime.book
    },
    check(check) {
      fieldWarnings.examine(check)
      return runtime.check(check)
    },
    report: (report) => observers.adaptiveLimits.report(report),
    mistake: (check) => runtime.mistake(check),
    atOnce: (ask) => runtime.atOnce(ask),
    checkRequest: (facts, cost) => runtime.checkRequest(facts, cost),
    adjust: (action, request) => runtime.adjust(action, request),
    reserve: (request, forMs) => runtime.reserve(request, forMs),
    settle: (id, cost) => runtime.settle(id, cost),
    rule: (name) => runtime.rule(name),
    readiness: () => runtime.readiness(),
    cluster: () => runtime.cluster(),
    status: () => runtime.status(),
    forget: (member) => runtime.forget(member),
    join: (address) => runtime.join(address),
    inspect: (rule, key, descriptor) => runtime.inspect(rule, key, descriptor),
    reload: (rules) => reloader.reload(rules),
    listen: (address) => openings.add(servers.listen(address)),
    listenAdmin: (address) => openings.add(servers.listenAdmin(address)),
    listenRls: (address) => openings.add(listenForEnvoy(servers, address, gateways)),
    listenRedis: (address) => openings.add(listenForRedisClients(servers, address, redis)),
    renewCredentials: () => servers.renewCredentials(),
    drain: () => draining.begin(),
    close() {
      closed ??= closeInOrder()
      return closed
    },
  }
}
