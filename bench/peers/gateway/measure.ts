import { setTimeout as delay } from 'node:timers/promises'
import type { Core } from '../../harness/cores.ts'
import { TestBed } from '../../harness/test-bed.ts'
import { requestsIn } from '../../load/at-rate.ts'
import { keyText, keyTexts, KEYS as MANY_KEYS } from '../../load/workload.ts'
import type { GatewayJob, GatewayResult } from '../../processes/gateway.ts'
import { interleave, type Rounds } from '../../results/interleave.ts'
import { SETTLINGS_MAX } from '../accuracy.ts'
import type { ComparisonScale } from '../comparison.ts'
import { withRetryOnTestBed } from '../retry.ts'
import {
  envoyRateLimit,
  type GatewayLimit,
  type GatewayService,
  weir,
} from './rate-limit-services.ts'

/** The rate of calls. Three instances share one core here, so they get fewer. */
export const CALLS_PER_SECOND = { single: 1_000, cluster: 300 }
const NEVER_REFUSED: GatewayLimit = { unit: 'minute', requests: 1_000_000 }

/** For each second of `warmUpMs`. The measured rates are too low to get the code compiled. */
const WARM_UP_CALLS_PER_SECOND = 2_500
/** One interval of gossip. */
const LEAD_IN_MS = 500

/** The limit of each key, and the number of keys, while a process is killed. */
export const LIMIT: GatewayLimit = { unit: 'second', requests: 12 }
export const KEYS = 8
/** Calls divided by the number that the limit admits. */
export const TIMES_THE_LIMIT = 3

/** The cores of the instances. Redis shares it, and the client uses the other core. */
const ONE: readonly Core[] = ['server']
const THREE: readonly Core[] = ['server', 'server', 'server']

/** The first is compared with the last. */
const SERVICES: readonly GatewayService[] = [weir, envoyRateLimit]

/** The results of a service with a number of instances. Each list has one item for each round. */
export interface GatewayFinding {
  readonly title: string
  readonly instances: number
  readonly cpuUs: readonly number[]
  readonly p50Us: readonly number[]
  readonly p99Us: readonly number[]
  /** How many of `calls` failed. */
  readonly failed: number
  readonly calls: number
  /** Only for several instances. */
  readonly kill?: KillFinding
}

/** Two equally long measurements: one before the kill, and one with the kill in the middle. */
export interface KillFinding {
  readonly before: PassedShare
  readonly around: PassedShare
}

export interface PassedShare {
  /** Requests that passed, divided by the limit. */
  readonly passed: number
  /** The number of calls that failed. */
  readonly failed: number
}

/** Returns the findings, or the reason why nothing can be measured. */
export async function measureGateways(
  scale: ComparisonScale,
): Promise<readonly GatewayFinding[] | string> {
  const missing = SERVICES.map((service) => service.find()).find((found) => found !== true)
  if (missing !== undefined) return missing
  const single = await costsOf(ONE, CALLS_PER_SECOND.single, scale)
  const clusters: GatewayFinding[] = []
  for (const [at, cost] of (await costsOf(THREE, CALLS_PER_SECOND.cluster, scale)).entries()) {
    const service = SERVICES[at] as GatewayService
    const kill = await withRetryOnTestBed(service.title, (stand) => killOf(stand, service, scale))
    clusters.push({ ...cost, kill })
  }
  return [...single, ...clusters]
}

/** The calls that each instance gets before it is measured. */
export function warmUpCallsOf({ warmUpMs }: Rounds): number {
  return requestsIn(warmUpMs, WARM_UP_CALLS_PER_SECOND)
}

function costsOf(
  places: readonly Core[],
  perSecond: number,
  rounds: Rounds,
): Promise<GatewayFinding[]> {
  return TestBed.with(async (stand) => {
    const client = stand.worker<GatewayJob, GatewayResult>('gateway', 'load')
    const keys = keyTexts(MANY_KEYS)
    const turns: Record<string, (durationMs: number) => Promise<GatewayResult>> = {}
    for (const service of SERVICES) {
      const { urls, pids } = await service.start(stand, NEVER_REFUSED, places)
      const job = { urls, pids, keys, perSecond }
      await client.ask({ ...job, durationMs: 0, warmUpCalls: warmUpCallsOf(rounds) })
      turns[service.title] = (durationMs) =>
        client.ask({ ...job, durationMs, leadInMs: LEAD_IN_MS })
    }
    const results = await interleave({ ...rounds, warmUpMs: rounds.warmUpMs / 2 }, turns)
    return SERVICES.map(({ title }) => {
      const own = results[title] as GatewayResult[]
      return {
        title,
        instances: places.length,
        cpuUs: own.map(({ cpuSeconds = Number.NaN, calls }) => (cpuSeconds * 1e6) / calls),
        p50Us: own.map(({ p50Us }) => p50Us),
        p99Us: own.map(({ p99Us }) => p99Us),
        failed: own.reduce((sum, { failed }) => sum + failed, 0),
        calls: own.reduce((sum, { calls }) => sum + calls, 0),
      }
    })
  })
}

async function killOf(
  stand: TestBed,
  service: GatewayService,
  { settleMs, durationMs }: ComparisonScale,
): Promise<KillFinding> {
  const { urls, pidToKill } = await service.start(stand, LIMIT, THREE)
  const client = stand.worker<GatewayJob, GatewayResult>('gateway', 'load')
  let keysUsed = 0
  const offer = async (forMs: number, kill: Pick<GatewayJob, 'pidToKill'> = {}) => {
    const keys = Array.from({ length: KEYS }, () => keyText(keysUsed++))
    const perSecond = KEYS * TIMES_THE_LIMIT * LIMIT.requests
    const job = { urls, keys, perSecond, durationMs: forMs, pids: [], ...kill }
    return passedShare(await client.ask(job), forMs)
  }
  for (let settling = 0; settling < SETTLINGS_MAX; settling++) {
    if ((await offer(settleMs)).failed === 0) break
  }
  await nextSecond()
  const before = await offer(durationMs)
  await nextSecond()
  return { before, around: await offer(durationMs, { pidToKill }) }
}

const MS_PER_SECOND = 1_000

/** Waits until the next second of the clock, with which a window begins. */
function nextSecond(): Promise<void> {
  return delay(MS_PER_SECOND - (Date.now() % MS_PER_SECOND))
}

/** For calls that began with a second. Envoy lets a request pass if its call fails. */
export function passedShare(
  { calls, refused, failed }: Pick<GatewayResult, 'calls' | 'refused' | 'failed'>,
  durationMs: number,
): PassedShare {
  const windows = Math.ceil(durationMs / MS_PER_SECOND)
  return { passed: (calls - refused) / (windows * KEYS * LIMIT.requests), failed }
}
