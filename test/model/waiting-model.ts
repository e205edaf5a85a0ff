import { type Judgement, judgeCheck } from './check-model.ts'
import type { Reply } from './client.ts'
import { enforced, type KeyModel, type KeyStep, retryAfterMsOf, statesOf } from './key-model.ts'
import { isPermits } from './limit.ts'
import { exactly, most, type Range } from './usage-log.ts'

/** A check that a node holds. */
export interface Waiter {
  readonly steps: readonly KeyStep[]
  readonly sentMs: number
  readonly maxWaitMs: number
}

/** A held check of one token bucket may be allowed with a slot that is so near. */
const SLOT_MS = 100

/** A held check is answered so soon after its tokens have returned, or its time is over. */
const NOTICE_MS = 150

/** It may take so much longer if another request has returned them. */
const CHANGE_NOTICE_MS = 150

/** The checks that one node holds, oldest first. */
export class WaitingModel {
  /** Each with the keys that have certainly kept it waiting. */
  readonly #places = new Map<Waiter, Set<KeyModel>>()
  /** Since when no tokens were taken or returned, and no waiter has left. */
  #quietSinceMs = 0

  /** Call it before the answer is judged, also if it comes at once. */
  add(waiter: Waiter): void {
    const taken = [...this.#places.values()].flatMap((keys) => [...keys])
    const states = statesOf(enforced(waiter.steps), exactly(waiter.sentMs))
    const keeping = states.filter((state) => {
      return state.cost > 0 && (state.roomMs.min > SLOT_MS || taken.includes(state.key))
    })
    this.#places.set(waiter, new Set(keeping.map(({ key }) => key)))
  }

  /** The check is refused, so younger ones may pass. */
  release(waiter: Waiter): void {
    this.#places.get(waiter)?.clear()
  }

  remove(waiter: Waiter): void {
    this.#places.delete(waiter)
  }

  /** Something has happened that may change who is next. */
  note(nowMs: number): void {
    this.#quietSinceMs = nowMs
  }

  /** `isConcurrent`: whether other held checks were answered at the same time. */
  judge(waiter: Waiter, reply: Reply, isConcurrent: boolean): Judgement {
    const { steps, sentMs, maxWaitMs } = waiter
    const left = (atMs: number) => Math.min(maxWaitMs, Math.max(0, sentMs + maxWaitMs - atMs))
    const leftMs = { min: left(reply.atMs.max), max: left(reply.atMs.min) }
    const isQueued = this.isQueued(waiter)
    // A check without any cost is not held.
    const isQuestion = enforced(steps).every(({ cost }) => cost === 0)
    const isExcused = isQuestion || isQueued || isConcurrent || reply.code !== undefined
    const wrong = reply.allowed
      ? this.#overtaken(waiter)
      : isExcused
        ? []
        : differencesOfEarlyRefusal(steps, reply.atMs, leftMs)
    this.release(waiter)
    if (wrong.length > 0) return { wrong }
    const slotMs = { min: 0, max: Math.min(SLOT_MS, leftMs.max) }
    // The node may hold the check until the delay of a leaky bucket is over.
    const delayMs = { min: 0, max: isConcurrent ? Number.POSITIVE_INFINITY : leftMs.max }
    return judgeCheck(steps, reply, {
      maxWaitMs,
      isHeld: true,
      delayMs,
      slotMs,
      isQueued,
      isConcurrent,
    })
  }

  /** A check may lose its place at a key while it has to wait longer for another one. */
  dropPlaces(nowMs: number): void {
    for (const [waiter, keys] of this.#places) {
      const steps = enforced(waiter.steps)
      if (steps.length === 1) continue
      const before = statesOf(steps, exactly(Math.max(waiter.sentMs, this.#quietSinceMs)))
      for (const { key, roomMs } of statesOf(steps, exactly(nowMs))) {
        const others = before.filter((state) => state.key !== key)
        const othersMs = most(others.flatMap((state) => [retryAfterMsOf(state), state.delayMs])).max
        const isLonger = othersMs > 0 && othersMs >= roomMs.min
        if (isLonger || this.isQueued(waiter)) keys.delete(key)
      }
    }
  }

  /** What is wrong if these checks are still held at this time. */
  overdue(nowMs: number): readonly string[] {
    const beforeMs = nowMs - NOTICE_MS
    return [...this.#places.keys()].flatMap((waiter) => {
      const { steps, sentMs, maxWaitMs } = waiter
      if (beforeMs > sentMs + maxWaitMs) return [`a check is held for more than ${maxWaitMs} ms`]
      if (
        beforeMs < Math.max(sentMs, this.#quietSinceMs + CHANGE_NOTICE_MS) ||
        this.isQueued(waiter)
      )
        return []
      const hasRoom = statesOf(enforced(steps), exactly(beforeMs)).every((state) => {
        return retryAfterMsOf(state).max === 0 && state.delayMs.max === 0
      })
      return hasRoom ? [`a check is held although it has had room for ${NOTICE_MS} ms`] : []
    })
  }

  #older(waiter: Waiter): readonly Waiter[] {
    const all = [...this.#places.keys()]
    return all.slice(0, all.indexOf(waiter))
  }

  /** Whether an older check may have a place at one of its keys. */
  isQueued(waiter: Waiter): boolean {
    const keys = this.#older(waiter).flatMap(({ steps }) => enforced(steps).map(({ key }) => key))
    return waiter.steps.some(({ key }) => keys.includes(key))
  }

  #overtaken(waiter: Waiter): readonly string[] {
    const taken = this.#older(waiter).flatMap((older) => [...(this.#places.get(older) ?? [])])
    const step = waiter.steps.find(({ key, cost }) => cost > 0 && taken.includes(key))
    return step === undefined
      ? []
      : [`allowed before an older check that waits for ${step.key.rule.name}`]
  }
}

/** Permits can be returned at any time, so only other limits show that waiting is useless. */
function differencesOfEarlyRefusal(
  steps: readonly KeyStep[],
  atMs: Range,
  leftMs: Range,
): readonly string[] {
  const waits = statesOf(enforced(steps), atMs).flatMap(({ states, blockMs, delayMs }) => {
    const others = states.filter(({ limit }) => !isPermits(limit))
    return [blockMs, delayMs, ...others.map(({ retryAfterMs }) => retryAfterMs)]
  })
  if (leftMs.min <= NOTICE_MS || waits.some(({ max }) => max >= leftMs.min)) return []
  return [`refused although it can wait ${leftMs.min} ms more`]
}
