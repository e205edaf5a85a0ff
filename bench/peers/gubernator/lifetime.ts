import { setTimeout as delay } from 'node:timers/promises'
import { idleShareOf } from '../../harness/cpu-time.ts'
import { megabytesOf } from '../../harness/process-memory.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import type { ClusterLoadJob, ClusterLoadResult } from '../../processes/cluster-load.ts'
import { median } from '../../results/interleave.ts'
import { type AccuracyScale, KEYS, LIMIT, SETTLINGS_MAX, TIMES_THE_LIMIT } from '../accuracy.ts'
import { ideal } from '../offer.ts'
import type { ClusterLimiter } from './cluster-limiter.ts'
import { type StartedCluster, type StartMeasurement, startCluster } from './start.ts'

/** What one cluster of three nodes needs and does, from its start until a node is killed. */
export interface Lifetime extends StartMeasurement {
  /** The processor time of all idle nodes, as a share of a core. */
  readonly idleShare: number
  /** The memory of an idle node. */
  readonly megabytes: number
  readonly death: OwnerDeath
}

/** Checks of keys whose owner is killed. The other nodes are asked. */
export interface OwnerDeath {
  readonly requests: number
  readonly failed: number
  /** From the kill to the last request that failed. 0 if none failed. */
  readonly failedForMs: number
  /** True if requests still failed at the end of the measurement. */
  readonly isLasting: boolean
  /** Admitted requests, divided by the limit. */
  readonly admitted: number
}

/** Checks are offered for so many times the time before the kill. */
export const OFFERED_TIMES = 10
const PER_SECOND = KEYS * TIMES_THE_LIMIT * LIMIT.perSecond
/** Without a failure for so long, a cluster has recovered. */
const RECOVERED_MS = 1_000
/** The hash of gubernator may give one node hundreds of similar keys in a row. */
const KEYS_EXAMINED = 10_000

export async function measureLifetime(
  stand: TestBed,
  limiter: ClusterLimiter,
  scale: AccuracyScale,
): Promise<Lifetime> {
  const started = await startCluster(stand, limiter, LIMIT)
  const { firstAnswerMs, cpuSeconds, cluster } = started
  await delay(scale.settleMs)
  const idleShare = await idleShareOf(cluster.pids, scale.durationMs)
  const megabytes = median(cluster.pids.map((pid) => megabytesOf(pid, 'RssAnon')))
  const death = await killOwner(stand, limiter, started, scale)
  return { firstAnswerMs, cpuSeconds, idleShare, megabytes, death }
}

async function killOwner(
  stand: TestBed,
  { protocol }: ClusterLimiter,
  { cluster, addresses }: StartedCluster,
  { settleMs, durationMs }: AccuracyScale,
): Promise<OwnerDeath> {
  const worker = stand.worker<ClusterLoadJob, ClusterLoadResult>('cluster-load', 'load')
  const keysOfOwner = (await cluster.keysByOwner(KEYS_EXAMINED)).at(-1) ?? []
  let keysUsed = 0
  const offer = (forMs: number) => {
    const keys = keysOfOwner.slice(keysUsed, keysUsed + KEYS)
    keysUsed += KEYS
    if (keys.length < KEYS) throw new Error('the last node owns too few keys')
    const nodes = addresses.slice(0, -1).map(({ host, httpPort }) => {
      return { url: `http://${host}:${httpPort}`, keys }
    })
    return worker.ask({
      protocol,
      limit: LIMIT,
      nodes,
      pids: [],
      perSecond: PER_SECOND,
      durationMs: forMs,
    })
  }
  for (let settling = 0; settling < SETTLINGS_MAX; settling++) {
    if ((await offer(settleMs)).failed === 0) break
  }
  const offeredMs = OFFERED_TIMES * durationMs
  const [offered] = await Promise.all([
    offer(offeredMs),
    delay(durationMs).then(() => process.kill(cluster.pids.at(-1) as number, 'SIGKILL')),
  ])
  return deathOf(offered, durationMs, offeredMs)
}

/** @param killedMs When the owner was killed, since the start of the load. */
export function deathOf(
  { allowed, refused, failed, lastFailedMs }: ClusterLoadResult,
  killedMs: number,
  offeredMs: number,
): OwnerDeath {
  return {
    requests: allowed + refused + failed,
    failed,
    failedForMs: Math.max(0, lastFailedMs - killedMs),
    isLasting: lastFailedMs > offeredMs - RECOVERED_MS,
    admitted: allowed / (KEYS * ideal(LIMIT, offeredMs)),
  }
}
