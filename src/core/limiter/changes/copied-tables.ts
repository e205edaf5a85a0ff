import type { KeyHash } from '../key-hash.ts'
import { noteLastUse } from '../level/take-over.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, HEAD, NO_ROW } from '../store/key-table.ts'
import { copyCounts } from './inherited-counts.ts'
import { lastUseMs } from './use-elsewhere.ts'

interface CopiedTable {
  readonly source: KeyStore
  /** The table of the rule that has replaced it. */
  readonly target: KeyStore
}

/**
 * Tables whose keys are being copied into another table. This happens when peers load new limits
 * first: this node keeps their counts in an extra table, and moves them into the rule's own table
 * once it has the same limits. It also happens when new limits need another number of the same slices.
 */
export class CopiedTables {
  #tables: readonly CopiedTable[] = []

  get sources(): readonly KeyStore[] {
    return this.#tables.map(({ source }) => source)
  }

  get size(): number {
    return this.#tables.length
  }

  add(source: KeyStore, target: KeyStore): void {
    this.#tables = [...this.#tables, { source, target }]
  }

  isTarget(store: KeyStore): boolean {
    return this.#tables.some(({ target }) => target === store)
  }

  /** Copies one key, which is used now. */
  copyKey(key: KeyHash, nowMs: number): void {
    for (const table of this.#tables) copyKey(table, key, nowMs)
  }

  /**
   * Copies some keys of each table, and forgets empty tables. Returns whether it has forgotten a
   * table.
   */
  sweep(rowsMax: number, nowMs: number): boolean {
    for (const copied of this.#tables) {
      const { table } = copied.source
      for (let step = 0; step < rowsMax && table.keyCount > 0; step++) {
        const row = copied.source.nextRow()
        if (table.hasFlag(row, HEAD))
          copyKey(copied, { hi: table.hi(row), lo: table.lo(row) }, nowMs)
      }
    }
    const left = this.#tables.filter(({ source }) => {
      return source.table.keyCount > 0 || this.isTarget(source)
    })
    const isChanged = left.length < this.#tables.length
    this.#tables = left
    return isChanged
  }
}

function copyKey({ source, target }: CopiedTable, key: KeyHash, nowMs: number): void {
  const row = source.table.find(key.hi, key.lo)
  if (row === NO_ROW) return
  copyCounts(source, key, target, key, nowMs)
  const share = source.partitionShare(row)
  const copy = target.table.find(key.hi, key.lo)
  if (copy !== NO_ROW && !target.table.hasFlag(copy, ACTING)) {
    noteLastUse(target, copy, Math.max(lastUseMs(source, row, nowMs), target.bucketTimeMs(copy, 0)))
    if (share !== undefined) target.setPartitionMultiplier(copy, share.weight)
  }
  source.removeKey(row, nowMs)
}
