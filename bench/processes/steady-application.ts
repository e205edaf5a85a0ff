import { once } from 'node:events'
import type * as ClientLibrary from '../../src/sdk/client/index.ts'
import { serveJobs } from '../harness/job-process.ts'
import { TOKEN_BUCKET } from '../harness/token-bucket-script.ts'
import { sharedNowMs, sleepUntil } from '../peers/sentinel/clock.ts'
import type { CheckRecord } from '../peers/sentinel/errors.ts'
import { CLIENT_OPTIONS } from '../peers/sentinel/redis-settings.ts'
import {
  type Customer,
  DEADLINE_MS,
  LIMITS,
  type Rule,
  scheduleOf,
} from '../peers/sentinel/workload.ts'

// An application that sends checks by the clock, also while earlier ones have no answer.

/** The addresses of the Sentinels, or of the nodes. */
export interface Connection {
  readonly type: 'redis' | 'weir'
  readonly hosts: readonly string[]
  readonly port: number
}

interface Load {
  readonly customers: readonly Customer[]
  readonly machine: number
  /** By `sharedNowMs`. */
  readonly startMs: number
  readonly durationMs: number
}

interface KeysOfRule {
  readonly rule: Rule
  readonly keys: readonly string[]
}

/** The first job is `connect`. */
export type SteadyJob =
  { readonly connect: Connection } | { readonly ownersOf: KeysOfRule } | { readonly load: Load }

interface Limiter {
  check(customer: Customer): Promise<CheckRecord['outcome']>
  /** The name of each key's owner, or null if the answer is not exact. Only Weir has owners. */
  ownersOf?(keys: KeysOfRule): Promise<(string | null)[]>
}

const CONNECT_MS_MAX = 30_000
/** The bundle that users get. The compiler does not follow a name in a variable. */
const CLIENT_BUNDLE: string = 'weir/client'

async function connectRedis({ hosts, port }: Connection): Promise<Limiter> {
  const { Redis } = await import('ioredis')
  const redis = new Redis({ sentinels: hosts.map((host) => ({ host, port })), ...CLIENT_OPTIONS })
  // Each command reports its own failure.
  redis.on('error', () => undefined)
  // ioredis gives up for good if `failoverDetector` fires while it asks a Sentinel for the primary.
  redis.on('end', () => redis.connect().catch(() => undefined))
  await once(redis, 'ready', { signal: AbortSignal.timeout(CONNECT_MS_MAX) })
  redis.defineCommand('bucket', { numberOfKeys: 1, lua: TOKEN_BUCKET })
  const scripts = redis as unknown as { bucket(...words: unknown[]): Promise<number[]> }
  return {
    async check({ rule, key }) {
      const { count, periodMs } = LIMITS[rule]
      const tokenUs = (1_000 * periodMs) / count
      try {
        const [allowed] = await scripts.bucket(`${rule}:${key}`, tokenUs, count, 1)
        return allowed === 1 ? 'admitted' : 'refused'
      } catch {
        return 'failed'
      }
    },
  }
}

async function connectWeir({ hosts, port }: Connection): Promise<Limiter> {
  const { createClient }: typeof ClientLibrary = await import(CLIENT_BUNDLE)
  const url = hosts.map((host) => `http://${host}:${port}`)
  const options = { onFailure: 'closed', deadlineMs: DEADLINE_MS } as const
  const client = createClient({ url, ...options })
  const ownNode = createClient({ url: url.slice(0, 1), ...options })
  const nextNode = createClient({ url: url.slice(1, 2), ...options })
  /** If its node is killed, a customer connects to the next one. Both attempts count towards the deadline. */
  const askOneNode = async (check: Pick<Customer, 'rule' | 'key'>) => {
    const answer = await ownNode.check(check)
    return answer.failure === undefined ? answer : nextNode.check(check)
  }
  return {
    async check({ rule, key, keepsToOneNode }) {
      const answer = await (keepsToOneNode
        ? askOneNode({ rule, key })
        : client.check({ rule, key }))
      if (answer.failure !== undefined) return 'failed'
      return answer.allowed ? 'admitted' : 'refused'
    },
    async ownersOf({ rule, keys }) {
      const answers = await client.checkAll(keys.map((key) => ({ rule, key, cost: 0 })))
      return answers.map((answer) =>
        'consistency' in answer && answer.consistency === 'exact' ? answer.owner : null,
      )
    },
  }
}

async function sendLoad(limiter: Limiter, load: Load): Promise<CheckRecord[]> {
  const { customers, machine, startMs, durationMs } = load
  const send = async (customer: number): Promise<CheckRecord> => {
    const sentMs = sharedNowMs() - startMs
    const outcome = await limiter.check(customers[customer] as Customer)
    return { customer, outcome, sentMs, doneMs: sharedNowMs() - startMs }
  }
  const records: Promise<CheckRecord>[] = []
  for (const { customer, atMs } of scheduleOf(customers, machine, durationMs)) {
    if (sharedNowMs() < startMs + atMs) await sleepUntil(startMs + atMs)
    records.push(send(customer))
  }
  return Promise.all(records)
}

let connected: Limiter

serveJobs(async (job: SteadyJob) => {
  if ('load' in job) return sendLoad(connected, job.load)
  if ('ownersOf' in job) return (await connected.ownersOf?.(job.ownersOf)) ?? []
  connected = await (job.connect.type === 'redis' ? connectRedis : connectWeir)(job.connect)
  return null
})
