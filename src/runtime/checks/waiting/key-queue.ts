import type { Answer } from '../../../core/limiter/check.ts'
import type { LimitPolicy } from '../../../core/limiter/policy.ts'

/** The place of a held check in the queue of one key. */
export interface Place {
  /** Increases with each check that arrives at this node. */
  readonly order: number
  /** When the check arrived, in milliseconds since 1970. */
  readonly sinceMs: number
  readonly cost: number
  /** Lets the check look whether it is its turn. */
  readonly wake: () => void
}

/** The checks of this node that wait for one key, in the order of their arrival. */
export class KeyQueue {
  readonly #places: Place[] = []
  /** The orders of the checks that are being decided together; see `release`. */
  readonly #released = new Set<number>()
  /** When the first check has room, and which limit keeps it waiting. */
  #forecast:
    | { readonly first: Place; readonly readyMs: number; readonly limit: LimitPolicy }
    | undefined

  get length(): number {
    return this.#places.length
  }

  get first(): Place | undefined {
    return this.#places[0]
  }

  /** A check keeps its rank if it had to wait for other keys first. */
  add(place: Place): void {
    this.#places.splice(
      this.#places.findLastIndex(({ order }) => order < place.order) + 1,
      0,
      place,
    )
  }

  /** Whether an earlier check keeps the one with this order waiting. */
  isBehind(order: number): boolean {
    const isReleased = this.#released.has(order)
    const first = this.#places.find((place) => !isReleased || !this.#released.has(place.order))
    return first !== undefined && first.order < order
  }

  /** The check has to wait again after its release. */
  hold({ order }: Place): void {
    this.#released.delete(order)
  }

  remove(place: Place): void {
    const at = this.#places.indexOf(place)
    if (at >= 0) this.#places.splice(at, 1)
    this.#released.delete(place.order)
    if (at === 0) this.first?.wake()
  }

  /**
   * Lets as many checks be decided together as fit into `tokens`. Otherwise each would wait for the
   * round trip of the one before it. They keep their places, so that no later check takes their tokens.
   */
  release(tokens: number): void {
    let left = tokens
    for (const { order, cost, wake } of this.#places) {
      left -= cost
      if (left < 0) return
      if (!this.#released.has(order)) wake()
      this.#released.add(order)
    }
  }

  /** Call it when `limit` has refused the check at `place`. */
  onRefused(place: Place, { retryAfterMs }: Answer, limit: LimitPolicy, nowMs: number): void {
    if (place === this.first)
      this.#forecast = { first: place, readyMs: nowMs + retryAfterMs, limit }
  }

  /**
   * The earliest time at which the check at `place` can have room, if the checks before it stay and no
   * tokens are returned. 0 if it is not known. For example, if the first check gets its token of `2/s` at
   * 10 s, the fifth cannot get one before 12 s.
   */
  earliestMs(place: Place): number {
    if (this.#forecast === undefined || this.#forecast.first !== this.first) return 0
    const { first, readyMs, limit } = this.#forecast
    const { rate, algorithm } = limit
    let tokens = 0
    for (const { order, cost } of this.#places) if (order <= place.order) tokens += cost
    switch (algorithm?.type ?? 'token-bucket') {
      case 'token-bucket':
      case 'leaky-bucket':
        return readyMs + ((tokens - first.cost) * rate.periodMs) / rate.count
      case 'fixed-window':
      case 'sliding-window':
        return readyMs + Math.floor((tokens - 1) / rate.count) * rate.periodMs
      case 'calendar-window':
        return readyMs
      case 'concurrency':
        return 0
    }
  }
}
