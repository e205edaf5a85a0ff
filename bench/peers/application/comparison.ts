import { type RedisServer, startRedis } from '../../harness/redis-server.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import { KEYS } from '../../load/workload.ts'
import { interleave, type Rounds } from '../../results/interleave.ts'
import { countText, millisecondsText } from '../../results/row.ts'
import type { Comparison } from '../comparison.ts'
import { withRetry, withRetryOnTestBed } from '../retry.ts'
import { type ApplicationFindings, LOADS, type LoadTurns } from './findings.ts'
import { loopback, measureAddedRoundTripUs, type Network, startDelayedNetwork } from './network.ts'
import { startRoutes, whyNoApplication } from './routes.ts'
import { applicationTable, latencyTable, targetsTable } from './table.ts'

/** With these, the 24 rows take four minutes. */
const ROUNDS_MAX = 5
const WARM_UP_MS_MAX = 4_500

/** What `await check(key)` costs an application and its servers, with Weir and with Redis. */
export const application: Comparison = {
  name: 'application',
  subject: 'checks of an application',
  async measure(scale) {
    const reason = whyNoApplication()
    if (reason !== undefined) return reason
    const rounds: Rounds = {
      rounds: Math.min(scale.rounds, ROUNDS_MAX),
      roundMs: scale.roundMs,
      warmUpMs: Math.min(scale.warmUpMs, WARM_UP_MS_MAX),
    }
    const findings = await measureFindings(rounds)
    const about = [
      `Medians of ${rounds.rounds} interleaved rounds of ${rounds.roundMs / 1_000} s; ${countText(KEYS)} keys below their limit; clusters of three nodes; no process has a core of its own.`,
      `Remote: a relay between the machines adds ${millisecondsText(findings.addedRoundTripUs)} to a round trip, measured without load. It shares the cores, and its processor time is not counted.`,
    ].join('\n')
    const details = [...latencyTable(findings), '', ...targetsTable(findings.local)]
    return { findings, about, table: applicationTable(findings), details }
  },
}

async function measureFindings(rounds: Rounds): Promise<ApplicationFindings> {
  const local = await withRetryOnTestBed('application', async (stand) =>
    measureLoads(stand, loopback, await startRedis(stand, 'both'), rounds),
  )
  return withRetryOnTestBed('application, remote', async (stand) => {
    const network = startDelayedNetwork(stand)
    const redis = await startRedis(stand, 'both')
    const remote = await measureLoads(stand, network, redis, rounds)
    return { local, remote, addedRoundTripUs: await measureAddedRoundTripUs(network, redis.port) }
  })
}

async function measureLoads(
  stand: TestBed,
  network: Network,
  redis: RedisServer,
  rounds: Rounds,
): Promise<LoadTurns> {
  const routes = Object.entries(await startRoutes(stand, network, redis))
  const turns: Record<string, unknown> = {}
  for (const [at, [loadName, load]] of Object.entries(LOADS).entries()) {
    const contenders = routes.map(([name, route]) => [
      name,
      (ms: number) => withRetry(name, () => route(load, ms)),
    ])
    // The first load warms up the processes for all loads.
    const warmUpMs = at === 0 ? rounds.warmUpMs : 0
    turns[loadName] = await interleave({ ...rounds, warmUpMs }, Object.fromEntries(contenders))
  }
  return turns as LoadTurns
}
