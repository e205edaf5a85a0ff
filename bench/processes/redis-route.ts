import type { Redis } from 'ioredis'
import type { Answer } from '../../src/core/limiter/check.ts'
import { buildDataServer } from '../../src/protocols/http/data-server.ts'
import { Draining } from '../../src/protocols/http/draining.ts'
import { listen } from '../../src/protocols/server/listen-address.ts'
import { Openings } from '../../src/protocols/server/openings.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import type { RuleCheck } from '../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../src/rules/load.ts'
import type { RuleBook } from '../../src/rules/rule-book.ts'
import type { RunningNode } from '../../src/runtime/node-api.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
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

function unused(): never {
  throw new Error('benchmarks only check keys')
}

class RedisNode implements RunningNode {
  readonly name = 'bench'
  readonly book: RuleBook
  readonly #limit: Limit
  readonly #redis: TokenBuckets

  constructor(redis: Redis, limit: Limit) {
    // Sent by its digest after the first time.
    redis.defineCommand('take', { numberOfKeys: 1, lua: TOKEN_BUCKET })
    this.#redis = redis as TokenBuckets
    this.#limit = limit
    this.book = parseRulesValue({
      version: 1,
      rules: [{ name: RULE, limits: [{ rate: `${limit.perSecond}/s`, burst: limit.burst }] }],
    })
  }

  get rules() {
    return this.book.coreRules
  }

  async check({ rule, key, cost = 1 }: RuleCheck): Promise<Answer> {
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

  atOnce<Result>(ask: () => Result): Result {
    return ask()
  }

  mistake() {
    return undefined
  }

  checkRequest = unused
  adjust = unused
  reserve = unused
  settle = unused
  status = unused
  forget = unused
  join = unused

  rule(name: string) {
    return this.rules.find((rule) => rule.name === name)
  }

  readiness() {
    return { ready: true, state: 'active' } as const
  }

  cluster() {
    return { node: this.name, id: this.name, view: 0, members: [] }
  }

  inspect(rule: string, key: string) {
    return { rule, key, hash: '', owners: [this.name], limits: [] }
  }
}

/** Where it listens. */
serveJobs(async ({ port, limit, autoPipelining }: RedisRouteJob): Promise<string> => {
  const redis = await redisAt(port, { enableAutoPipelining: autoPipelining })
  const node = new RedisNode(redis, limit)
  const metrics = createMetrics({ book: node.book })
  const app = buildDataServer(
    {
      node,
      metrics,
      draining: new Draining(),
      openings: new Openings(),
      gateways: { isServing: true },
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
