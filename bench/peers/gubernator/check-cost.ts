import type { TestBed } from '../../harness/test-bed.ts'
import { KEYS, keyTexts, NEVER_REFUSED } from '../../load/workload.ts'
import type { AskedNode, ClusterLoadJob, ClusterLoadResult } from '../../processes/cluster-load.ts'
import { type Contender, interleave, type Rounds } from '../../results/interleave.ts'
import type { ClusterLimiter, NamedProtocol } from './cluster-limiter.ts'
import { startCluster } from './start.ts'

/** Requests per second to the cluster, beside full speed. */
export const RATES = { medium: 1_000, low: 100 }

/** How nodes are asked. Limiters are compared with each other in the same way. */
export type Way = 'to the owner' | 'to any node' | 'cheapest'

/** One limiter, asked in one way. Each list has one item for each round. */
export interface CheckCost {
  readonly title: string
  readonly way: Way
  readonly fullSpeed: readonly ClusterLoadResult[]
  readonly mediumRate: readonly ClusterLoadResult[]
  readonly lowRate: readonly ClusterLoadResult[]
}

interface LoadedCluster extends Pick<CheckCost, 'title' | 'way'> {
  readonly load: (durationMs: number, perSecond?: number) => Promise<ClusterLoadResult>
}

/** Compares clusters that run at the same time, and are asked in turn. */
export async function measureCheckCosts(
  stand: TestBed,
  limiters: readonly ClusterLimiter[],
  rounds: Rounds,
): Promise<readonly CheckCost[]> {
  const loaded: LoadedCluster[] = []
  for (const limiter of limiters) loaded.push(...(await startLoaded(stand, limiter)))
  const measure = (warmUpMs: number, perSecond?: number) => {
    const turns: Record<string, Contender<ClusterLoadResult>> = {}
    for (const { title, load } of loaded) turns[title] = (durationMs) => load(durationMs, perSecond)
    return interleave({ ...rounds, warmUpMs }, turns)
  }
  const fullSpeed = await measure(rounds.warmUpMs)
  const mediumRate = await measure(rounds.roundMs, RATES.medium)
  const lowRate = await measure(rounds.roundMs, RATES.low)
  return loaded.map(({ title, way }) => ({
    title,
    way,
    fullSpeed: fullSpeed[title] ?? [],
    mediumRate: mediumRate[title] ?? [],
    lowRate: lowRate[title] ?? [],
  }))
}

async function startLoaded(stand: TestBed, limiter: ClusterLimiter): Promise<LoadedCluster[]> {
  const { title, protocol, cheapest } = limiter
  const { cluster, addresses } = await startCluster(stand, limiter, NEVER_REFUSED)
  const worker = stand.worker<ClusterLoadJob, ClusterLoadResult>('cluster-load', 'load')
  const ownKeys = await cluster.keysByOwner(KEYS)
  const allKeys = addresses.map(() => keyTexts(KEYS))
  const loadOf = (
    { protocol, port }: Pick<NamedProtocol, 'protocol' | 'port'>,
    keys: readonly (readonly string[])[],
  ): LoadedCluster['load'] => {
    const nodes = addresses.map((address, at): AskedNode => {
      return { url: `http://${address.host}:${address[port]}`, keys: keys[at] ?? [] }
    })
    const job = { protocol, nodes, limit: NEVER_REFUSED, pids: cluster.pids }
    return (durationMs, perSecond) => worker.ask({ ...job, durationMs, perSecond })
  }
  const json = { protocol, port: 'httpPort' } as const
  return [
    { way: 'to the owner', title: `${title}, to the owner`, load: loadOf(json, ownKeys) },
    { way: 'to any node', title: `${title}, to any node`, load: loadOf(json, allKeys) },
    {
      way: 'cheapest',
      title: `${title}, ${cheapest.title} to the owner`,
      load: loadOf(cheapest, ownKeys),
    },
  ]
}
