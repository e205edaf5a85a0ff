import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { startCluster } from '../../harness/cluster.ts'
import type { Core } from '../../harness/cores.ts'
import { GoProgram } from '../../harness/go-program.ts'
import { freePort } from '../../harness/program.ts'
import { findRedis, startRedis } from '../../harness/redis-server.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import { DESCRIPTOR_KEY, DOMAIN } from '../../load/gateway-connection.ts'

/** A rate limit service that Envoy can ask. All read the same configuration file. */
export interface GatewayService {
  readonly title: string
  /** Returns true, or why it cannot be measured. */
  find(): true | string
  start(stand: TestBed, limit: GatewayLimit, places: readonly Core[]): Promise<StartedService>
}

/** The limit of each value of the descriptor. */
export interface GatewayLimit {
  readonly unit: 'second' | 'minute'
  readonly requests: number
}

export interface StartedService {
  /** The address of each instance. */
  readonly urls: readonly string[]
  /** All processes of the service, including its store. */
  readonly pids: readonly number[]
  /** The store, or the last instance if there is none. */
  readonly pidToKill: number
}

export const weir: GatewayService = {
  title: 'Weir',
  find: () => true,
  async start(stand, limit, places) {
    const folder = writeConfiguration(stand, limit)
    const flags = ['--rls', '127.0.0.1:0', '--rls-config', folder]
    const nodes = await startCluster(stand, places, { flags })
    const pids = nodes.map(({ pid }) => pid)
    return { urls: nodes.map(({ rls }) => rls as string), pids, pidToKill: pids.at(-1) as number }
  },
}

export const envoyRateLimitProgram = new GoProgram(
  'github.com/envoyproxy/ratelimit/src/service_cmd',
  'v1.4.1-0.20260122083618-3fb702589d36',
)

export const envoyRateLimit: GatewayService = {
  title: 'envoyproxy/ratelimit, Redis',
  find() {
    const redis = findRedis()
    return redis === true ? envoyRateLimitProgram.install() : redis
  },
  async start(stand, limit, places) {
    // Each service has the same core for all its processes.
    const redis = await startRedis(stand, places[0])
    const folder = writeConfiguration(stand, limit)
    const urls: string[] = []
    const pids: number[] = []
    for (const core of places) {
      const port = await freePort()
      const variables = await variablesOf(folder, port, redis.port)
      const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`)
      pids.push(
        await stand.listener(core, port, ['env', ...assignments, envoyRateLimitProgram.file]),
      )
      urls.push(`http://127.0.0.1:${port}`)
    }
    return { urls, pids: [...pids, redis.pid], pidToKill: redis.pid }
  },
}

/** Sets only addresses, and disables statistics, which would only cost time. */
async function variablesOf(folder: string, port: number, redisPort: number) {
  return {
    GRPC_HOST: '127.0.0.1',
    GRPC_PORT: port,
    HOST: '127.0.0.1',
    PORT: await freePort(),
    DEBUG_HOST: '127.0.0.1',
    DEBUG_PORT: await freePort(),
    REDIS_SOCKET_TYPE: 'tcp',
    REDIS_URL: `127.0.0.1:${redisPort}`,
    RUNTIME_ROOT: dirname(folder),
    RUNTIME_APPDIRECTORY: basename(folder),
    RUNTIME_WATCH_ROOT: false,
    LOG_LEVEL: 'fatal',
    USE_STATSD: false,
    DISABLE_STATS: true,
  }
}

/** Writes the configuration file, and returns its folder. */
function writeConfiguration(stand: TestBed, { unit, requests }: GatewayLimit): string {
  const folder = join(stand.folder, `limits-${unit}`)
  mkdirSync(folder, { recursive: true })
  const text = `domain: ${DOMAIN}
descriptors:
  - key: ${DESCRIPTOR_KEY}
    rate_limit: { unit: ${unit}, requests_per_unit: ${requests} }
`
  writeFileSync(join(folder, 'limits.yaml'), text)
  return folder
}
