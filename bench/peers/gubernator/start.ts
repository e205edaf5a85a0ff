import { setTimeout as delay } from 'node:timers/promises'
import { totalCpuSeconds } from '../../harness/cpu-time.ts'
import { freePorts } from '../../harness/program.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import { keyText, type Limit } from '../../load/workload.ts'
import type { Cluster, ClusterLimiter, NodeAddress } from './cluster-limiter.ts'
import { PROTOCOLS } from './protocol.ts'

export interface StartMeasurement {
  /** From the start of three nodes to the first answer of the first one. */
  readonly firstAnswerMs: number
  /** The mean processor time of a node until all know each other. */
  readonly cpuSeconds: number
}

export interface StartedCluster extends StartMeasurement {
  readonly cluster: Cluster
  readonly addresses: readonly NodeAddress[]
}

/** A busy machine needs minutes. */
const JOIN_MS_MAX = 240_000
const JOIN_POLL_MS = 50
const ANSWER_POLL_MS = 5

/** Starts all nodes at once. Resolves when all know each other. */
export async function startCluster(
  stand: TestBed,
  limiter: ClusterLimiter,
  limit: Limit,
): Promise<StartedCluster> {
  const addresses = await freeAddresses(limiter.hosts)
  const timeout = AbortSignal.timeout(JOIN_MS_MAX)
  const failure = new AbortController()
  const starting = limiter.start(stand, limit, addresses)
  starting.catch(() => failure.abort())
  const signal = AbortSignal.any([timeout, failure.signal])
  const [cluster, firstAnswerMs] = await Promise.all([
    starting,
    timeToFirstAnswer(limiter, addresses[0] as NodeAddress, limit, signal),
  ])
  while (!(await hasJoined(cluster))) {
    if (timeout.aborted) throw new Error(`${limiter.title} did not become a cluster`)
    await delay(JOIN_POLL_MS)
  }
  const cpuSeconds = totalCpuSeconds(cluster.pids) / cluster.pids.length
  return { cluster, addresses, firstAnswerMs, cpuSeconds }
}

async function freeAddresses(hosts: readonly string[]): Promise<NodeAddress[]> {
  const ports = await freePorts([...hosts, ...hosts, ...hosts])
  const portAt = (at: number) => ports[at] as number
  return hosts.map((host, at) => ({
    host,
    httpPort: portAt(at),
    memberPort: portAt(hosts.length + at),
    otherPort: portAt(2 * hosts.length + at),
  }))
}

async function hasJoined(cluster: Cluster): Promise<boolean> {
  return (await cluster.memberCounts()).every((count) => count === cluster.pids.length)
}

/** Asks for a new key each time, because the owner of a key may not have started yet. */
async function timeToFirstAnswer(
  { title, protocol }: ClusterLimiter,
  { host, httpPort }: NodeAddress,
  limit: Limit,
  signal: AbortSignal,
): Promise<number> {
  const { connect, request, outcomeOf } = PROTOCOLS[protocol]
  const startMs = performance.now()
  for (let number = 0; !signal.aborted; number++) {
    const connection = connect(`http://${host}:${httpPort}`)
    const outcome = await new Promise((resolve) => {
      connection.ask(request(keyText(number), limit), (status, answer) =>
        resolve(outcomeOf(status, answer)),
      )
    })
    connection.close()
    if (outcome === 'allowed') return performance.now() - startMs
    await delay(ANSWER_POLL_MS)
  }
  throw new Error(`${title} did not answer`)
}
