import { keysByOwner, startCluster } from '../../harness/cluster.ts'
import { findProgram } from '../../harness/program.ts'
import { type ServedNode, TestBed } from '../../harness/test-bed.ts'
import { LoadGenerator } from '../../load/load-generator.ts'
import {
  BATCH_CHECKS,
  CONNECTIONS,
  checksIn,
  KEYS,
  keyTexts,
  type Route,
} from '../../load/workload.ts'
import { type GatewayLimit, weir } from '../../peers/gateway/rate-limit-services.ts'
import { redisClientTurn, startWeirForRedisClients } from '../../peers/redis-clients/measure.ts'
import { withRetryOnTestBed } from '../../peers/retry.ts'
import type { GatewayJob, GatewayResult } from '../../processes/gateway.ts'
import { type Contender, interleave, median, type Rounds } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { numberText } from '../../results/row.ts'

/** How clients send checks, and how many checks a second of processor time is enough for. */
export interface Throughput {
  readonly title: string
  /** Of keys that the asked node owns. */
  readonly own: number
  /** Of keys of another node, with the time of both. Absent: not measured. */
  readonly forwarded?: number
}

const ROUTES: readonly (readonly [title: string, route: Route])[] = [
  ['HTTP, one check in a request', 'check'],
  [`HTTP, ${BATCH_CHECKS} checks in a request`, 'batch'],
  [`HTTP, ${BATCH_CHECKS} keys of a rule in a request`, 'keys'],
]
/** With more batches at once, a node that forwards them is soon overloaded. */
const BATCH_CONNECTIONS = 8
/** Commands in a pipeline of a Redis client. */
const PIPELINES = [1, 16]
/** Envoy's calls do not arrive as fast as possible, so that none is late. */
const CALLS_PER_SECOND = 3_000
const NEVER_REFUSED: GatewayLimit = { unit: 'minute', requests: 1_000_000 }
const ROUNDS_MAX = 9
const WARM_UP_MS_MAX = 4_000

/** Each protocol has nodes of its own. Returns checks per second of processor time. */
export async function measureThroughput(scale: Rounds): Promise<readonly Throughput[]> {
  const rounds = {
    rounds: Math.min(ROUNDS_MAX, scale.rounds),
    roundMs: scale.roundMs,
    warmUpMs: Math.min(WARM_UP_MS_MAX, scale.warmUpMs),
  }
  return [
    // An overloaded node refuses checks, which ends the load.
    ...(await withRetryOnTestBed('HTTP', (stand) => measureHttp(stand, rounds))),
    await TestBed.with((stand) => measureEnvoy(stand, rounds)),
    ...(await TestBed.with((stand) => measureRedisClients(stand, rounds))),
  ]
}

async function measureHttp(stand: TestBed, rounds: Rounds): Promise<Throughput[]> {
  // The owner is beside the load: on one core, both nodes would often be overloaded.
  const [asked, owner] = await startCluster(stand, ['server', 'load'])
  const keys = await keysByOwner(asked, 2 * KEYS)
  const generator = new LoadGenerator(stand)
  const turn = (route: Route, { name }: ServedNode, pids: readonly number[]) => {
    const connections = checksIn(route) === 1 ? CONNECTIONS : BATCH_CONNECTIONS
    const load = generator.turn(asked.url, route, pids, { keys: keys.get(name) ?? [], connections })
    return async (turnMs: number) => (await load(turnMs)).checksPerCpuSecond
  }
  const turns: Record<string, Contender<number>> = {}
  for (const [title, route] of ROUTES) {
    turns[`${title} own`] = turn(route, asked, [asked.pid])
    turns[`${title} forwarded`] = turn(route, owner, [asked.pid, owner.pid])
  }
  const results = await interleave(rounds, turns)
  return ROUTES.map(([title]) => ({
    title,
    own: median(results[`${title} own`] ?? []),
    forwarded: median(results[`${title} forwarded`] ?? []),
  }))
}

async function measureEnvoy(stand: TestBed, rounds: Rounds): Promise<Throughput> {
  const { urls, pids } = await weir.start(stand, NEVER_REFUSED, ['server'])
  const client = stand.worker<GatewayJob, GatewayResult>('gateway', 'load')
  const keys = keyTexts(KEYS)
  const { calls } = await interleave(rounds, {
    calls: async (durationMs: number) => {
      const job = { urls, pids, keys, perSecond: CALLS_PER_SECOND, durationMs }
      const { calls: answered, cpuSeconds = Number.NaN } = await client.ask(job)
      return answered / cpuSeconds
    },
  })
  return { title: 'Envoy, one descriptor in a call', own: median(calls) }
}

/** Returns nothing if `redis-benchmark` is missing. */
async function measureRedisClients(stand: TestBed, rounds: Rounds): Promise<Throughput[]> {
  if (findProgram('redis-benchmark', '--version', 'redis-tools') !== true) return []
  const server = await startWeirForRedisClients(stand)
  const results: Throughput[] = []
  for (const commands of PIPELINES) {
    const { cpuUs } = await interleave(rounds, { cpuUs: redisClientTurn(stand, server, commands) })
    const title = `Redis, ${commands === 1 ? 'one command' : `${commands} commands`} in a pipeline`
    results.push({ title, own: 1e6 / median(cpuUs) })
  }
  return results
}

const HEAD = ['protocol', 'checks/s of a core, own keys', 'keys of another node, both together']

export function throughputTable(all: readonly Throughput[]): string[] {
  const text = (value: number | undefined) => (value === undefined ? '' : numberText(value))
  return markdownTable(
    HEAD,
    all.map(({ title, own, forwarded }) => [title, text(own), text(forwarded)]),
  )
}
