import { setTimeout as delay } from 'node:timers/promises'
import type * as Library from '../../src/index.ts'
import type * as ClientLibrary from '../../src/sdk/client/index.ts'
import { totalCpuSeconds } from '../harness/cpu-time.ts'
import { serveJobs } from '../harness/job-process.ts'
import { redisAt } from '../harness/redis-client.ts'
import { TOKEN_BUCKET, TOKEN_BUCKET_AND_QUOTA } from '../harness/token-bucket-script.ts'
import { requestsIn } from '../load/at-rate.ts'
import { LatencyHistogram } from '../load/latency-histogram.ts'
import { drawKey, keysAboveLimit, TYPICAL_LIMIT } from '../load/typical-workload.ts'
import { CONNECTIONS, KEYS, keyText, type Limit, RULE } from '../load/workload.ts'

// An application that does nothing but `await check(key)`, with one kind of limiter.
// It stands for several pods if it has several limiters: each check goes to one of them at random.

export type Limiter =
  | { readonly type: 'redis'; readonly port: number; readonly limit: Limit }
  | { readonly type: 'client'; readonly url: string | readonly string[] }
  | { readonly type: 'node'; readonly rules: string; readonly cluster: Library.ClusterOptions }

/** So many callers at full speed, or checks at a rate. */
export type Load = { readonly inFlight: number } | { readonly perSecond: number }

interface TurnJob {
  readonly load: Load
  readonly durationMs: number
  readonly serverPids: readonly number[]
  /** Groups of customers of the typical workload. Absent: all keys in turn. */
  readonly groups?: number | undefined
  /** How long the load runs before it is measured, if `LEAD_IN_MS` is too short. */
  readonly leadInMs?: number | undefined
}

/** The first job names the limiters, and its result is null. */
export type ApplicationJob = { readonly limiters: readonly Limiter[] } | TurnJob

export interface ApplicationTurn {
  readonly checksPerSecond: number
  /** Processor time for one check. */
  readonly applicationUs: number
  readonly serversUs: number
  readonly p50Us: number
  readonly p99Us: number
  readonly checks: number
  readonly refused: number
  /** Checks that were degraded or failed. */
  readonly irregular: number
}

type Outcome = 'allowed' | 'refused' | 'irregular'
type Check = (key: string) => Promise<Outcome>

/** A slow answer should appear in the latency, and not as a failure. */
const DEADLINE_MS = 5_000

/** The load runs for one gossip interval before it is measured, so that gossip has its full share. */
const LEAD_IN_MS = 500

/** Loads the bundle that users get. The compiler does not follow a name in a variable. */
function importBundle<Module>(name: string): Promise<Module> {
  return import(name)
}

async function open(limiter: Limiter): Promise<Check> {
  if (limiter.type === 'redis') return openRedis(limiter.port, limiter.limit)
  if (limiter.type === 'client') {
    const { createClient } = await importBundle<typeof ClientLibrary>('weir/client')
    const client = createClient({ url: limiter.url, onFailure: 'closed', deadlineMs: DEADLINE_MS })
    return async (key) => {
      const answer = await client.check({ rule: RULE, key })
      return answer.failure === undefined ? outcomeOf(answer) : 'irregular'
    }
  }
  const { createNode } = await importBundle<typeof Library>('weir')
  const node = await createNode({ rules: limiter.rules, cluster: limiter.cluster })
  return async (key) => {
    const answer = await node.check({ rule: RULE, key })
    return answer.failure === undefined ? outcomeOf(answer) : 'irregular'
  }
}

function outcomeOf(answer: { allowed: boolean; consistency: string }): Outcome {
  if (answer.consistency !== 'exact' && answer.consistency !== 'bounded') return 'irregular'
  return answer.allowed ? 'allowed' : 'refused'
}

async function openRedis(port: number, { perSecond, burst, perMonth }: Limit): Promise<Check> {
  const redis = await redisAt(port, { enableAutoPipelining: true })
  const lua = perMonth === undefined ? TOKEN_BUCKET : TOKEN_BUCKET_AND_QUOTA
  redis.defineCommand('bucket', { numberOfKeys: 1, lua })
  const scripts = redis as unknown as { bucket(...words: unknown[]): Promise<number[]> }
  const now = new Date()
  const monthEndMs = Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1)
  const words = [
    1e6 / perSecond,
    burst,
    1,
    ...(perMonth === undefined ? [] : [perMonth, monthEndMs]),
  ]
  return async (key) => ((await scripts.bucket(key, ...words))[0] === 1 ? 'allowed' : 'refused')
}

const keys = Array.from({ length: KEYS }, (_, number) => keyText(number))
let lastKey = 0

function nextKey(groups: number | undefined): string {
  if (groups !== undefined) return drawKey(groups)
  lastKey = (lastKey + 1) % KEYS
  return keys[lastKey] as string
}

/** Buckets fill while other routes have their turns. In lasting traffic, these would be empty. */
async function emptyBusyBuckets(check: Check, groups: number): Promise<void> {
  const waiting = keysAboveLimit(groups).values()
  const caller = async () => {
    for (const key of waiting) {
      let left = TYPICAL_LIMIT.burst
      while (left > 0 && (await check(key)) === 'allowed') left -= 1
    }
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, caller))
}

async function run(check: Check, job: TurnJob, durationMs: number, latency: LatencyHistogram) {
  const { load, groups } = job
  const counts = { checks: 0, refused: 0, irregular: 0 }
  const timedCheck = async () => {
    const key = nextKey(groups)
    const sentMs = performance.now()
    const outcome = await check(key)
    latency.add(performance.now() - sentMs)
    counts.checks += 1
    if (outcome !== 'allowed') counts[outcome] += 1
  }
  const startMs = performance.now()
  if ('inFlight' in load) {
    const caller = async () => {
      while (performance.now() < startMs + durationMs) await timedCheck()
    }
    await Promise.all(Array.from({ length: load.inFlight }, caller))
  } else {
    // Not `sendAtRate`: at a low rate, its timer of 1 ms would cost more than the checks.
    const sent: Promise<void>[] = []
    while (sent.length < requestsIn(durationMs, load.perSecond)) {
      sent.push(timedCheck())
      const waitMs = startMs + (1_000 * sent.length) / load.perSecond - performance.now()
      if (waitMs > 0) await delay(waitMs)
    }
    await Promise.all(sent)
  }
  return { ...counts, seconds: (performance.now() - startMs) / 1_000 }
}

async function measure(check: Check, job: TurnJob): Promise<ApplicationTurn> {
  const { durationMs, serverPids, groups } = job
  const latency = new LatencyHistogram()
  if (groups !== undefined) await emptyBusyBuckets(check, groups)
  await run(
    check,
    job,
    job.leadInMs ?? Math.min(LEAD_IN_MS, durationMs / 2),
    new LatencyHistogram(),
  )
  const serversBefore = totalCpuSeconds(serverPids)
  const ownBefore = process.cpuUsage()
  const { checks, refused, irregular, seconds } = await run(check, job, durationMs, latency)
  const { user, system } = process.cpuUsage(ownBefore)
  const serverSeconds = totalCpuSeconds(serverPids) - serversBefore
  if (Number.isNaN(serverSeconds)) throw new Error('the processor time of a server is unknown')
  return {
    checksPerSecond: checks / seconds,
    applicationUs: (user + system) / checks,
    serversUs: (1e6 * serverSeconds) / checks,
    p50Us: latency.percentile(0.5),
    p99Us: latency.percentile(0.99),
    checks,
    refused,
    irregular,
  }
}

let opened: readonly Check[] = []

const checkInAnyPod: Check = (key) =>
  (opened[Math.floor(Math.random() * opened.length)] as Check)(key)

serveJobs(async (job: ApplicationJob) => {
  if ('load' in job) return measure(checkInAnyPod, job)
  opened = await Promise.all(job.limiters.map(open))
  return null
})
