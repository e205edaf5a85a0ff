import type { KeyStore } from './key-store.ts'
import { HEAD } from './key-table.ts'

/**
 * Tables that are not needed any more. Their keys are removed in small steps, because each row
 * belongs to an actor whose number must become free.
 */
export class RemovedTables {
  readonly #stores: KeyStore[] = []

  add(store: KeyStore): void {
    this.#stores.push(store)
  }

  /** Reads at most `rowsMax` rows. */
  sweep(rowsMax: number, nowMs: number): void {
    const [store] = this.#stores
    if (store === undefined) return
    for (let step = 0; step < rowsMax && store.table.keyCount > 0; step++) {
      const row = store.nextRow()
      if (store.table.hasFlag(row, HEAD)) store.removeKey(row, nowMs)
    }
    if (store.table.keyCount === 0) this.#stores.shift()
  }
}
