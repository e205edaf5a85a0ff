import type { Decided } from '../client/answer.ts'
import type { Step } from '../client/client.ts'
import type { WithDefaultUrl } from '../client/client-options.ts'
import type { ClientOptions } from '../client/create-client.ts'
import { keyText } from '../client/keys.ts'
import {
  type CounterNames,
  firstHitWindow,
  RATE_WINDOW_MS_MAX,
  type SharedClient,
  StoreClient,
  windowMsOf,
} from './store-client.ts'

/** A client, a node, or the options of `createClient`. */
export type WeirThrottlerStorageOptions = CounterNames &
  (SharedClient | WithDefaultUrl<ClientOptions>)

/** The result of a hit, as @nestjs/throttler wants it. Times are whole seconds. */
export interface ThrottlerRecord {
  totalHits: number
  timeToExpire: number
  isBlocked: boolean
  timeToBlockExpire: number
}

/** The largest count of a window. */
const COUNT_MAX = 2 ** 32 - 1
/** The longest `expires` of a concurrency limit. */
const EXPIRES_MS_MAX = 366 * 86_400_000

/**
 * A block is a window of one token in which the key has used two. Until the window ends, the key
 * owes a token, and so even a check with cost 0 is refused.
 */
const BLOCK_COST = 2

/**
 * A storage for @nestjs/throttler 6:
 * `ThrottlerModule.forRoot({ throttlers, storage: new WeirThrottlerStorage({ onFailure }) })`.
 *
 * It decides like the library's own storage. Hits count in a sliding window. The first hit above the
 * limit blocks the key, and after the block the key has its whole limit again.
 */
export class WeirThrottlerStorage {
  readonly #client: StoreClient
  readonly #prefix: string

  /** @throws Error for an invalid option. */
  constructor(options: WeirThrottlerStorageOptions) {
    this.#client = new StoreClient('WeirThrottlerStorage', options)
    this.#prefix = options.prefix ?? 'throttler:'
  }

  /** Counts one hit, unless the key is blocked. */
  async increment(
    key: string,
    ttlMs: number,
    limit: number,
    blockMs: number,
    throttler: string,
  ): Promise<ThrottlerRecord> {
    const { rule } = this.#client
    // All throttlers without a name are called `default`.
    const isRate = Math.max(ttlMs, blockMs) <= RATE_WINDOW_MS_MAX
    const name = isRate ? `${throttler}/${ttlMs}` : throttler
    const keyOf = (kind: string) => `${this.#prefix}${kind}:${name}:${keyText(key)}`
    const hits = { rule, key: keyOf('hits'), cost: 1, limits: hitLimits(limit, ttlMs) }
    const block =
      blockMs > 0
        ? { rule, key: keyOf('block'), cost: 0, limits: firstHitWindow(1, blockMs) }
        : undefined

    await this.#client.changesOf(hits.key)
    const answer = await this.#client.check(block === undefined ? hits : { all: [hits, block] })
    const timeToExpire = seconds(windowMsOf(ttlMs))
    if (answer === undefined) return allowed(1, timeToExpire)
    const [counted = answer, blocked] = answer.steps ?? []
    if (answer.allowed) return allowed(await this.#hitsAfter(hits, counted), timeToExpire)

    let waitMs = blocked?.allowed === false ? blocked.retryAfterMs : counted.retryAfterMs
    if (block !== undefined && blocked?.allowed === true && isExceeded(counted)) {
      // Hits that arrive together are refused together. One of them starts the block.
      await (this.#client.changesOf(hits.key) ??
        this.#client.change(hits.key, this.#startBlock(block, hits)))
      waitMs = windowMsOf(blockMs)
    }
    const timeToBlockExpire = seconds(waitMs)
    return { totalHits: limit + 1, timeToExpire, isBlocked: true, timeToBlockExpire }
  }

  /** NestJS calls it. It closes the connections, unless the application or another store uses them. */
  onApplicationShutdown(): Promise<void> {
    return this.#client.close()
  }

  /**
   * The `remaining` of a share does not say the hits, so a second call reads them. With `usage`, the
   * check itself would take its hit after it has read the block, and miss one that starts in between.
   */
  async #hitsAfter(hits: Step, { consistency, limit, remaining }: Decided): Promise<number> {
    if (consistency !== 'degraded' && consistency !== 'partitioned') return limit - remaining
    // The hit is admitted, whatever happens to this call.
    const read = await this.#client.check({ ...hits, cost: 0, usage: true }).catch(() => undefined)
    return Math.max(1, Math.min(limit, read?.used ?? 1))
  }

  /** The hits return only when the block is in force, so that no request can use them earlier. */
  async #startBlock(block: Step, hits: Step): Promise<void> {
    const isBlocked = await this.#client.adjust('penalty', { ...block, cost: BLOCK_COST })
    if (isBlocked) await this.#client.adjust('refund', { ...hits, cost: COUNT_MAX })
  }
}

function hitLimits(limit: number, ttlMs: number): Step['limits'] {
  // In the library's own storage, such hits expire at once.
  if (ttlMs <= 0) return 'unlimited'
  const periodMs = windowMsOf(ttlMs)
  // Applications write "no limit" as a huge number, which a node would reject.
  const count = Math.max(0, Math.min(Math.floor(limit), COUNT_MAX))
  const slidingMax = Math.floor(Number.MAX_SAFE_INTEGER / periodMs)
  // A node rejects a sliding window of 5,000,000 a month. Permits that only expire count the same.
  if (count > slidingMax && periodMs <= EXPIRES_MS_MAX) {
    return [{ algorithm: 'concurrency', count, expires: `${periodMs}ms` }]
  }
  return [{ rate: `${Math.min(count, slidingMax)}/${periodMs}ms`, algorithm: 'sliding-window' }]
}

/**
 * False if only the share of this side of a split is used up. The death of a node looks like a split
 * for a moment, and a block would last much longer.
 */
function isExceeded({ reason }: Decided): boolean {
  return reason === 'over_limit' || reason === 'blocked'
}

function allowed(totalHits: number, timeToExpire: number): ThrottlerRecord {
  return { totalHits, timeToExpire, isBlocked: false, timeToBlockExpire: 0 }
}

function seconds(ms: number): number {
  return Math.ceil(ms / 1_000)
}
