import type { CountsBlock } from '../../../../crdt/counts.ts'
import { oldestLive, SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { levelWorth, reportedWorth } from '../store/eviction.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/** Entries of one key that are added up. Each of them repeats the sum, so it must be short. */
const ENTRIES_MAX = 64

const [DEBITS, CREDITS] = [0, 1]
const ROWS = { debits: [DEBITS], credits: [CREDITS] }

/** Says what a key would be worth with received counts for which a full table has no rows: see `eviction.ts`. */
export class ReceivedWorth {
  readonly #store: KeyStore
  readonly #numbers: readonly number[]
  /** For each limit, the sums of the entries. */
  readonly #sums: readonly SlicedCounters[]

  /** `numbers`: this node's numbers of the actors of the message. Negative if their entries are ignored. */
  constructor(store: KeyStore, numbers: readonly number[]) {
    this.#store = store
    this.#numbers = numbers
    this.#sums = store.counters.map(({ slicing }) => new SlicedCounters(slicing, 2))
  }

  /**
   * The entry at `at`, and those of the same key that follow it. No token may count twice, or two keys could
   * evict each other for ever. So entries that `overlap` the stored rows are not added to them.
   */
  of(key: number, block: CountsBlock, at: number, overlap: boolean, nowMs: number): number {
    const store = this.#store
    this.#startWith(overlap ? NO_ROW : key, nowMs)
    this.#addEntries(key, block, at, nowMs)
    const { limits } = key === NO_ROW ? store : store.ofKey(key)
    let worth = reportedWorth(limits, this.#sums, ROWS.debits, nowMs)
    for (const [index, limit] of limits.entries()) {
      const sums = this.#sums[index] as SlicedCounters
      const level = limit.algorithm.fold(limit, sums, ROWS, nowMs, undefined, 0)
      worth = Math.max(worth, levelWorth(limit, level))
    }
    // A key with much usage also needs the row that gives its tokens back.
    return key === NO_ROW ? worth : Math.max(worth, store.eviction.worthOf(store, key, nowMs))
  }

  #startWith(key: number, nowMs: number): void {
    const { debits, credits } = this.#store.ownRows(key)
    for (const [index, sums] of this.#sums.entries()) {
      sums.clear(DEBITS)
      sums.clear(CREDITS)
      if (key === NO_ROW) continue
      const counters = this.#store.counters[index] as SlicedCounters
      const current = sliceAt(sums.slicing, nowMs)
      for (let slice = oldestLive(sums.slicing, current); slice <= current; slice++) {
        sums.add(DEBITS, slice, counters.sum(debits, slice))
        sums.add(CREDITS, slice, counters.sum(credits, slice))
      }
    }
  }

  #addEntries(key: number, { base, entries }: CountsBlock, at: number, nowMs: number): void {
    const { table, actors } = this.#store
    for (let cursor = at, left = ENTRIES_MAX; left > 0; left--) {
      if (entries[cursor] !== entries[at] || entries[cursor + 1] !== entries[at + 1]) return
      const actor = this.#numbers[entries[cursor + 2] as number] ?? -1
      const isNew = actor >= 0 && table.findActorRow(key, actor) === NO_ROW
      const ring = isNew && actors.isCredit(actor) ? CREDITS : DEBITS
      cursor += 3
      for (const [index, sums] of this.#sums.entries()) {
        const first = (base[index] as number) + (entries[cursor++] as number)
        const end = first + (entries[cursor++] as number)
        const current = sliceAt(sums.slicing, nowMs)
        const oldest = oldestLive(sums.slicing, current)
        for (let slice = first; slice < end; slice++, cursor++) {
          if (isNew && slice >= oldest && slice <= current + 1)
            sums.add(ring, slice, entries[cursor] as number)
        }
      }
    }
  }
}
