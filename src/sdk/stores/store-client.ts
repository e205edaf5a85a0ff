import { assertOptions } from '../../base/options/assert-options.ts'
import type { Decided, NodeAnswer } from '../client/answer.ts'
import type { Check, Client, Step, StepsCheck } from '../client/client.ts'
import type { WithDefaultUrl } from '../client/client-options.ts'
import type { ClientOptions } from '../client/create-client.ts'
import { type ClientOrNode, limiterOf, rulesOf } from '../guard/limiter-source.ts'
import { assertValue, GUARD_OPTIONS } from '../guard/option-values.ts'
import { reportUnlogged } from '../guard/reports.ts'
import { publicError } from '../middleware/public-error.ts'
import { Warnings } from '../middleware/warnings.ts'
import { PooledClient } from './client-pool.ts'

/** Where a store counts. */
export interface CounterNames {
  /** A rule with `limits_from_request: true`. Default: `limits`. */
  readonly rule?: string | undefined
  /** The beginning of all keys. Stores with the same rule and prefix share their counts. */
  readonly prefix?: string | undefined
}

/** What a store needs of a client or node. */
export type StoreLimiter = Pick<Client, 'check' | 'refund' | 'penalty'>

/** A client or node of the application, which also closes it. */
export type SharedClient = ClientOrNode<StoreLimiter>

export function isShared(options: object): options is SharedClient {
  return 'client' in options || 'node' in options
}

const DEFAULT_RULE = 'limits'

/** Ten years, the longest window of a node. Applications write "forever" as a huge number. */
const WINDOW_MS_MAX = 10 * 366 * 86_400_000

/** A longer window is a quota. Its keys do not contain its limit, so its usage outlasts a change of that. */
export const RATE_WINDOW_MS_MAX = 86_400_000

/** The nearest length that a window can have. */
export function windowMsOf(ms: number): number {
  return Math.min(Math.ceil(ms), WINDOW_MS_MAX)
}

/**
 * Some libraries compare the count with their limit themselves. Their stores count under this limit,
 * which no key reaches. `weir explain` knows it, and gives no verdict for such keys.
 */
export const HITS_MAX = 720_720_000

/** The calls that have led here. They tell apart two limiters with the same options. */
export function placeInCode(): string {
  return `${new Error().stack}`
}

/** A window that opens with its first hit. */
export function firstHitWindow(count: number, ms: number): Step['limits'] {
  return [{ rate: `${count}/${windowMsOf(ms)}ms`, algorithm: 'fixed-window', opens: 'first-hit' }]
}

/** More than the error of a floating-point product of a count and a share. */
const ROUNDING = 1e-5

/**
 * The number to compare with the library's limit, so that each side of a split admits its share. On a side
 * with a third of the nodes, each hit since the split counts three times. The first hit of a key counts
 * once, so it always passes. `used` includes the `cost` of the check.
 */
export function weightedHits(used: number, cost: number, answer: Decided): number {
  const { consistency, weight, limit, remaining } = answer
  if (consistency !== 'partitioned' || weight === 0 || used <= Math.max(1, cost)) return used
  const usedOfShare = Math.min(used, Math.floor(limit * weight + ROUNDING) - remaining)
  return Math.max(used, Math.ceil(usedOfShare / weight - ROUNDING))
}

/** The tokens in a window, and the time until it ends. */
interface WindowCount {
  readonly used: number
  readonly resetMs: number
}

interface OwnCount {
  used: number
  readonly endMs: number
  /** It continues a count that a node has reported. */
  readonly isFromNode: boolean
}

/** Stores with the same client and rule share this, so it outlasts a store that serves one request. */
interface RuleState {
  /** The running changes by key. The deadline of the client ends each one. */
  readonly changes: Map<string, Promise<unknown>>
  readonly ownCounts: Map<string, OwnCount>
  /** The limiters that were created in this turn of the event loop, by the beginning of their keys. */
  readonly claims: Map<string, string>
}

const ruleStates = new WeakMap<object, Map<string, RuleState>>()

function ruleStateOf(client: object, rule: string): RuleState {
  const states = ruleStates.get(client) ?? new Map<string, RuleState>()
  const state = states.get(rule) ?? { changes: new Map(), ownCounts: new Map(), claims: new Map() }
  ruleStates.set(client, states.set(rule, state))
  return state
}

/** The most keys in `ownCounts`. A further one replaces the oldest. */
const OWN_COUNTS_MAX = 10_000

/** All stores of a process report a problem once a minute. */
export const warnings = new Warnings()

/**
 * The limiter has failed. Express and NestJS answer 503 for an error with these fields. They may
 * send its message to their client, so only `cause` has the addresses of nodes.
 */
class UnavailableError extends Error {
  override readonly name = 'WeirUnavailableError'
  readonly status = 503
  readonly statusCode = 503
  readonly expose = false
  readonly code: string

  constructor(code: string, detail: string) {
    super(`The rate limiter is not available (${code}).`, { cause: detail })
    this.code = code
  }
}

/** The rule that a store needs. It is valid YAML and JavaScript. */
function ruleText(name: string): string {
  return `{ name: '${name}', limits: 'unlimited', limits_from_request: true }`
}

/** @throws Error if a node could not count for the store. */
function assertStoreRule(store: string, limiter: StoreLimiter, name: string): void {
  const rules = rulesOf(limiter)
  if (rules === undefined) return
  const rule = rules.find((one) => one.name === name)
  if (rule === undefined) {
    throw new Error(`${store}: the node has no rule "${name}": add ${ruleText(name)} to its rules`)
  }
  if (rule.limitsFromRequest === undefined) {
    throw new Error(
      `${store}: the rule "${name}" of the node accepts no limits from a store: add limits_from_request: true to it, or name another rule in the option "rule"`,
    )
  }
}

/** What the stores need of a client: their rule, errors in place of failures, and an order of calls. */
export class StoreClient {
  readonly rule: string
  readonly #source: { readonly client: StoreLimiter } | PooledClient
  readonly #changes: RuleState['changes']
  readonly #ownCounts: RuleState['ownCounts']
  readonly #claims: RuleState['claims']

  /** @throws Error for an invalid option. `store` names what the options belong to. */
  constructor(
    store: string,
    options: CounterNames & (SharedClient | WithDefaultUrl<ClientOptions>),
  ) {
    const { rule = DEFAULT_RULE, prefix: _, ...source } = options ?? {}
    this.rule = rule
    if (isShared(source)) {
      const name = source.node === undefined ? 'client' : 'node'
      if ('url' in source) throw new Error(`${store}: set either "${name}" or "url", not both`)
      assertOptions(store, source, { client: undefined, node: undefined })
      this.#source = { client: limiterOf(store, source) }
      assertValue(store, name, this.#client, GUARD_OPTIONS[name])
      assertStoreRule(store, this.#client, rule)
    } else {
      this.#source = new PooledClient(source)
    }
    const { changes, ownCounts, claims } = ruleStateOf(this.#client, rule)
    this.#changes = changes
    this.#ownCounts = ownCounts
    this.#claims = claims
  }

  get #client(): StoreLimiter {
    return this.#source.client
  }

  /**
   * Returns false if a limiter with another `identity` has just taken these keys. An application creates
   * its limiters at once. One that comes later is the same again: for the next request, or after a reload.
   */
  claim(prefix: string, identity: string): boolean {
    const claims = this.#claims
    if (claims.size === 0) queueMicrotask(() => claims.clear())
    if (!claims.has(prefix)) claims.set(prefix, identity)
    return claims.get(prefix) === identity
  }

  /**
   * Returns undefined if the limiter fails, the client has `onFailure: 'open'`, and `mayFailOpen`.
   *
   * @throws Error for any other failure, and for a check that the node rejects.
   */
  async check(check: Check | StepsCheck, mayFailOpen = true): Promise<NodeAnswer | undefined> {
    const answer = await this.#client.check(check).catch((error: unknown) => {
      throw publicError(error, warnings)
    })
    if (answer.failure === undefined) {
      if (answer.reason !== 'overloaded') return answer
      throw new UnavailableError('overloaded', 'The node has no room for more keys: raise keysMax.')
    }
    const { code, detail } = answer.failure
    if (code === 'unknown_rule') {
      const rule = ruleText(this.rule)
      warnings.everyMinute(`A store cannot count: add ${rule} to the rules of the nodes.`, rule)
    }
    if (!answer.allowed || !mayFailOpen) throw new UnavailableError(code, detail)
    reportUnlogged(answer, warnings)
    return undefined
  }

  /**
   * What a key has used after an admitted check with `usage`. Call it once for each answer.
   * `remaining` does not say that: in a split or beside a late owner, it describes only a share.
   *
   * A side of a large cluster may have no node with the counts of a key. Then this process counts. It
   * remembers the keys above `usedMax`, the limit of the library, so that they stay refused.
   */
  countAfter({ key, cost = 1 }: Step, answer: Decided, usedMax: number): WindowCount {
    const { consistency, limit, remaining, resetMs } = answer
    const used = answer.used ?? (consistency === 'exact' ? limit - remaining : undefined)
    const own = this.#ownCounts.get(key)
    if (used !== undefined) {
      if (used > usedMax) this.#setOwnCount(key, { used, resetMs }, true)
      else if (own?.isFromNode) this.#ownCounts.delete(key)
      return { used, resetMs }
    }
    const leftMs = (own?.endMs ?? 0) - Date.now()
    if (own !== undefined && leftMs > 0 && (own.isFromNode || resetMs > 0)) {
      own.used += cost
      return { used: own.used, resetMs: own.isFromNode ? leftMs : resetMs }
    }
    this.#ownCounts.delete(key)
    if (cost > 0) this.#setOwnCount(key, { used: cost, resetMs }, false)
    return { used: cost, resetMs }
  }

  /** @throws Error unless a node has executed it. */
  async refund(check: Check): Promise<void> {
    this.#lowerOwnCount(check)
    const { failure } = await this.#client.refund(check).catch((error: unknown) => {
      throw publicError(error, warnings)
    })
    if (failure !== undefined) throw new UnavailableError(failure.code, failure.detail)
  }

  /**
   * Returns whether a node has executed it. Failures and rejections are only warnings: callers often
   * do not wait, and an unhandled error would end the process.
   */
  async adjust(action: 'refund' | 'penalty', check: Check): Promise<boolean> {
    if (action === 'refund') this.#lowerOwnCount(check)
    const problem = await this.#client[action](check).then(
      ({ failure }) => failure?.detail,
      (error: unknown) => String(error),
    )
    if (problem === undefined) return true
    warnings.everyMinute(`A count may not be corrected. ${problem}`, 'adjust')
    return false
  }

  /**
   * Lets later checks of the key wait for this change. They use another connection, and would
   * overtake it.
   */
  async change(key: string, work: Promise<unknown>): Promise<void> {
    const all = Promise.allSettled([this.#changes.get(key), work]).then(() => {
      if (this.#changes.get(key) === all) this.#changes.delete(key)
    })
    this.#changes.set(key, all)
    await work
  }

  /** Resolves when the changes of the key that have begun are over. Undefined if there are none. */
  changesOf(key: string): Promise<unknown> | undefined {
    return this.#changes.get(key)
  }

  /** Closes the client, unless the application or another store uses it. */
  async close(): Promise<void> {
    await Promise.all(this.#changes.values())
    if (this.#source instanceof PooledClient) await this.#source.close()
  }

  #setOwnCount(key: string, { used, resetMs }: WindowCount, isFromNode: boolean): void {
    const counts = this.#ownCounts
    if (counts.size >= OWN_COUNTS_MAX && !counts.has(key))
      counts.delete(counts.keys().next().value as string)
    counts.set(key, { used, endMs: Date.now() + resetMs, isFromNode })
  }

  #lowerOwnCount({ key, cost = 1 }: Check): void {
    const count = this.#ownCounts.get(key)
    if (count === undefined) return
    count.used -= cost
    if (count.used <= 0) this.#ownCounts.delete(key)
  }
}
