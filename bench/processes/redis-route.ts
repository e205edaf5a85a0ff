import type { Redis } from 'ioredis'
import { pino } from 'pino'
import type { Answer, CheckRequest } from '../../src/core/limiter/check.ts'
import { buildDataServer } from '../../src/protocols/http/data-server.ts'
import { Draining } from '../../src/protocols/http/draining.ts'
import { listen } from '../../src/protocols/server/listen-address.ts'
import { Openings } from '../../src/protocols/server/openings.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../src/runtime/checks/reservation-ids.ts'
import { ClusterQueries } from '../../src/runtime/cluster/cluster-queries.ts'
import { JoinProblems } from '../../src/runtime/cluster/join-problems.ts'
import { createCoreNode } from '../../src/runtime/create-core.ts'
import { Driver, type DriverDependencies } from '../../src/runtime/driver.ts'
import { Status } from '../../src/runtime/status/status.ts'
import { createWallClock } from '../../src/runtime/timing/clock.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../src/telemetry/timeline/timeline.ts'
import { serveJobs } from '../harness/job-process.ts'
import { redisAt } from '../harness/redis-client.ts'
import { TOKEN_BUCKET } from '../harness/token-bucket-script.ts'
import { type Limit, RULE } from '../load/workload.ts'

// The very route that Weir serves, with a Redis behind it instead of a node: same parser, same
// schemas, same headers, same answer. What differs is where the decision is made.

export interface RedisRouteJob {
  readonly port: number
  readonly limit: Limit
  /** Whether commands of one turn of the event loop are sent as one. */
  readonly autoPipelining: boolean
}

const MICROSECONDS_PER_SECOND = 1_000_000

type Decided = [allowed: number, remaining: number, retryAfterMs: number, resetMs: number]

interface TokenBuckets extends Redis {
  take(key: string, tokenUs: number, burst: number, cost: number): Promise<Decided>
}

/** Lets Redis decide instead of the core. */
class RedisDriver extends Driver {
  readonly #limit: Limit
  readonly #redis: TokenBuckets

  constructor(dependencies: DriverDependencies, redis: Redis, limit: Limit) {
    super(dependencies)
    // Sent by its digest after the first time.
    redis.defineCommand('take', { numberOfKeys: 1, lua: TOKEN_BUCKET })
    this.#redis = redis as TokenBuckets
    this.#limit = limit
  }

  override async check({ rule, key, cost }: CheckRequest): Promise<Answer> {
    const { perSecond, burst } = this.#limit
    const tokenUs = MICROSECONDS_PER_SECOND / perSecond
    const decided = await this.#redis.take(`${rule}:${key}`, tokenUs, burst, cost)
    const [allowed, remaining, retryAfterMs, resetMs] = decided
    return {
      type: 'answer',
      allowed: allowed === 1,
      rule,
      limit: burst,
      remaining,
      retryAfterMs,
      resetMs,
      reason: allowed === 1 ? 'under_limit' : 'over_limit',
      decidedBy: 'owner',
      consistency: 'exact',
      overshootBound: 0,
      weight: 1,
      owner: this.name,
      node: this.name,
      limitIndex: 0,
    }
  }
}

/** Where it listens. */
serveJobs(async ({ port, limit, autoPipelining }: RedisRouteJob): Promise<string> => {
  const redis = await redisAt(port, { enableAutoPipelining: autoPipelining })
  const book = parseRulesValue({
    version: 1,
    rules: [{ name: RULE, limits: [{ rate: `${limit.perSecond}/s`, burst: limit.burst }] }],
  })
  const hashKey = { hi: 0, lo: 0 }
  const core = createCoreNode(
    { name: 'bench', book, transport: undefined, cluster: {}, hashKey, keysMax: 1_000 },
    Date.now(),
  )
  const metrics = createMetrics({ book })
  const log = pino({ level: 'silent' })
  const clock = createWallClock()
  const driver = new RedisDriver({ core, book, clock, metrics, log }, redis, limit)
  // A node without peers is ready after its first tick.
  driver.start()
  const joinProblems = new JoinProblems(log)
  const timeline = new Timeline()
  const app = buildDataServer(
    {
      checks: new Checks({
        driver,
        queries: new ClusterQueries(core.replica, undefined),
        metrics,
        reservationIds: new ReservationIds(new Uint8Array(32)),
      }),
      status: new Status({ driver, metrics, timeline, joinProblems }),
      metrics,
      draining: new Draining(),
      openings: new Openings(),
      isServingEnvoy: () => true,
      shedding: new Shedding(metrics.rejectedRequests),
      // While Redis is gone, each check is an error.
      onInternalError: once((error) => console.error(`without Redis: ${error}`)),
    },
    { headers: 'draft-11' },
  )
  return listen(app, '127.0.0.1:0')
})

/** The first time only. */
function once(report: (error: unknown) => void): (error: unknown) => void {
  let isReported = false
  return (error) => {
    if (!isReported) report(error)
    isReported = true
  }
}
