import type { DebtRings } from '../../../../crdt/fold.ts'
import { SliceDigest } from '../../../../crdt/slice-digest.ts'
import {
  type Column,
  oldestLive,
  SlicedCounters,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { DatesColumn } from '../../../../crdt/use-dates.ts'
import type { KeyRows, Limit } from '../algorithms/limit-algorithm.ts'
import type { RefusedKeys } from '../fair/refused-keys.ts'
import type { ActorTable } from './actor-table.ts'
import { DirtyKeys } from './dirty-keys.ts'
import { IssuedLeases } from './issued-leases.ts'
import { CREDIT, DEBT, HEAD, KeyTable, NO_ROW } from './key-table.ts'
import { KeyTimes } from './key-times.ts'
import { LostKeys } from './lost-keys.ts'
import type { LoweredLevels } from './lowered-levels.ts'
import { datedLimit, rowLayout } from './row-layout.ts'

export interface KeyMemoryOptions {
  /** Maximum number of table rows for this rule. */
  readonly keysMax: number
  readonly gossipIntervalMs: number
  /**
   * An early flush is requested when the unsent tokens of a key exceed this share of the smallest
   * burst.
   */
  readonly earlyFlushBurstShare: number
  readonly onFlushRequest?: () => void
}

/** What a token of a key costs during a partition. */
export interface KeyShare {
  readonly weight: number
  /** This side has the whole limit by now, so only earlier tokens have the weight. */
  readonly isLifted?: true
  /** No check has had the share since this time, at which all members were reachable. */
  readonly unusedSinceMs?: number
}

/** The memory of a key table. `row-layout.ts` describes a row. */
export class KeyMemory {
  /** The name of the table in messages. */
  readonly name: string
  readonly actors: ActorTable
  readonly table: KeyTable
  /** One for each limit. */
  readonly counters: SlicedCounters[]
  readonly digests: SliceDigest[]
  readonly dates: DatesColumn | undefined
  /** The counts whose changes `dates` records. */
  readonly datedCounters: SlicedCounters | undefined
  /** The rows as doubles. The table uses the same memory as words. */
  doubles: Float64Array
  readonly rowDoubles: number
  readonly dirtyKeys: DirtyKeys
  readonly issuedLeases = new IssuedLeases()
  readonly eviction: Eviction
  /** The share of the limit that each key has during a partition. */
  readonly partitionShares = new Map<number, KeyShare>()
  /** For each key with a share: how many tokens this node has admitted during the partition. */
  readonly admittedInPartition = new Map<number, number>()
  /** When a key got limits whose buckets have no room for all that its former ones have admitted. */
  readonly overfilledKeys: KeyTimes
  /** When a key last had no permit for a check. */
  readonly permitRefusals: KeyTimes
  refusedKeys: RefusedKeys | undefined
  /** Present while an adaptation lowers the limits. */
  loweredLevels: LoweredLevels | undefined
  /** The limits of each key, if the keys have different ones. */
  readonly limitWords: Column | undefined
  readonly gossipIntervalMs: number
  readonly #datesColumn: Column
  readonly #earlyFlushBurstShare: number
  #lastShare: KeyShare = { weight: 1 }
  sweepRow = 0
  /** The result of `KeyStore.levels`. */
  readonly levelsBuffer: Float64Array
  readonly #rows = {
    debits: [] as number[],
    credits: [] as number[],
    debts: undefined as DebtRings | undefined,
  }

  /** The slices of `limits` are those of all keys. All tables of a rule share `lostKeys`. */
  constructor(
    name: string,
    limits: readonly Limit[],
    actors: ActorTable,
    { keysMax, gossipIntervalMs, earlyFlushBurstShare, onFlushRequest }: KeyMemoryOptions,
    hasIndividualLimits = false,
    lostKeys = new LostKeys(keysMax),
  ) {
    const layout = rowLayout(limits, hasIndividualLimits)
    const { unsentTokensOffset, ringOffsets, limitsOffset, rowDoubles } = layout
    const stride = rowDoubles * 2
    this.name = name
    this.actors = actors
    this.eviction = new Eviction(
      lostKeys,
      limits.some(({ calendar }) => calendar !== undefined),
    )
    this.rowDoubles = rowDoubles
    this.table = new KeyTable(keysMax, stride, (grown) => this.#moveTo(grown))
    const { words } = this.table
    this.doubles = doublesOf(words)
    const unsentTokens = { words, offset: unsentTokensOffset, stride }
    this.dirtyKeys = new DirtyKeys(this.table, unsentTokens, onFlushRequest)
    this.counters = limits.map((limit, index) => {
      return new SlicedCounters(limit, { words, offset: ringOffsets[index] as number, stride })
    })
    const dated = datedLimit(limits)
    const dating = dated?.calendar?.dating
    this.#datesColumn = { words, offset: layout.datesOffset, stride }
    this.dates = dated && dating && new DatesColumn(dating, dated.sliceMs, this.#datesColumn)
    this.datedCounters = dated && this.counters[limits.indexOf(dated)]
    this.overfilledKeys = new KeyTimes(keysMax)
    this.permitRefusals = new KeyTimes(keysMax)
    this.levelsBuffer = new Float64Array(limits.length)
    this.digests = limits.map((limit) => new SliceDigest(limit))
    this.limitWords =
      limitsOffset === undefined ? undefined : { words, offset: limitsOffset, stride }
    this.gossipIntervalMs = gossipIntervalMs
    this.#earlyFlushBurstShare = earlyFlushBurstShare
  }

  #moveTo(words: Uint32Array): void {
    this.doubles = doublesOf(words)
    this.dirtyKeys.moveTo(words)
    for (const counters of this.counters) counters.moveTo(words)
    this.#datesColumn.words = words
    if (this.limitWords !== undefined) this.limitWords.words = words
  }

  /** A key with these limits requests an early flush when it has more unsent tokens. */
  flushTokens(limits: readonly Limit[]): number {
    let burst = Number.POSITIVE_INFINITY
    for (const { policy } of limits) burst = Math.min(burst, policy.burst)
    return burst * this.#earlyFlushBurstShare
  }

  removePartitionShare(key: number): void {
    if (this.partitionShares.delete(key)) this.admittedInPartition.delete(key)
  }

  /** All keys usually have the same share, so one object serves them. */
  setPartitionShare(key: number, weight: number): void {
    if (this.#lastShare.weight !== weight) this.#lastShare = { weight }
    this.partitionShares.set(key, this.#lastShare)
  }

  /** See `KeyStore.rows`. */
  rows(key: number): KeyRows {
    const { debits, credits } = this.#rows
    let hasDebts = false
    let [debit, credit] = [0, 0]
    for (let row = key; row !== NO_ROW; row = this.table.next(row)) {
      if (this.table.hasFlag(row, CREDIT)) credits[credit++] = row
      else debits[debit++] = row
      hasDebts ||= this.table.hasFlag(row, DEBT)
    }
    // Most keys have as many rows as the previous one. Emptying an array first would free its
    // memory and allocate it again.
    if (debits.length > debit) debits.length = debit
    if (credits.length > credit) credits.length = credit
    this.#rows.debts = hasDebts ? this.#debtRings() : undefined
    return this.#rows
  }

  #debtRings(): DebtRings {
    const { debits, credits } = this.#rows
    const isDebt = (row: number) => this.table.hasFlag(row, DEBT)
    return { taken: debits.filter(isDebt), returned: credits.filter(isDebt) }
  }
}

function doublesOf(words: Uint32Array): Float64Array {
  return new Float64Array(words.buffer, 0, words.length / 2)
}

/** Rows that an eviction examines before it chooses the least used key among them. */
export const EVICTION_SCAN_ROWS = 64

/** The keys and their possible usage. */
interface EvictionStore {
  readonly table: KeyTable
  readonly limits: readonly Limit[]
  readonly counters: readonly SlicedCounters[]
  ofKey(key: number): EvictionStore
  conservativeLevel(key: number, limit: number, nowMs: number): number
}

/**
 * Clock eviction without reference bits: the hand examines some rows and evicts the key that has
 * used the smallest share of its limits. A key that is being refused is never evicted, because it
 * would get its burst a second time. Among unused keys, those with the usage of an ended period go last.
 */
export class Eviction {
  readonly lostKeys: LostKeys
  readonly #hasQuota: boolean
  #clockHand = 0
  #evictedCount = 0

  constructor(lostKeys: LostKeys, hasQuota: boolean) {
    this.lostKeys = lostKeys
    this.#hasQuota = hasQuota
  }

  /** Records that the table has no room for counts of this key. */
  recordLoss(hi: number, lo: number, nowMs: number): void {
    if (this.#hasQuota) this.lostKeys.add(hi, lo, nowMs)
  }

  /** Number of keys evicted so far that had tokens in use, or the usage of an ended period. */
  get evictedCount(): number {
    return this.#evictedCount
  }

  /** The key to evict, except `excluded`; NO_ROW if there is none. */
  selectVictim(store: EvictionStore, excluded: number, nowMs: number): number {
    let victim = NO_ROW
    let least = Number.POSITIVE_INFINITY
    const rows = store.table.highWaterRow
    const oldest = this.#hasQuota ? oldestReportedSlices(store, nowMs) : NO_SLICES
    for (let step = 0; step < Math.min(EVICTION_SCAN_ROWS, rows); step++) {
      this.#clockHand = this.#clockHand + 1 < rows ? this.#clockHand + 1 : 0
      if (this.#clockHand === excluded || !store.table.hasFlag(this.#clockHand, HEAD)) continue
      // Only a key that holds nothing is a better choice now. That is cheaper to rule out than a level.
      if (least === 0 && hasCountsFrom(store, this.#clockHand, oldest)) continue
      const used = usedShare(store.ofKey(this.#clockHand), this.#clockHand, nowMs)
      if (used === 0 && !hasCountsFrom(store, this.#clockHand, oldest)) return this.#clockHand
      if (used >= least) continue
      least = used
      victim = this.#clockHand
    }
    if (victim === NO_ROW) return victim
    this.#evictedCount += 1
    this.recordLoss(store.table.hi(victim), store.table.lo(victim), nowMs)
    return victim
  }
}

const NO_SLICES: readonly undefined[] = []

/** For each quota, the oldest slice that can count its ended period. With billing days, any slice can. */
function oldestReportedSlices({ limits }: EvictionStore, nowMs: number): (number | undefined)[] {
  return limits.map((limit) => {
    if (limit.calendar === undefined) return undefined
    const current = sliceAt(limit, nowMs)
    return limit.calendar.billing === undefined ? current - 1 : oldestLive(limit, current)
  })
}

function hasCountsFrom(
  { table, counters }: EvictionStore,
  key: number,
  oldest: readonly (number | undefined)[],
): boolean {
  for (let limit = 0; limit < oldest.length; limit++) {
    const slice = oldest[limit]
    if (slice === undefined) continue
    for (let row = key; row !== NO_ROW; row = table.next(row)) {
      if ((counters[limit] as SlicedCounters).isLive(row, slice)) return true
    }
  }
  return false
}

/** Used share of the burst, the maximum of all limits; infinite if no token is left. */
function usedShare(store: EvictionStore, key: number, nowMs: number): number {
  let share = 0
  for (let limit = 0; limit < store.limits.length; limit++) {
    const { capacityUnits, tokenUnits } = store.limits[limit] as Limit
    const level = store.conservativeLevel(key, limit, nowMs)
    if (level + tokenUnits > capacityUnits) return Number.POSITIVE_INFINITY
    share = Math.max(share, level / capacityUnits)
  }
  return share
}
