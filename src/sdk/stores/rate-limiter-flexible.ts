import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible'
import type { Id } from '../../base/descriptor-values.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { defaultUrls, type WithDefaultUrl } from '../client/client-options.ts'
import { CLIENT_OPTIONS, type ClientOptions } from '../client/create-client.ts'
import { keyText } from '../client/keys.ts'
import { COUNT_MAX, type Count, ExpiringCounts } from './expiring-counts.ts'
import {
  type CounterNames,
  isShared,
  placeInCode,
  type SharedClient,
  StoreClient,
  type StoreLimiter,
  warnings,
} from './store-client.ts'

type RedisOptions = ConstructorParameters<typeof RateLimiterRedis>[0]
type OwnClient = Omit<ClientOptions, 'onFailure'> & Partial<Pick<ClientOptions, 'onFailure'>>

/**
 * The options of `RateLimiterRedis`, with a client or node of Weir, or the options of `createClient`.
 * `onFailure` is `closed` by default: calls then fail as with Redis, and `insuranceLimiter` applies.
 */
export type RateLimiterWeirOptions = Omit<RedisOptions, 'storeClient' | 'customIncrTtlLuaScript'> &
  Pick<CounterNames, 'rule'> &
  (
    | { readonly storeClient: StoreLimiter }
    | ((SharedClient | WithDefaultUrl<OwnClient>) & { readonly storeClient?: unknown })
  )

/** The library reads these options, or they only describe Redis. */
const LIBRARY_OPTIONS = [
  'points',
  'duration',
  'keyPrefix',
  'blockDuration',
  'blockOnConsumed',
  'execEvenly',
  'execEvenlyMinDelayMs',
  'inMemoryBlockOnConsumed',
  'inMemoryBlockDuration',
  'insuranceLimiter',
  'storeClient',
  'storeType',
  'dbName',
  'tableName',
  'tableCreated',
  'rejectIfRedisNotReady',
  'useRedisPackage',
  'useRedis3AndLowerPackage',
]

const WEIR_OPTIONS = ['client', 'node', 'rule', ...Object.keys(CLIENT_OPTIONS)]
/** These are errors, because ignoring them would change what is counted. Any other option is ignored. */
const REFUSED_OPTIONS = ['prefix', 'customIncrTtlLuaScript']

const KNOWN_OPTIONS = [...LIBRARY_OPTIONS, ...WEIR_OPTIONS]

/**
 * Replaces `RateLimiterRedis` of rate-limiter-flexible: `new RateLimiterWeir({ points, duration })`.
 *
 * The library still decides. This class has the methods by which it reaches any of its stores.
 */
export class RateLimiterWeir extends RateLimiterRedis {
  readonly #client: StoreClient
  readonly #counts: ExpiringCounts

  /** @throws Error for an invalid option. */
  constructor(options: RateLimiterWeirOptions) {
    super({ ...options, storeClient: {} })
    if (this.points > POINTS_MAX) {
      throw new Error(`RateLimiterWeir: "points" is above ${POINTS_MAX}: count in a larger unit`)
    }
    assertSpelling(options)
    this.#client = new StoreClient('RateLimiterWeir', clientOptionsOf(options))
    const { keyPrefix, points, duration, blockDuration } = this
    const unnamed = options.keyPrefix === undefined ? `${points} ${placeInCode()}` : ''
    if (!this.#client.claim(keyPrefix, `${duration} ${blockDuration} ${unnamed}`)) {
      void this.close()
      throw new Error(
        `RateLimiterWeir: two limiters would share the keys "${keyPrefix}": give each its own "keyPrefix". To share the counts, give both the same "keyPrefix", "duration" and "blockDuration"`,
      )
    }
    this.#counts = new ExpiringCounts(this.#client, this)
  }

  /** Closes the connections, unless the application or another store uses them. */
  close(): Promise<void> {
    return this.#client.close()
  }

  /** @throws WeirRequestError if the key is no id. */
  override getKey(key: Id): string {
    return super.getKey(keyText(key))
  }

  protected async _upsert(
    key: string | number,
    change: number | string,
    ms: number,
    replaces = false,
  ): Promise<Count> {
    const points = Number(change)
    if (!Number.isInteger(points)) {
      throw new Error(`RateLimiterWeir: points ${change}: must be a whole number`)
    }
    if (replaces && points < 0) {
      warnings.once(
        'RateLimiterWeir: set() stores a negative count as 0. To allow a key more, use a limiter with more "points".',
      )
    }
    if (replaces) return this.#counts.set(`${key}`, Math.max(0, points), ms)
    return points < 0
      ? this.#counts.subtract(`${key}`, -points)
      : this.#counts.add(`${key}`, points, ms)
  }

  /** The wait that a block reports. The base class rounds it down, and a caller would return too early. */
  protected _getStoredMsDuration(ms: number): number {
    return Math.ceil(ms / 1_000) * 1_000
  }

  protected async _get(key: string | number): Promise<Count | null> {
    return (await this.#counts.get(`${key}`)) ?? null
  }

  protected _delete(key: string | number): Promise<boolean> {
    return this.#counts.delete(`${key}`)
  }

  protected _getRateLimiterRes(
    _key: string,
    change: number,
    { points, leftMs }: Count,
  ): RateLimiterRes {
    const msBeforeNext = Number.isFinite(leftMs) ? leftMs : -1
    return new RateLimiterRes(
      Math.max(0, this.points - points),
      msBeforeNext,
      points,
      points === change,
    )
  }
}

/** A blocked key has one point more, and one token that is no point. */
const POINTS_MAX = COUNT_MAX - 2

/** The library ignores a misspelt option, such as `blockduration`. */
function assertSpelling(options: object): void {
  for (const name of Object.keys(options)) {
    if (KNOWN_OPTIONS.includes(name) || REFUSED_OPTIONS.includes(name)) continue
    const meant = nearestWord(name, KNOWN_OPTIONS)
    if (meant === undefined) continue
    throw new Error(`RateLimiterWeir: unknown option "${name}" (did you mean "${meant}"?)`)
  }
}

function clientOptionsOf(
  options: RateLimiterWeirOptions,
): SharedClient | WithDefaultUrl<ClientOptions> {
  const own: object = Object.fromEntries(
    Object.entries(options).filter(
      ([name, value]) =>
        value !== undefined && (WEIR_OPTIONS.includes(name) || REFUSED_OPTIONS.includes(name)),
    ),
  )
  if ('prefix' in own) throw new Error('RateLimiterWeir: unknown option "prefix": use "keyPrefix"')
  if (isShared(own)) return own
  const given = own as WithDefaultUrl<OwnClient>
  if (given.url === undefined) {
    const client = options.storeClient as StoreLimiter | undefined
    if (typeof client?.refund === 'function') return { ...own, client }
    if (defaultUrls() === undefined) {
      throw new Error(
        'RateLimiterWeir: missing option "url": set the address of a node in place of the client of Redis. Or set the variable WEIR_URL, or the option "node"',
      )
    }
  }
  return { ...given, onFailure: given.onFailure ?? 'closed' }
}
