import { type Id, idText } from '../../base/descriptor-values.ts'
import type { Check } from '../client/client.ts'
import type { WithDefaultUrl } from '../client/client-options.ts'
import type { ClientOptions } from '../client/create-client.ts'
import { keyText } from '../client/keys.ts'
import {
  type CounterNames,
  firstHitWindow,
  HITS_MAX,
  isShared,
  placeInCode,
  RATE_WINDOW_MS_MAX,
  type SharedClient,
  StoreClient,
  warnings,
  weightedHits,
  windowMsOf,
} from './store-client.ts'

/**
 * A client, a node, or the options of `createClient`. `onFailure` is `closed` by default: the store then
 * throws like any other, and `passOnStoreError` decides.
 */
export type WeirStoreOptions = CounterNames &
  (
    | SharedClient
    | WithDefaultUrl<Omit<ClientOptions, 'onFailure'> & Partial<Pick<ClientOptions, 'onFailure'>>>
  )

/** The state of a key, as express-rate-limit wants it. */
export interface Hits {
  totalHits: number
  resetTime: Date
}

/** The options of express-rate-limit that matter here. */
interface LibraryOptions {
  readonly windowMs: number
  readonly limit?: unknown
  /** The name of `limit` before version 7. */
  readonly max?: unknown
  readonly passOnStoreError?: boolean
}

/** A store for express-rate-limit: `rateLimit({ store: new WeirStore() })`. */
export class WeirStore {
  /** All instances of the application share the counts. */
  readonly localKeys = false
  /** By default it contains the window and the limit, so that each limiter counts alone. */
  prefix: string
  readonly #hasOwnPrefix: boolean
  readonly #client: StoreClient
  #windowMs = 0
  /** The limit of the library, unless that is a function. */
  #hitsMax = HITS_MAX
  #limits: Check['limits']
  #passesOnError = false

  /** @throws Error if `WEIR_URL` has no valid address. */
  constructor()
  /** @throws Error for an invalid option. */
  constructor(options: WeirStoreOptions)
  constructor(options: WeirStoreOptions = {}) {
    const complete = isShared(options)
      ? options
      : { ...options, onFailure: options.onFailure ?? 'closed' }
    this.#client = new StoreClient('WeirStore', complete)
    this.#hasOwnPrefix = options.prefix !== undefined
    this.prefix = options.prefix ?? ''
  }

  /**
   * express-rate-limit calls it with its options.
   *
   * @throws Error if two limiters would share their counts without having the same `prefix`.
   */
  init({ windowMs, max, limit = max, passOnStoreError = false }: LibraryOptions): void {
    const window = windowMsOf(windowMs)
    const hitsMax = typeof limit === 'number' ? limit : HITS_MAX
    if (this.#limits !== undefined && (window !== this.#windowMs || hitsMax !== this.#hitsMax)) {
      this.#refuse('two limiters have the same store: give each a new WeirStore()')
    }
    if (!this.#hasOwnPrefix && this.#limits === undefined) {
      const isRate = typeof limit === 'number' && window <= RATE_WINDOW_MS_MAX
      this.prefix = isRate ? `rl:${window}/${limit}:` : `rl:${window}:`
      if (!this.#client.claim(this.prefix, `${hitsMax} ${placeInCode()}`)) {
        this.#refuse(
          `two limiters would share the keys "${this.prefix}": give each store its own "prefix", or the same one to share the counts. The prefix "${this.prefix}" keeps the present counts`,
        )
      }
    }
    this.#hitsMax = hitsMax
    this.#windowMs = window
    this.#limits = firstHitWindow(HITS_MAX, windowMs)
    this.#passesOnError = passOnStoreError
  }

  /** Version 8 of the library only logs an error of `init`. Then it reads `resetKey`, which stops the start. */
  #refuse(text: string): never {
    const fail = () => {
      throw new Error(`WeirStore: ${text}`)
    }
    Object.defineProperty(this, 'resetKey', { get: fail, configurable: true })
    return fail()
  }

  /** Counts one hit. */
  async increment(key: Id): Promise<Hits> {
    // The library would admit the request after an error, and visitors can send a list as their key.
    if (this.#passesOnError && idText(key) === undefined) {
      const text = 'A request is denied, because keyGenerator returns neither text nor an id.'
      warnings.everyMinute(text, text)
      return { totalHits: HITS_MAX, resetTime: new Date(Date.now() + this.#windowMs) }
    }
    const hits = await this.#count(key, 1)
    // If nothing is counted, the library still requires a positive number.
    return hits ?? { totalHits: 1, resetTime: new Date(Date.now() + this.#windowMs) }
  }

  /** Undefined if the key has no hits. */
  get(key: Id): Promise<Hits | undefined> {
    return this.#count(key, 0)
  }

  /** Takes one hit back. */
  decrement(key: Id): Promise<void> {
    return this.#refund(key, 1)
  }

  /** Takes all hits back, which ends the window. Unlike a reset, this needs no admin listener. */
  resetKey(key: Id): Promise<void> {
    return this.#refund(key, HITS_MAX)
  }

  /** Closes the connections, unless the application or another store uses them. */
  shutdown(): Promise<void> {
    return this.#client.close()
  }

  async #count(key: Id, cost: number): Promise<Hits | undefined> {
    const check = Object.assign(this.#checkOf(key, cost), { usage: true })
    await this.#client.changesOf(check.key)
    const answer = await this.#client.check(check)
    if (answer === undefined) return undefined
    // Weir itself refuses the key, for example by an override.
    if (!answer.allowed) {
      return { totalHits: HITS_MAX, resetTime: new Date(Date.now() + answer.retryAfterMs) }
    }
    const { used, resetMs } = this.#client.countAfter(check, answer, this.#hitsMax)
    const totalHits = weightedHits(used, cost, answer)
    return totalHits > 0 ? { totalHits, resetTime: new Date(Date.now() + resetMs) } : undefined
  }

  async #refund(key: Id, cost: number): Promise<void> {
    // Such a key has no hits, and the library does not catch errors here.
    if (idText(key) === undefined) return
    const check = this.#checkOf(key, cost)
    await this.#client.change(check.key, this.#client.adjust('refund', check))
  }

  #checkOf(key: Id, cost: number): Check {
    const limits = this.#limits
    if (limits === undefined) {
      throw new Error('WeirStore has no window: pass it to rateLimit() as the option "store" first')
    }
    return { rule: this.#client.rule, key: `${this.prefix}${keyText(key)}`, cost, limits }
  }
}
