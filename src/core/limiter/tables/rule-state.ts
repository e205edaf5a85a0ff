import { KEY_RULE_BYTES_MAX } from '../../../../crdt/counts.ts'
import { adjust } from '../adjustments/adjustment.ts'
import { hasPermits } from '../adjustments/permits.ts'
import { decide, type PartitionLimit, UNPARTITIONED } from '../admission.ts'
import { setBillingDay } from '../algorithms/billing-window.ts'
import type { CalendarSource } from '../algorithms/calendars.ts'
import { type TableRow, usedElsewhere } from '../changes/use-elsewhere.ts'
import type { CounterAdjustment } from '../check.ts'
import type { Decision } from '../decision.ts'
import { type KeyHash, KeyHasher, type KeyListener } from '../key-hash.ts'
import {
  AUTOMATIC_TOKENS_MIN,
  automaticTokensMax,
  isDivisible,
  isLeasable,
  issueLease,
  type LeaseRequest,
} from '../leasing.ts'
import { decideFromNowOn } from '../level/take-over.ts'
import type { Limit } from '../limit.ts'
import {
  NO_OVERSHOOT,
  type OvershootLimits,
  overshootLimitsOf,
  smallestBurst,
} from '../overshoot/overshoot-limits.ts'
import { DEFAULT_ON_PARTITION, type LimitPolicy, type Rule } from '../policy.ts'
import { SELF } from '../store/actor-table.ts'
import { removeExpired } from '../store/expiry.ts'
import type { KeyMemoryOptions } from '../store/key-memory.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { inOrder, orderBetween } from './limit-roles.ts'
import { limitsName } from './limits-name.ts'
import { canHaveSharedTables } from './shared-table.ts'
export interface RuleStateOptions extends KeyMemoryOptions, CalendarSource {
  /** Secret key of the key hashes; the same on all nodes of a cluster. */
  readonly hashKey: KeyHash
  readonly onKey?: KeyListener | undefined
  /** The region of this node. */
  readonly region?: string | undefined
}

/** The tables of a rule, if there are several. */
export interface KeyTables {
  /**
   * Moves the key to the limits of `store`, unless it has them already. Called before this node decides
   * a check of the key. Returns the store that decides it: `store`, or one that also has a history.
   */
  claim(store: KeyStore, key: KeyHash, nowMs: number): KeyStore
  /** Changes nothing. The store that `claim` would return, if the key has these limits already. */
  presentStore(store: KeyStore, key: KeyHash): KeyStore | undefined
  /** The store by which this node decides the key at present, whatever its limits are. */
  storeOf(key: KeyHash): KeyStore | undefined
  /** The key in all tables except that of `store`. */
  otherRows(store: KeyStore, key: KeyHash): readonly TableRow[]
  /** All tables that may have keys. That includes replaced ones, which `otherRows` does not see. */
  readonly stores: readonly KeyStore[]
  /** Moves the key out of replaced tables. */
  completeCopy(key: KeyHash, nowMs: number): void
}

/**
 * A counter in use: its limits, the hasher of its keys, and its key store.
 *
 * A counter is what the core knows as a `Rule`: a name, and limits that are counted for each key. A
 * rule of the rules file has one counter, and further ones for its tiers and overrides, for
 * example.
 */
export class RuleState {
  readonly rule: Rule
  readonly store: KeyStore
  readonly costMax: number
  /** Whether an admission says how long to wait. */
  readonly isShaping: boolean
  /** Whether an admission takes a permit of a `concurrency` limit. */
  readonly hasPermits: boolean
  /** Whether other nodes may hold leases of the rule's keys. */
  readonly allowsLeases: boolean
  /** False if the owner decides each check. */
  readonly hasOvershoot: boolean
  readonly overshootLimits: OvershootLimits
  /** The limit with the smallest burst. An answer shows it while the key is far from its limits. */
  readonly shownIndex: number
  /** Whether regions hold allotments of the keys (`regions: lease`). */
  readonly hasAllotments: boolean
  /** Whether each region counts the keys by itself (`regions: each`). */
  readonly isPerRegion: boolean
  /** Whether only keys that have run into a limit get a share in a split (`on_partition: fair`). */
  readonly isFair: boolean
  /** Undefined while the rule has only one table. */
  tables: KeyTables | undefined
  readonly #hasher: KeyHasher
  #limitsName: string | undefined
  #limitsId: number | undefined

  constructor(rule: Rule, store: KeyStore, hasher: KeyHasher) {
    const { limits } = store
    this.rule = rule
    this.store = store
    this.isShaping = limits.some((limit) => limit.isShaping)
    this.hasPermits = hasPermits(limits)
    this.isPerRegion = rule.regions === 'each'
    this.hasAllotments = rule.regions === 'lease' && rule.limits.every(isDivisible)
    const { onPartition = DEFAULT_ON_PARTITION } = rule
    this.isFair = onPartition === 'fair' && rule.regions === undefined && !rule.isInternal
    const wantsLeases = rule.leases ?? (!rule.isInternal && isFast(rule, limits))
    this.allowsLeases = wantsLeases && !this.isPerRegion && limits.every(isLeasable)
    this.costMax = smallestBurst(rule.limits)
    const needsOwner = this.isShaping || this.hasPermits || rule.regions !== undefined
    this.overshootLimits =
      needsOwner || rule.limits.some(isShortFirstHit) ? NO_OVERSHOOT : overshootLimitsOf(rule)
    this.hasOvershoot = this.overshootLimits.total > 0
    this.shownIndex = rule.limits.findIndex(({ burst }) => burst === this.costMax)
    this.#hasher = hasher
  }

  /**
   * This node decides the key by these limits from now on. Returns the store that does. Must be called
   * before a check of the key is decided.
   */
  claim(key: KeyHash, nowMs: number): KeyStore {
    const { store, tables } = this
    return tables === undefined ? store : tables.claim(store, key, nowMs)
  }

  /** The store that decides the key, if this node decides it by these limits at present. */
  presentStore(key: KeyHash): KeyStore | undefined {
    const { store, tables } = this
    if (tables !== undefined) return tables.presentStore(store, key)
    const row = store.table.find(key.hi, key.lo)
    return row !== NO_ROW && store.table.hasFlag(row, ACTING) ? store : undefined
  }

  isDeciding(key: KeyHash): boolean {
    return this.presentStore(key) !== undefined
  }

  /** Call it before a check or an adjustment that has a billing day. `takesTokens`: it may need a row. */
  setBillingDay(key: KeyHash, billingDay: number, takesTokens: boolean, nowMs: number): void {
    const store = this.claim(key, nowMs)
    const { hi, lo } = key
    const row = takesTokens ? store.ensureKey(hi, lo, SELF, nowMs) : store.table.find(hi, lo)
    if (row === NO_ROW) return
    decideFromNowOn(store, row, nowMs)
    setBillingDay(store, row, billingDay)
  }

  /** Removes expired entries. Checks at most `rowsMax` rows. */
  sweep(rowsMax: number, nowMs: number, reachesAll?: boolean): void {
    removeExpired(this.store, rowsMax, nowMs, reachesAll)
  }

  /** The name for a node that does not know the limits of the counter. It includes them if they fit. */
  nameWithLimits(): string {
    const { name, limits, isInternal } = this.rule
    if (isInternal || this.store.isShared || !canHaveSharedTables(name)) return name
    this.#limitsName ??= limitsName(name, limits)
    return this.#limitsName.length <= KEY_RULE_BYTES_MAX ? this.#limitsName : name
  }

  /** A fingerprint of the limits, which is equal on all nodes. */
  get limitsId(): number {
    this.#limitsId ??= NAME_HASHER.hash(limitsName('', this.rule.limits)).hi
    return this.#limitsId
  }

  hash(key: string): KeyHash {
    return this.#hasher.hash(key)
  }

  /**
   * `cost` is an integer in `[0, costMax]`; `partitionLimit` says how much of the limit this node
   * may admit.
   */
  decide(
    key: KeyHash,
    cost: number,
    nowMs: number,
    partitionLimit: PartitionLimit = UNPARTITIONED,
  ): Decision {
    return decide(this.claim(key, nowMs), key, cost, partitionLimit, nowMs)
  }

  /** Issues a lease of a key that this node has just decided by the full limits. */
  issueLease(key: KeyHash, request: LeaseRequest, nowMs: number): ReturnType<typeof issueLease> {
    return this.allowsLeases ? issueLease(this.claim(key, nowMs), key, request, nowMs) : undefined
  }

  /**
   * Applies an adjustment, which no limit refuses.
   *
   * An `undo` without `ageMs` takes back a decision that came too late for its client. If the key
   * has got other limits since then, the `undo` does not bring back the former ones. Its answer is
   * ignored.
   */
  adjust(
    action: CounterAdjustment,
    key: KeyHash,
    cost: number,
    nowMs: number,
    ageMs?: number,
    isSettlement?: boolean,
  ): Decision {
    const isLate = action === 'undo' && ageMs === undefined && !this.isDeciding(key)
    const store = (isLate ? this.tables?.storeOf(key) : undefined) ?? this.claim(key, nowMs)
    const others = this.tables?.otherRows(store, key) ?? []
    return adjust(store, others, action, key, cost, nowMs, ageMs, isSettlement)
  }

  /**
   * Tokens in use for each limit, rounded up. Does not change by which limits this node decides the
   * key.
   */
  useOf(key: KeyHash, nowMs: number): readonly number[] {
    return this.exactUseOf(key, nowMs).map(Math.ceil)
  }

  exactUseOf(key: KeyHash, nowMs: number): readonly number[] {
    const present = this.presentStore(key)
    const store = present ?? this.store
    const row = store.table.find(key.hi, key.lo)
    const others = present === undefined ? (this.tables?.otherRows(store, key) ?? []) : []
    // The counts stay in the order of former limits until this node decides the key.
    const order =
      row === NO_ROW || store.roles === undefined
        ? undefined
        : orderBetween(store, store.roles, store.ofKey(row).roles)
    const counted = order === undefined ? store : store.withLimits(inOrder(store.limits, order))
    return this.rule.limits.map((_, index) => {
      const limit = store.limits[index] as Limit
      const level =
        present === undefined
          ? counted.replicatedLevel(
              row,
              order?.indexOf(index) ?? index,
              nowMs,
              usedElsewhere(limit, others, nowMs),
            )
          : present.level(row, index, nowMs)
      return level / limit.tokenUnits
    })
  }
}

/** Whether automatic leases can be large enough to save forwards. */
function isFast(rule: Rule, limits: readonly Limit[]): boolean {
  return rule.limits.every((_, index) => {
    return automaticTokensMax(limits[index] as Limit) >= AUTOMATIC_TOKENS_MIN
  })
}

/** Such a window may end before the report arrives that has opened it. The owner would open it too late. */
export function isShortFirstHit({ rate, algorithm }: LimitPolicy): boolean {
  const opensOnFirstHit = algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit'
  return opensOnFirstHit && rate.periodMs < 60_000
}

const NAME_HASHER = new KeyHasher({ hi: 0, lo: 0 })
