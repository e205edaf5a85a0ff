import { setTimeout as after } from 'node:timers/promises'
import { type Dispatcher, Pool } from 'undici'

/** Much shorter than `Retry-After`, so that the load does not pause. */
const RETRY_MS = 100
const CALIBRATION_REQUESTS = 30

/** What some clients send to a node, again and again. */
export interface ClientLoad {
  readonly connections: number
  readonly headers: Readonly<Record<string, string>>
  /** The number of keys in each check. */
  readonly keys: number
  /** Pause of a client after an answer. Default: none. */
  readonly pauseMs?: number
  /** Pause of a client after a rejection. Default: `RETRY_MS`. */
  readonly retryMs?: number | undefined
}

/** What clients have seen so far. */
export class Outcomes {
  answered = 0
  rejected = 0
  readonly retryAfter = new Set<unknown>()

  reset(): void {
    this.answered = 0
    this.rejected = 0
  }

  get total(): number {
    return this.answered + this.rejected
  }

  get rejectedShare(): number {
    return this.rejected / this.total
  }
}

/** Clients that send the next check as soon as the last one is answered. */
export class ClosedLoopClients {
  readonly #url: string
  readonly #running: Promise<unknown>[] = []
  readonly #pools: Pool[] = []
  #isStopped = false

  constructor(url: string) {
    this.#url = url
  }

  /** Milliseconds in which the node answers one check of so many keys, if it has nothing else to do. */
  async timeOf(keys: number): Promise<number> {
    const pool = this.#openPool(1)
    const request = checkOf(keys, {})
    for (let sent = 0; sent < CALIBRATION_REQUESTS; sent++) await send(pool, request)
    const startMs = performance.now()
    for (let sent = 0; sent < CALIBRATION_REQUESTS; sent++) await send(pool, request)
    return (performance.now() - startMs) / CALIBRATION_REQUESTS
  }

  start({ connections, headers, keys, pauseMs = 0, retryMs = RETRY_MS }: ClientLoad): Outcomes {
    const outcomes = new Outcomes()
    const pool = this.#openPool(connections)
    const request = checkOf(keys, headers)
    const run = async () => {
      while (!this.#isStopped) {
        const { statusCode, headers } = await send(pool, request)
        if (statusCode === 503) {
          outcomes.rejected += 1
          outcomes.retryAfter.add(headers['retry-after'])
          await after(retryMs)
        } else {
          outcomes.answered += 1
          if (pauseMs > 0) await after(pauseMs)
        }
      }
    }
    this.#running.push(...Array.from({ length: connections }, run))
    return outcomes
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
    await Promise.all(this.#pools.map((pool) => pool.destroy()))
  }

  #openPool(connections: number): Pool {
    const pool = new Pool(this.#url, { connections, pipelining: 1 })
    this.#pools.push(pool)
    return pool
  }
}

function checkOf(count: number, headers: ClientLoad['headers']): Dispatcher.RequestOptions {
  const keys = Array.from({ length: count }, (_, index) => `user-${index}`)
  return {
    method: 'POST',
    path: '/v1/check',
    headers: { ...headers, 'content-type': 'application/json' },
    body: JSON.stringify({ rule: 'demo', keys }),
  }
}

async function send(pool: Pool, request: Dispatcher.RequestOptions) {
  const response = await pool.request(request)
  await response.body.dump({ limit: Number.POSITIVE_INFINITY })
  return response
}
