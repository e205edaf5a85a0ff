import type { InFlightCheck } from './in-flight-check.ts'
import { FORWARDS_PENDING_MAX } from './resource-limits.ts'

/** What a request waits for. */
export type WaitReason =
  /** The earlier requests of its key. */
  | 'turn'
  /** The counts of all keys, after this node has joined or was stalled: see `OwnershipTransfer`. */
  | 'transfer'
  /** The counts of its key, from replicas that have left: see `AwaitedKeys`. */
  | 'key fetch'
  /** The use of its key in former counters. */
  | 'carried use'
  /** The reply to a step that it has forwarded, such as a refund in a former counter. */
  | 'reply'

/**
 * A client's request names its key by rule and text, because the key has another hash in each counter.
 * Once it is routed, it has only the position of the key on the ring, like the request of a peer. So a
 * peer never waits behind a request that is waiting for that peer's reply.
 */
export type QueueKey = string | number

/** The place of a check or an adjustment in the queue of its key. Only `KeyQueues` changes it. */
export class Place {
  readonly key: QueueKey
  /** Called at the deadline, and when a request that waits for its turn becomes the first. */
  readonly wake: (isOverdue: boolean, nowMs: number) => void
  /** The request, if it is being routed. */
  readonly check: InFlightCheck | undefined
  reason: WaitReason = 'reply'
  untilMs = Number.POSITIVE_INFINITY
  ahead: Place | undefined
  behind: Place | undefined

  constructor(key: QueueKey, wake: Place['wake'], check?: InFlightCheck) {
    this.key = key
    this.wake = wake
    this.check = check
  }
}

/**
 * All requests that wait for counts at this node, in one queue for each key. While a key has a queue,
 * its later requests line up, even if they have no reason of their own to wait. So a check does not
 * overtake a refund. Usually there is no queue at all, and a check only reads `size`.
 */
export class KeyQueues {
  /** In the order of their arrival. */
  readonly #places = new Set<Place>()
  readonly #lastByKey = new Map<QueueKey, Place>()
  /** The number of places. */
  size = 0
  /** The number of places that have a `check`. */
  routedCount = 0
  /** No place has an earlier deadline. */
  nextDeadlineMs = Number.POSITIVE_INFINITY

  get isFull(): boolean {
    return this.size >= FORWARDS_PENDING_MAX
  }

  has(key: QueueKey): boolean {
    return this.size > 0 && this.#lastByKey.has(key)
  }

  /** Adds the place at the end of its queue. Returns false if there is no room. */
  add(place: Place): boolean {
    if (this.isFull) return false
    place.ahead = this.#lastByKey.get(place.key)
    if (place.ahead !== undefined) place.ahead.behind = place
    this.#lastByKey.set(place.key, place)
    this.size = this.#places.add(place).size
    if (place.check !== undefined) this.routedCount += 1
    return true
  }

  /** `untilMs` is left out if what the request waits for has its own deadline, as a forward has. */
  wait(place: Place, reason: WaitReason, untilMs = Number.POSITIVE_INFINITY): void {
    place.reason = reason
    place.untilMs = untilMs
    this.nextDeadlineMs = Math.min(this.nextDeadlineMs, untilMs)
  }

  /** If the place was the first of its queue, the next one has its turn. */
  remove(place: Place, nowMs: number): void {
    const { ahead, behind } = place
    this.#unlink(place)
    if (ahead === undefined && behind?.reason === 'turn') behind.wake(false, nowMs)
  }

  /** Ends the queue of a position on the ring. Returns its requests, oldest first. */
  takeKey(hashHi: number): InFlightCheck[] {
    const places: Place[] = []
    for (let place = this.#lastByKey.get(hashHi); place; place = place.ahead) places.push(place)
    return this.#take(places.reverse())
  }

  /** Ends all queues that wait for this reason. Returns their requests, oldest first. */
  takeAll(reason: 'transfer' | 'key fetch'): InFlightCheck[] {
    const places = [...this.#places]
    const keys = new Set(places.filter((place) => place.reason === reason).map(({ key }) => key))
    return this.#take(places.filter(({ key }) => keys.has(key)))
  }

  /** Wakes the places with a deadline up to `dueMs`, oldest first. They stay in their queues. */
  wakeOverdue(nowMs: number, dueMs = nowMs): void {
    if (dueMs < this.nextDeadlineMs) return
    this.nextDeadlineMs = Number.POSITIVE_INFINITY
    for (const place of this.#places) {
      const isOverdue = place.untilMs <= dueMs
      this.wait(place, place.reason, isOverdue ? undefined : place.untilMs)
      if (isOverdue) place.wake(true, nowMs)
    }
  }

  #take(places: readonly Place[]): InFlightCheck[] {
    for (const place of places) this.#unlink(place)
    return places.flatMap(({ check }) => check ?? [])
  }

  #unlink(place: Place): void {
    if (!this.#places.delete(place)) return
    this.size = this.#places.size
    const { key, ahead, behind } = place
    if (ahead !== undefined) ahead.behind = behind
    if (behind !== undefined) behind.ahead = ahead
    else if (ahead !== undefined) this.#lastByKey.set(key, ahead)
    else this.#lastByKey.delete(key)
    place.ahead = undefined
    place.behind = undefined
    if (place.check !== undefined) this.routedCount -= 1
    if (this.size === 0) this.nextDeadlineMs = Number.POSITIVE_INFINITY
  }
}
