import { setTimeout as delay } from 'node:timers/promises'

/** The fields of an answer that say how long to wait. */
interface TimedAnswer {
  readonly allowed: boolean
  readonly retryAfterMs: number
  readonly delayMs?: number | undefined
  readonly failure?: object | undefined
}

interface SlotRequest<Result> {
  readonly maxWaitMs: number
  /** Sends the check, with the time that it may still wait. */
  ask(maxWaitMs: number): Result | Promise<Result>
  answerOf(result: Result): TimedAnswer
  readonly signal?: AbortSignal | undefined
}

/**
 * Resolves when the work may start, or with a refusal as soon as it cannot start in time. Limits that
 * reserve no slots are asked again when they have room.
 */
export async function waitForSlot<Result>(request: SlotRequest<Result>): Promise<Result> {
  const { maxWaitMs, ask, answerOf, signal } = request
  const endMs = performance.now() + maxWaitMs
  for (let leftMs = maxWaitMs; ; leftMs = Math.max(0, Math.floor(endMs - performance.now()))) {
    const result = await ask(leftMs)
    const { allowed, retryAfterMs, delayMs = 0, failure } = answerOf(result)
    const waitMs = allowed ? delayMs : retryAfterMs
    const isTooLate = !allowed && performance.now() + waitMs > endMs
    if (waitMs === 0 || isTooLate || failure !== undefined) return result
    // The wait is capped, because a reservation is sent without `maxWaitMs`, and a leaky bucket may
    // then ask for any delay.
    await delay(Math.min(waitMs, leftMs), undefined, { signal }).catch(() =>
      signal?.throwIfAborted(),
    )
    if (allowed) return result
  }
}
