import { reserve } from './reserved-memory.ts'

const DAY_MS = 86_400_000
/** After as many losses as a table has rows, 3% of the other keys seem lost, too. */
const CELLS_PER_ROW = 8
const CELLS_PER_KEY = 3

/**
 * The keys of a rule whose counts of a quota did not fit into a full table. Without it, such a key would look
 * like one that has used nothing. Only this process knows them.
 *
 * It is a Bloom filter, so it never misses a key. Each cell has the day after its last loss instead of a bit,
 * so later periods are trusted again. It takes no memory before the first loss.
 */
export class LostKeys {
  readonly #cells: number
  #days: Uint16Array | undefined

  constructor(keysMax: number) {
    this.#cells = Math.max(1_024, keysMax) * CELLS_PER_ROW
  }

  add(hi: number, lo: number, nowMs: number): void {
    this.#days ??= reserve(Uint16Array, this.#cells)
    const day = Math.floor(nowMs / DAY_MS) + 1
    for (let probe = 0; probe < CELLS_PER_KEY; probe++) {
      const cell = this.#cellOf(hi, lo, probe)
      this.#days[cell] = Math.max(day, this.#days[cell] as number)
    }
  }

  /** Whether the key may have lost counts at this time or later. */
  hasSince(hi: number, lo: number, sinceMs: number): boolean {
    if (this.#days === undefined) return false
    for (let probe = 0; probe < CELLS_PER_KEY; probe++) {
      if ((this.#days[this.#cellOf(hi, lo, probe)] as number) * DAY_MS <= sinceMs) return false
    }
    return true
  }

  #cellOf(hi: number, lo: number, probe: number): number {
    return ((lo + probe * hi) >>> 0) % this.#cells
  }
}
