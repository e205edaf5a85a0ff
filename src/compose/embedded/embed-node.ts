import cluster from 'node:cluster'
import type { Logger } from 'pino'
import {
  isLoopback,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import { USUAL_START_MS } from '../../insight/health/start-problems.ts'
import type { Status } from '../../runtime/status/status.ts'
import { addToRegistry } from '../../telemetry/metrics/add-to-registry.ts'
import { LifeCycle } from '../life-cycle/life-cycle.ts'
import { StartWait } from '../life-cycle/start-wait.ts'
import type { NodeOptions } from '../node-options.ts'
import type { NodeRuns } from '../node-runs.ts'
import type { NodeSettings } from '../node-settings.ts'
import { clientAddresses, type NodeConfiguration } from '../options/node-configuration.ts'
import { toWeirNode } from '../to-weir-node.ts'
import type { WeirNode } from '../weir-node.ts'
import { openLog } from './application-log.ts'
import { assertDataDirChosen, warnIfAlone } from './production.ts'
import { type EmbeddedConfiguration, PROPERTY_WORDING, readOptions } from './read-options.ts'
import { isWorker, Siblings } from './siblings.ts'
import { SLOTS_MAX } from './slots.ts'
import { Worker } from './worker.ts'

const WAITING = 'the application waits until its node has found the others, or startWaitMs is over'

/** Runs the life cycle of a node in an application. See `createNode`. `onRuns` is called before it joins. */
export async function embedNode(
  given: NodeOptions,
  onRuns?: (runs: NodeRuns) => void,
): Promise<WeirNode> {
  const startMs = performance.now()
  const configuration = readOptions(given, isWorker())
  const { options: shared } = configuration
  const joinsSiblings = isWorker() && shared.peerListen.length > 0
  const worker = joinsSiblings
    ? new Worker(shared, await Siblings.find(shared.clusterName))
    : undefined
  const startWait = new StartWait(shared.startWaitMs, startMs)
  // PM2 gives a new process three seconds. So a dead seed delays only the first start of an application.
  void worker?.siblings.started.promise.then(() => startWait.skip())
  let lifeCycle: LifeCycle | undefined
  let registration: { close(): void } | undefined
  const close = async () => {
    worker?.beginToLeave()
    await lifeCycle?.close()
    registration?.close()
    worker?.close()
  }
  try {
    const options = (await worker?.claimOptions()) ?? shared
    const log = openLog(given.log, options)
    let node: WeirNode | undefined
    lifeCycle = new LifeCycle(options, {
      log,
      startWait,
      words: PROPERTY_WORDING,
      survivesDefects: true,
      settings: { ...settingsOfProgram(given, options), isWorker: worker !== undefined },
      cluster: {
        hasSiblings: () => worker?.siblings.areRunning === true,
        portOffsets: portOffsets(configuration, worker !== undefined),
      },
      async prepare(runs) {
        assertDataDirChosen(configuration, runs.current.runtime.status.book)
        registration = given.registry && addToRegistry(given.registry, () => runs.current.metrics)
        node = Object.assign(toWeirNode(runs, given), { close })
        onRuns?.(runs)
        await given.beforeJoin?.(node)
      },
      onSearch: (runs) => worker?.connect(runs, log, configuration.isGiven('peerListen')),
    })
    const runs = await lifeCycle.start()
    warnIfAlone(given, configuration, worker !== undefined, log)
    await waitForStart(lifeCycle, runs.current.protocols.status, log)
    const { peerAddresses: peer } = runs.current
    log.info({ event: 'started', ...lifeCycle.urls, peer, dataDir: options.dataDir }, 'started')
    return node as WeirNode
  } catch (error) {
    await close()
    throw error
  }
}

/** What may be added to the port for peers if it is taken. */
function portOffsets({ options, isGiven }: EmbeddedConfiguration, hasSiblings: boolean): number[] {
  const following = Array.from({ length: SLOTS_MAX }, (_, offset) => offset)
  if (isGiven('peerListen')) return hasSiblings ? following : [0]
  const [address] = options.peerListen.flatMap(parsePeerListenAddress)
  // No firewall limits the ports on loopback, and the following ones may be those of servers. Port 0 is any.
  return address !== undefined && isLoopback(address) ? [0, -address.port] : following
}

function settingsOfProgram(given: NodeOptions, options: NodeConfiguration): Partial<NodeSettings> {
  const { clock, tracing, rlsSettings, lostLogLines } = given
  const { sharesDoors = cluster.isWorker && clientAddresses(options).length > 0 } = given
  const settings = { clock, tracing, rlsSettings, lostLogLines, sharesDoors }
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined))
}

/** Waits as an application waits for its sidecar, and says why that takes long. */
async function waitForStart(lifeCycle: LifeCycle, status: Status, log: Logger): Promise<void> {
  const isLockedOut = () => status.startGuard?.isHeld === true && status.startGuard.isLockedOut
  const mayStart = () => status.hasStarted && lifeCycle.hasSearchedPeers()
  const notice = setTimeout(() => log.warn({ event: 'start_wait' }, WAITING), USUAL_START_MS)
  await lifeCycle.until(() => mayStart() || (lifeCycle.hasSearchedPeers() && isLockedOut()))
  clearTimeout(notice)
  if (!mayStart() && !lifeCycle.isStopping) {
    log.error(
      { event: 'start_problem', cause: 'refused' },
      'the application waits, because running nodes refuse this one, and replacing them would lose their quotas: give all nodes the same secret and cluster name, or stop the others',
    )
    await lifeCycle.until(mayStart)
  }
  if (lifeCycle.isStopping) throw new Error('createNode: the node was closed during its start')
  if (status.readiness().ready) return
  const problems = status.joinProblems.current.map(({ detail }) => detail)
  log.warn(
    { event: 'joined_alone', problems },
    'the application starts before its node has joined the cluster, so it enforces the full limits until then',
  )
}
