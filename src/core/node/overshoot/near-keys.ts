import { STEP_ROWS_MAX, type WorkBudget } from '../../../../cluster/scheduler/work-budget.ts'
import type { UsedUp } from '../../limiter/fair/used-up.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import type { KeyLevel } from '../../limiter/overshoot/key-level.ts'
import type { OwnersWord } from '../../limiter/overshoot/owners-word.ts'
import { HEAD } from '../../limiter/store/key-table.ts'

/** The near keys of all owners together. Each node has a copy of them. */
export const NEAR_KEYS_MAX = 262_144

/** The level of a busy key, under the limits with this fingerprint. */
export interface ListedLevel extends KeyLevel {
  readonly limitsId: number
}

/** What a list says about a key. Peers forward a near key, and admit a busy one by its level. */
export type Listing = 'near' | ListedLevel

export interface KeyOfRule {
  readonly key: KeyHash
  /** The name may include limits. */
  readonly rule: string
}

/** What an owner keeps about a key while it is near. */
export interface NearKey {
  /** It is not known which limits the key has. So a review judges it by all that it may have. */
  isPinned: boolean
  /** The key stays near until this time, whatever its level is. */
  keptUntilMs: number
  /** It ends with the entry, because peers then get new permissions. */
  word: OwnersWord | undefined
}

interface ListedKey extends KeyOfRule, NearKey {
  readonly listing: Listing
  usedUp: UsedUp | undefined
}

/** Each tick without a scan reviews so many listed keys, and two more for each new one. */
const REVIEWED_KEYS_PER_TICK = 32

export interface NearKeysOptions {
  readonly limiter: Limiter
  readonly budget: WorkBudget
  readonly isOwned: (hashHi: number) => boolean
  /** What the list has to say about a key now. Undefined: nothing. */
  readonly listingOf: (key: KeyOfRule, isPinned: boolean, nowMs: number) => Listing | undefined
  readonly onChange: (id: number) => void
  readonly keysMax: () => number
}

/**
 * The keys of this owner that are near a limit, or busy. The list may have too many keys, which only costs
 * forwards. But it must lack none, so the owner scans all counts when it gets keys.
 */
export class NearKeys {
  readonly #options: NearKeysOptions
  readonly #keys = new Map<number, ListedKey>()
  #scan: Iterator<KeyOfRule | undefined> | undefined
  #review = this.#keys.values()
  /** Each new key adds two reviews, so the list shrinks as fast as it can grow. */
  #dueReviews = 0
  /** When a key did not fit into the list. It can never be complete then. */
  overflowMs: number | undefined

  constructor(options: NearKeysOptions) {
    this.#options = options
  }

  get isScanning(): boolean {
    return this.#scan !== undefined
  }

  scan(): void {
    // Another owner may have given permissions in between.
    for (const listed of this.#keys.values()) listed.word = undefined
    this.#scan = ownedKeys(this.#options)
  }

  get(id: number): Listing | undefined {
    return this.#keys.get(id)?.listing
  }

  ids(): Iterable<number> {
    return this.#keys.keys()
  }

  /** Has no effect on a key that is pinned or kept. */
  set({ key, rule }: KeyOfRule, listing: Listing | undefined, nowMs: number): void {
    const id = keyId(key)
    const known = this.#keys.get(id)
    if (known?.listing === listing || (known && (known.isPinned || nowMs < known.keptUntilMs)))
      return
    if (known === undefined && this.#keys.size >= this.#options.keysMax()) {
      this.overflowMs ??= nowMs
      return
    }
    if (listing === undefined) this.#keys.delete(id)
    else
      this.#keys.set(id, {
        key,
        rule,
        listing,
        isPinned: false,
        keptUntilMs: 0,
        usedUp: undefined,
        word: undefined,
      })
    if (known === undefined) this.#dueReviews += 2
    this.#options.onChange(id)
  }

  /** Undefined unless the key is near. */
  near(key: KeyHash): NearKey | undefined {
    const listed = this.#keys.get(keyId(key))
    return listed?.listing === 'near' ? listed : undefined
  }

  usedUp(id: number): UsedUp | undefined {
    return this.#keys.get(id)?.usedUp
  }

  /** For a near key. */
  setUsedUp(id: number, usedUp: UsedUp | undefined): void {
    const listed = this.#keys.get(id)
    if (listed === undefined || listed.usedUp?.untilMs === usedUp?.untilMs) return
    listed.usedUp = usedUp
    this.#options.onChange(id)
  }

  /** Brings the entry of an own key up to date. */
  review(ofRule: KeyOfRule, nowMs: number): void {
    const known = this.#keys.get(keyId(ofRule.key))
    if ((known && nowMs < known.keptUntilMs) || !this.#options.isOwned(ofRule.key.hi)) return
    const listing = this.#options.listingOf(known ?? ofRule, known?.isPinned === true, nowMs)
    if (known && listing === undefined) known.isPinned = false
    this.set(known ?? ofRule, listing, nowMs)
  }

  /** Call it when no peer takes this node for the owner of its former keys any more. */
  dropFormerKeys(): void {
    for (const [id, { key }] of this.#keys) {
      if (this.#options.isOwned(key.hi)) continue
      this.#keys.delete(id)
      this.#options.onChange(id)
    }
  }

  tick(nowMs: number): void {
    if (this.#scan === undefined) this.#reviewSome(nowMs)
    else this.#scanSome(nowMs)
  }

  #scanSome(nowMs: number): void {
    const rowsMax = this.#options.budget.take('near keys', nowMs)
    for (let rows = 0; rows < rowsMax && this.#scan !== undefined; rows++) {
      const { done, value } = this.#scan.next()
      if (done) this.#scan = undefined
      else if (value) this.review(value, nowMs)
    }
  }

  /** Updates keys that have got tokens back without a further check. */
  #reviewSome(nowMs: number): void {
    const most = Math.min(2 * STEP_ROWS_MAX, REVIEWED_KEYS_PER_TICK + this.#dueReviews)
    this.#dueReviews = 0
    for (let keys = 0; keys < most; keys++) {
      const { value } = this.#review.next()
      if (value === undefined) {
        this.#review = this.#keys.values()
        return
      }
      this.review(value, nowMs)
    }
  }
}

/** Yields once for each row of the rules with `overshoot`: its key if this node owns it. */
function* ownedKeys({ limiter, isOwned }: NearKeysOptions): Iterator<KeyOfRule | undefined> {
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
