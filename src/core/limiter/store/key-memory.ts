import type { DebtRings } from '../../../../crdt/fold.ts'
import { SliceDigest } from '../../../../crdt/slice-digest.ts'
import { type Column, SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { DatesColumn } from '../../../../crdt/use-dates.ts'
import type { KeyRows, Limit } from '../algorithms/limit-algorithm.ts'
import type { RefusedKeys } from '../fair/refused-keys.ts'
import type { ActorTable } from './actor-table.ts'
import { DirtyKeys } from './dirty-keys.ts'
import { Eviction } from './eviction.ts'
import { IssuedLeases } from './issued-leases.ts'
import { CREDIT, DEBT, KeyTable, NO_ROW } from './key-table.ts'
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
      keysMax,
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
    let debit = 0
    let credit = 0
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
