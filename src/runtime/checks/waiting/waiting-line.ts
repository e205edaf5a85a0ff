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
export class WaitingLine {
  readonly #places: Place[] = []
  /** How many of the first checks are being decided together, and their cost; see `release`. */
  #released = 0
  #releasedCost = 0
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
    this.hold(place)
    this.#places.splice(
      this.#places.findLastIndex(({ order }) => order < place.order) + 1,
      0,
      place,
    )
  }

  /** Whether the check at this place is being decided together with all before it. */
  isReleased({ order }: Place): boolean {
    return order <= (this.#places[this.#released - 1]?.order ?? Number.NEGATIVE_INFINITY)
  }

  /** The check has to wait, so the later ones are behind it again. */
  hold(place: Place): void {
    while (this.isReleased(place)) this.#releasedCost -= this.#places[--this.#released]?.cost ?? 0
  }

  remove(place: Place): void {
    const at = this.#places.indexOf(place)
    if (at < 0) return
    if (at < this.#released) {
      this.#released -= 1
      this.#releasedCost -= place.cost
    }
    this.#places.splice(at, 1)
    if (at === 0) this.first?.wake()
  }

  /**
   * Lets as many checks be decided together as fit into `tokens`. Otherwise each would wait for the
   * round trip of the one before it. They keep their places, so that no later check takes their tokens.
   */
  release(tokens: number): void {
    for (;;) {
      const next = this.#places[this.#released]
      if (next === undefined || this.#releasedCost + next.cost > tokens) return
      this.#released += 1
      this.#releasedCost += next.cost
      next.wake()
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
  earliestMs(place: Pick<Place, 'order' | 'cost'>): number {
    if (this.#forecast === undefined || this.#forecast.first !== this.first) return 0
    const { first, readyMs, limit } = this.#forecast
    const { rate, algorithm } = limit
    let tokens = place.cost
    for (const { order, cost } of this.#places) if (order < place.order) tokens += cost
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
