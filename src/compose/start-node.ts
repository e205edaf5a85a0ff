import { setImmediate } from 'node:timers/promises'
import { type Logger, pino } from 'pino'
import { joinsCluster } from '../base/options/cluster-settings.ts'
import { KEYS_MAX } from '../base/options/node-sizes.ts'
import { openControl } from '../control/open-control.ts'
import { type FirstRules, readFirstRules } from '../control/reload/rules-reloader.ts'
import type { KeyHash } from '../core/limiter/key-hash.ts'
import { openInsight } from '../insight/open-insight.ts'
import { Protocols, type RunParts } from '../protocols/open-protocols.ts'
import { type CredentialFiles, Credentials } from '../protocols/server/auth/credentials.ts'
import { Shedding } from '../protocols/server/overload/shedding.ts'
import { OVERLOAD_REQUESTS_MIN } from '../protocols/server/resource-limits.ts'
import { Checks } from '../runtime/checks/checks.ts'
import { UnprovenKey } from '../runtime/cluster/keyring/unproven-key.ts'
import { type Network, openNetwork } from '../runtime/cluster/open-network.ts'
import { createCoreNode, hasPeerElsewhere } from '../runtime/create-core.ts'
import { openRuntime } from '../runtime/open-runtime.ts'
import { openSnapshots } from '../runtime/snapshots/open-snapshots.ts'
import { createWallClock } from '../runtime/timing/clock.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'
import { openRecorders } from '../telemetry/open-recorders.ts'
import { type KeyBequest, KeyChanges } from './cluster-key/key-changes.ts'
import { readStoredHashes } from './cluster-key/stored-hashes.ts'
import { followEnvoyConfig, openEnvoyConfig, readSettingsForEnvoy } from './envoy-config.ts'
import { continueWithCounts, inheritLimits } from './inheritance.ts'
import { NodeRuns, type Run } from './node-runs.ts'
import type { NodeSettings } from './node-settings.ts'

const HAND_OVER_INCOMPLETE =
  'the nodes that stay have not confirmed all counts: keys lose theirs if their other replicas end, too. If a proxy carries the links of this node, let it end after Weir'

/** What the process around a node says about it. */
export interface Host {
  /** Whether applications have waited long enough. */
  readonly isWaitOver?: (() => boolean) | undefined
  /** Whether the node also starts without its cluster key. */
  readonly mayLackKey?: boolean
  /** Whether the process runs nothing but this node. */
  readonly isOwnProcess?: boolean
  /** Whether the node only reports its defects. Default: they end the process. */
  readonly survivesDefects?: boolean
}

/** Puts a node together. It looks for other nodes only after `beforeJoin`, so they do not notice if that fails. */
export async function startNode(
  options: NodeSettings,
  beforeJoin?: (runs: NodeRuns) => void | Promise<void>,
  host: Host = {},
): Promise<NodeRuns> {
  const log = options.log ?? pino({ level: 'silent' })
  const first = await openRun({ ...options, log, host }, async () =>
    openNetwork(options.cluster, log, host.mayLackKey, await readStoredHashes(options)),
  )
  const runs = new NodeRuns(first, log)
  try {
    await beforeJoin?.(runs)
  } catch (error) {
    await runs.close()
    throw error
  }
  runs.start()
  return runs
}

type RunOptions = NodeSettings & {
  readonly log: Logger
  readonly host: Host
  /** Absent in the first run. */
  readonly former?: {
    readonly protocols: Protocols
    readonly hashKey: KeyHash
    readonly incarnation: number
    readonly rightTimeMs: number
    readonly rules: FirstRules
  }
}

/**
 * A node that lacks its cluster key would put aside the files with hashes of keys as foreign. Limits that are stored
 * with the texts of their keys fit every cluster key.
 */
function withoutHashedFiles({ snapshotFile, usageFolder, ...options }: RunOptions): RunOptions {
  const { limitsFile, ...others } = options
  return options.limitKeys === 'hash' ? others : options
}

async function openRun(
  options: RunOptions,
  openPeerPort: () => Promise<Network>,
  keyBequest?: KeyBequest,
): Promise<Run> {
  const opened = new OpenComponents()
  try {
    return await composeRun(options, openPeerPort, opened, keyBequest)
  } catch (error) {
    await opened.close()
    throw error
  }
}

/** Opens the wings from the lowest to the highest. Each one gets only what is opened before it. */
async function composeRun(
  given: RunOptions,
  openPeerPort: () => Promise<Network>,
  opened: OpenComponents,
  keyBequest: KeyBequest | undefined,
): Promise<Run> {
  const { name = 'weir', keysMax = KEYS_MAX, mode, isWorker, log, former } = given
  const { clock = createWallClock(former?.rightTimeMs) } = given
  const { isWaitOver, mayLackKey, survivesDefects } = given.host
  const cluster = given.cluster || {}

  // Files are read first, so that an error in them is found before a port is opened.
  const envoySettings = readSettingsForEnvoy(given)
  const envoy = former ? undefined : await openEnvoyConfig(given, envoySettings, log)
  const rules = former
    ? { ...former.rules, readOptions: { ...former.rules.readOptions, clock } }
    : await readFirstRules(given.rules, { clock, log, mode, envoy })
  const { book } = rules
  const credentials =
    former?.protocols.lasting.credentials ??
    opened.add(await Credentials.read(credentialFiles(given), log))

  // The core, and what gives it time and sockets.
  const network = opened.add(await openPeerPort())
  const { transport, hashSecrets, logSecret, reservationIds, joinProblems, lacksKey } = network
  const options = lacksKey ? withoutHashedFiles(given) : given
  const unprovenKey =
    (cluster.secret ?? cluster.secretFile) === undefined ? undefined : new UnprovenKey()
  const nowMs = Math.floor(clock.nowMs())
  const { hashKey } = hashSecrets
  const core = createCoreNode(
    { name, book, transport, cluster, hashKey, keysMax, isWorker, onKey: unprovenKey?.onKey },
    nowMs,
    former?.incarnation,
  )
  const { replica } = core
  const recorders = opened.add(await openRecorders({ replica, book, log, nowMs }, options))
  const { metrics, tracing } = recorders
  const ofPeers = { transport, discovery: transport, joinProblems, lacksKey }
  const ofHost = { waitsForSeeds: cluster.waitForSeeds, isWaitOver, survivesDefects }
  const runtime = openRuntime({ core, book, clock, log, recorders, ...ofPeers, ...ofHost })
  const { driver, queries } = runtime
  if (former) runtime.status.setRulesError(former.protocols.status.rulesError)
  const mayChangeCluster = () => mayLackKey === true && unprovenKey?.isProven === false
  const keyring = opened.add(network.followKeyring(queries, mayChangeCluster))

  // Stored counts need the stored limits, so the snapshot is loaded after them.
  const control = opened.add(
    await openControl(
      { runtime, recorders, rules, hashSecrets, joinsCluster: joinsCluster(cluster), log },
      options,
    ),
  )
  const snapshots = { driver, clock, metrics, log, hashSecrets }
  opened.add(await openSnapshots(options.snapshotFile, snapshots))
  const hasSameHashes = former?.hashKey.hi === hashKey.hi && former.hashKey.lo === hashKey.lo
  if (hasSameHashes) await inheritLimits(writesOf(former.protocols.parts), control)
  const ofKey = keyring &&
    unprovenKey && { network, keyring, unprovenKey, runtime, control, book, log }
  const keyChanges = opened.add(ofKey && (await KeyChanges.open(ofKey, given, keyBequest)))
  const restartsAlone = () =>
    options.snapshotFile === undefined &&
    !transport?.hasOtherSeed &&
    hasPeerElsewhere(core, isWorker)
  const insight = opened.add(
    openInsight({ runtime, recorders, control, keyring, restartsAlone, logSecret, log }, options),
  )

  // All protocols and the library share one `Checks`.
  const shedding = former?.protocols.lasting.shedding ?? openShedding(given, metrics)
  const ofChecks = { driver, queries, reservationIds, metrics, tracing, shedding }
  const checks = new Checks({ ...ofChecks, observer: insight.keys })
  opened.add(followEnvoyConfig(options, control.reloader, log))
  const parts = { checks, recorders, runtime, control, insight }
  if (hasSameHashes) await continueWithCounts(former.protocols, parts)
  else former?.protocols.continueWith(parts)
  const protocols: Protocols =
    former?.protocols ??
    new Protocols(parts, { shedding, credentials, log }, { ...options, envoySettings })
  opened.release(credentials)

  const close = async (isLast: boolean) => {
    await leave(parts, isLast ? protocols : undefined, log)
    await opened.close()
  }
  const renewCredentials = async () => {
    await Promise.all([credentials.renew(), keyring?.reload()])
  }
  const peerAddresses = transport?.addresses ?? []
  // A program that gives the clock also answers for it.
  const restartReason = () =>
    driver.needsRestart && !given.clock ? 'the clock was corrected' : keyChanges?.restartReason
  const openNext = () => {
    const { incarnation } = replica.membership.self
    const { source, inForce } = control.reloader
    const { rightTimeMs } = driver
    const ended = { protocols, hashKey, incarnation, rightTimeMs, rules: inForce }
    const next = { ...given, rules: source, former: ended }
    return openRun(next, network.openAgain, keyChanges?.bequeath())
  }
  const actions = { restartReason, renewCredentials, close, openNext }
  return { runtime, control, metrics, protocols, peerAddresses, transport, ...actions }
}

function writesOf({ runtime }: RunParts) {
  return [...runtime.driver.core.replica.entries.versions.all()]
}

function openShedding({ tenantKey, host }: RunOptions, metrics: Metrics): Shedding {
  // In a program of the user, a few requests may cause the lag.
  return new Shedding(
    metrics.rejectedRequests,
    tenantKey,
    host.isOwnProcess ? OVERLOAD_REQUESTS_MIN : 0,
  )
}

/** Answers the last checks, and hands the counts over. `protocols`: absent if they serve a next run. */
async function leave(
  { checks, runtime: { driver } }: RunParts,
  protocols: Protocols | undefined,
  log: Logger,
): Promise<void> {
  protocols?.listeners.drain()
  checks.endWaiting()
  driver.leave()
  // The hand-over runs meanwhile. Its result must also cover the checks that arrive until then.
  await protocols?.close()
  const isHandedOver = await driver.waitForHandOver()
  if (!isHandedOver) log.warn({ event: 'hand_over_incomplete' }, HAND_OVER_INCOMPLETE)
  driver.stop()
  // The checks that were still waiting are recorded in this turn of the event loop.
  await setImmediate()
}

function credentialFiles(options: NodeSettings): CredentialFiles {
  return {
    adminToken: options.adminTokenFile,
    dataToken: options.dataTokenFile,
    redisToken: options.redisTokenFile,
    certificate: options.tls,
  }
}

/** What has to be closed when the node stops, or when its start fails. */
class OpenComponents {
  #components: { close(): unknown }[] = []

  add<Component extends { close(): unknown } | undefined>(component: Component): Component {
    if (component !== undefined) this.#components.push(component)
    return component
  }

  /** Another owner closes this component. */
  release(component: { close(): unknown }): void {
    this.#components = this.#components.filter((other) => other !== component)
  }

  /** Closes all at the same time, so that a slow disk does not keep the links to peers open. */
  async close(): Promise<void> {
    await Promise.all(this.#components.toReversed().map(async (component) => component.close()))
  }
}
