import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import { mayBeNear } from '../../limiter/overshoot/nearness.ts'
import { HEAD } from '../../limiter/store/key-table.ts'

interface NearKey {
  readonly key: KeyHash
  readonly rule: string
}

/** The work of one tick: for a scan of all keys, and afterwards for the review of the listed ones. */
const SCAN_ROWS_PER_TICK = 8_192
const REVIEWED_KEYS_PER_TICK = 32

export interface NearKeysOptions {
  readonly limiter: Limiter
  readonly isOwned: (hashHi: number) => boolean
  /** Called when a key enters or leaves the list. */
  readonly onChange: (id: number) => void
  readonly keysMax: number
}

/**
 * The keys of this owner that are near a limit. The list may have too many keys, which only costs
 * forwards. But it must lack none, so it begins with a scan of all counts.
 */
export class NearKeys {
  readonly #options: NearKeysOptions
  readonly #keys = new Map<number, NearKey>()
  /** Listed keys whose level does not show whether they are near. Reviews skip them. */
  readonly #pinned = new Set<number>()
  #scan: Iterator<NearKey | undefined> | undefined
  #review = this.#keys.values()
  /** Each new key adds two reviews, so the list shrinks as fast as it can grow. */
  #dueReviews = 0
  /** When a key did not fit into the list. It can never be complete then. */
  overflowMs: number | undefined

  constructor(options: NearKeysOptions) {
    this.#options = options
    this.#scan = ownedKeys(options)
  }

  get isComplete(): boolean {
    return this.#scan === undefined && this.overflowMs === undefined
  }

  has(id: number): boolean {
    return this.#keys.has(id)
  }

  ids(): Iterable<number> {
    return this.#keys.keys()
  }

  /** Lists the key until `remove` is called, or until it has got its tokens back. */
  add(key: KeyHash, rule: string, nowMs: number): void {
    const id = keyId(key)
    if (this.#keys.has(id)) return
    if (this.#keys.size >= this.#options.keysMax) {
      this.overflowMs ??= nowMs
      return
    }
    this.#keys.set(id, { key, rule })
    this.#dueReviews += 2
    this.#options.onChange(id)
  }

  /** Lists the key until `remove` is called, whatever its level is. */
  pin(key: KeyHash, rule: string, nowMs: number): void {
    this.add(key, rule, nowMs)
    if (this.has(keyId(key))) this.#pinned.add(keyId(key))
  }

  remove(key: KeyHash): void {
    const id = keyId(key)
    this.#pinned.delete(id)
    if (this.#keys.delete(id)) this.#options.onChange(id)
  }

  tick(nowMs: number): void {
    if (this.#scan === undefined) this.#reviewSome(nowMs)
    for (let rows = 0; rows < SCAN_ROWS_PER_TICK && this.#scan !== undefined; rows++) {
      const { done, value } = this.#scan.next()
      if (done) this.#scan = undefined
      else if (value && this.#mayBeNear(value, nowMs)) this.add(value.key, value.rule, nowMs)
    }
  }

  /** Removes keys that have got their tokens back without a further check. */
  #reviewSome(nowMs: number): void {
    const most = Math.min(SCAN_ROWS_PER_TICK, REVIEWED_KEYS_PER_TICK + this.#dueReviews)
    this.#dueReviews = 0
    for (let keys = 0; keys < most; keys++) {
      const { value } = this.#review.next()
      if (value === undefined) {
        this.#review = this.#keys.values()
        return
      }
      if (!this.#mayBeNear(value, nowMs)) this.remove(value.key)
    }
  }

  #mayBeNear({ key, rule }: NearKey, nowMs: number): boolean {
    if (this.#pinned.has(keyId(key))) return true
    const tables = this.#options.limiter.tablesOf(rule)
    return tables !== undefined && mayBeNear(tables, key, nowMs)
  }
}

/** Yields once for each row of the rules with `overshoot`: its key if this node owns it. */
function* ownedKeys({ limiter, isOwned }: NearKeysOptions): Iterator<NearKey | undefined> {
  for (const { rule } of limiter.rules) {
    if (rule.overshoot === undefined) continue
    for (const { table } of limiter.tablesOf(rule.name)?.stores ?? []) {
      for (let row = 0; row < table.highWaterRow; row++) {
        const isWanted = table.hasFlag(row, HEAD) && isOwned(table.hi(row))
        yield isWanted
          ? { key: { hi: table.hi(row), lo: table.lo(row) }, rule: rule.name }
          : undefined
      }
    }
  }
}
