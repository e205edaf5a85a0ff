import type { CountsBlock } from '../../../../crdt/counts.ts'
import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { applyLateCounts, beforeMerge } from '../level/late-counts.ts'
import { removeOverlaps } from '../store/compaction.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { mergeDates } from './merge-dates.ts'

interface Entry {
  readonly actor: number
  readonly block: CountsBlock
  readonly at: number
}

/**
 * Received entries of one key that overlap its rows, because sender and receiver have different
 * summaries. They are merged together: only their sum shows whether they contain new tokens.
 */
export class OverlappingEntries {
  readonly store: KeyStore
  readonly key: number
  readonly isCredit: boolean
  /** Entries for which `merge` had no room. */
  dropped = 0
  readonly #entries: Entry[] = []

  constructor(store: KeyStore, key: number, isCredit: boolean) {
    this.store = store
    this.key = key
    this.isCredit = isCredit
  }

  belongTo(hi: number, lo: number, isCredit: boolean): boolean {
    const { table } = this.store
    return isCredit === this.isCredit && table.hi(this.key) === hi && table.lo(this.key) === lo
  }

  add(actor: number, block: CountsBlock, at: number): void {
    this.#entries.push({ actor, block, at })
  }

  /** Also corrects the acting owner's bucket. Returns the new tokens, by the limit with the most. */
  merge(makeRoom: (block: CountsBlock, at: number) => void, nowMs: number): number {
    const { key, isCredit } = this
    const isActing = this.store.table.hasFlag(key, ACTING)
    const store = isActing ? this.store.ofKey(key) : this.store
    const before = store.limits.map((_, index) => ({
      tokens: this.#tokens(index, nowMs),
      levels: isActing ? beforeMerge({ store, row: key }, index, nowMs) : undefined,
    }))
    for (const entry of this.#entries) {
      if (store.table.findActorRow(key, entry.actor) === NO_ROW) makeRoom(entry.block, entry.at)
      this.#addRow(entry, nowMs)
    }
    removeOverlaps(store, key, nowMs)
    let most = 0
    for (const [index, { tokens, levels }] of before.entries()) {
      const added = this.#tokens(index, nowMs) - tokens
      if (added > 0 && levels) applyLateCounts(levels, { tokens: added, isCredit }, nowMs)
      most = Math.max(most, added)
    }
    return most
  }

  #addRow({ actor, block, at }: Entry, nowMs: number): void {
    const { base, entries } = block
    const row = this.store.ensureActorRowIfRoom(this.key, actor)
    if (row === NO_ROW) this.dropped += 1
    else mergeDates(this.store, row, block, at, nowMs)
    for (let index = 0, cursor = at + 3; row !== NO_ROW && index < base.length; index++) {
      const first = (base[index] as number) + (entries[cursor++] as number)
      const end = first + (entries[cursor++] as number)
      const { slicing } = this.store.counters[index] as SlicedCounters
      const oldest = oldestLive(slicing, sliceAt(slicing, nowMs))
      for (let slice = first; slice < end; slice++, cursor++)
        if (slice >= oldest) this.store.raiseCount(row, index, slice, entries[cursor] as number)
    }
  }

  #tokens(index: number, nowMs: number): number {
    const { debits, credits } = this.store.rows(this.key)
    const counters = this.store.counters[index] as SlicedCounters
    const current = sliceAt(counters.slicing, nowMs)
    let tokens = 0
    for (let slice = oldestLive(counters.slicing, current); slice <= current + 1; slice++)
      tokens += counters.sum(this.isCredit ? credits : debits, slice)
    return tokens
  }
}
