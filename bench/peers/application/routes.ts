import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { waitUntilLinked } from '../../harness/cluster.ts'
import { cpuSeconds } from '../../harness/cpu-time.ts'
import { freePort } from '../../harness/program.ts'
import { findRedis, type RedisServer } from '../../harness/redis-server.ts'
import type { ServedNode, TestBed } from '../../harness/test-bed.ts'
import { type Limit, rulesYaml } from '../../load/workload.ts'
import type { ApplicationJob, ApplicationTurn, Limiter, Load } from '../../processes/application.ts'
import type { RouteName } from './findings.ts'
import type { Network } from './network.ts'

/** Runs one turn in the application of a route. With `groups`, its keys are those of the typical workload. */
export type Route = (load: Load, durationMs: number, groups?: number) => Promise<ApplicationTurn>

const LIMIT: Limit = { perSecond: 100, burst: 150 }
const NODES = 3
const HOST = '127.0.0.1'

/** Why this machine cannot measure an application, if it cannot. */
export function whyNoApplication(): string | undefined {
  const redisFound = findRedis()
  if (redisFound !== true) return redisFound
  const isTimeKnown = cpuSeconds(process.pid) !== undefined
  return isTimeKnown ? undefined : 'this system does not tell processor times'
}

/** Starts the servers, and one application for each route. All may use both cores. */
export async function startRoutes(
  stand: TestBed,
  network: Network,
  redis: RedisServer,
): Promise<Record<RouteName, Route>> {
  const start = (limiter: Limiter, servers: readonly { pid: number }[]) =>
    startApplication(stand, [limiter], servers)

  const { nodes } = await startNodes(stand, network, NODES, LIMIT)
  const urls = await remoteUrls(network, nodes)

  // The node in the application is the third member of another cluster.
  const { nodes: peers, seeds, secretFile } = await startNodes(stand, network, NODES - 1, LIMIT)
  const { listen, advertise } = await peerAddresses(network)
  const cluster = { secretFile, seeds, listen: [listen], advertise: [advertise] }
  const rules = stand.write('application.yaml', rulesYaml(LIMIT))
  const embedded = await start({ type: 'node', rules, cluster }, peers)
  await waitUntilLinked(peers, NODES)

  // Routes take turns in this order. The two that share nodes do not follow each other, so that
  // the gossip of one turn does not count in the next.
  return {
    redis: await start({ type: 'redis', port: await network(redis.port), limit: LIMIT }, [redis]),
    list: await start({ type: 'client', url: urls }, nodes),
    embedded,
    sidecar: await start({ type: 'client', url: (nodes[0] as ServedNode).url }, nodes),
  }
}

export async function startApplication(
  stand: TestBed,
  limiters: readonly Limiter[],
  servers: readonly { pid: number }[],
  leadInMs?: number,
): Promise<Route> {
  const application = stand.worker<ApplicationJob, ApplicationTurn>('application', 'both')
  await application.ask({ limiters })
  const serverPids = servers.map(({ pid }) => pid)
  return (load, durationMs, groups) =>
    application.ask({ load, durationMs, serverPids, groups, leadInMs })
}

/** Starts a cluster. Each node is on a machine of its own: its peers reach it only over the network. */
export async function startNodes(stand: TestBed, network: Network, count: number, limit: Limit) {
  const secretFile = join(await mkdtemp(join(stand.folder, 'cluster-')), 'secret.key')
  await writePreSharedKey(secretFile)
  const nodes: ServedNode[] = []
  const seeds: string[] = []
  while (nodes.length < count) {
    const { listen, advertise } = await peerAddresses(network)
    const flags = [
      ...['--listen', `${HOST}:${await freePort()}`, '--secret-file', secretFile],
      ...['--peer-listen', listen, '--advertise', advertise],
      ...(seeds.length > 0 ? ['--seeds', seeds.join()] : []),
    ]
    nodes.push(await stand.node(`n${nodes.length + 1}`, 'both', flags, limit))
    seeds.push(advertise)
  }
  await waitUntilLinked(nodes)
  return { nodes, seeds, secretFile }
}

/** The addresses at which an application on another machine asks the nodes. */
export async function remoteUrls(
  network: Network,
  nodes: readonly ServedNode[],
): Promise<string[]> {
  const urls: string[] = []
  for (const { url } of nodes)
    urls.push(`http://${HOST}:${await network(Number(new URL(url).port))}`)
  return urls
}

async function peerAddresses(network: Network) {
  const port = await freePort()
  return { listen: `${HOST}:${port}`, advertise: `${HOST}:${await network(port)}` }
}
