interface TimedTokens {
  readonly atMs: number
  cost: number
}

/** The sum of all costs of the last `periodMs`. Times never go back. */
export class SlidingSum {
  readonly #periodMs: number
  readonly #refundsFirst: 'oldest' | 'newest'
  #entries: TimedTokens[] = []
  /** The oldest entry that `highestSince` still counts. */
  #oldest = 0
  /** The oldest entry within the period. */
  #first = 0
  /** All entries from `#former` up to this one are refunded in full. */
  #firstRefundable = 0
  /** Earlier entries are refunded last. */
  #former = 0
  #level = 0

  constructor(periodMs: number, refundsFirst: 'oldest' | 'newest' = 'oldest') {
    this.#refundsFirst = refundsFirst
    this.#periodMs = periodMs
  }

  copy(): SlidingSum {
    const copy = new SlidingSum(this.#periodMs, this.#refundsFirst)
    copy.#entries = this.#entries.map((entry) => ({ ...entry }))
    copy.#oldest = this.#oldest
    copy.#first = this.#first
    copy.#firstRefundable = this.#firstRefundable
    copy.#former = this.#former
    copy.#level = this.#level
    return copy
  }

  levelAt(atMs: number): number {
    for (; this.#first < this.#entries.length; this.#first++) {
      const oldest = this.#entries[this.#first] as TimedTokens
      if (oldest.atMs > atMs - this.#periodMs) break
      this.#level -= oldest.cost
    }
    if (this.#first - this.#oldest >= ENTRIES_KEPT) this.#dropExpired(atMs)
    return this.#level
  }

  /** The level at `atMs`, plus what left the period in the last `lateMs`. */
  highestSince(atMs: number, lateMs: number): number {
    let level = this.levelAt(atMs)
    for (let at = this.#first - 1; at >= this.#oldest; at--) {
      const entry = this.#entries[at] as TimedTokens
      if (entry.atMs <= atMs - lateMs - this.#periodMs) break
      level += entry.cost
    }
    return level
  }

  add(atMs: number, entryMs: number, cost: number): void {
    this.#level = this.levelAt(atMs) + cost
    this.#entries.push({ atMs: entryMs, cost })
  }

  /** From now on, refunds cancel the present entries only if there are no others. */
  startAnew(): void {
    this.#former = this.#entries.length
  }

  refund(atMs: number, cost: number): void {
    let left = Math.min(cost, this.levelAt(atMs))
    this.#level -= left
    while (left > 0 && this.#refundsFirst === 'newest') {
      const newest = this.#entries.at(-1) as TimedTokens
      left = cancel(newest, left)
      if (newest.cost === 0) this.#entries.pop()
    }
    this.#firstRefundable = Math.max(this.#firstRefundable, this.#first, this.#former)
    while (left > 0 && this.#firstRefundable < this.#entries.length) {
      left = cancel(this.#entries[this.#firstRefundable] as TimedTokens, left)
      if (left > 0) this.#firstRefundable += 1
    }
    for (let at = this.#first; left > 0; at++) {
      left = cancel(this.#entries[at] as TimedTokens, left)
    }
  }

  /** Moves the array only when half of it has expired, so that an entry costs O(1) on average. */
  #dropExpired(atMs: number): void {
    const outMs = atMs - this.#periodMs - LATE_MS_KEPT
    while (this.#oldest < this.#first) {
      if ((this.#entries[this.#oldest] as TimedTokens).atMs > outMs) break
      this.#oldest += 1
    }
    if (this.#oldest * 2 < this.#entries.length) return
    this.#entries = this.#entries.slice(this.#oldest)
    this.#first -= this.#oldest
    this.#firstRefundable = Math.max(0, this.#firstRefundable - this.#oldest)
    this.#former = Math.max(0, this.#former - this.#oldest)
    this.#oldest = 0
  }
}

/** Returns how much of the cost is left. */
function cancel(entry: TimedTokens, cost: number): number {
  const back = Math.min(cost, entry.cost)
  entry.cost -= back
  return cost - back
}

const ENTRIES_KEPT = 1_024
const LATE_MS_KEPT = 5_000
