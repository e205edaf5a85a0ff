/** The fields of an answer that say how long to wait. */
interface TimedAnswer {
  readonly allowed: boolean
  readonly retryAfterMs: number
  readonly delayMs?: number | undefined
  readonly failure?: object | undefined
}

/** Calls return up to this part of a pause later, so that they do not overload the node again. */
const SPREAD = 0.5
/**
 * A full queue tells all further calls the same short pause. From its second refusal on, a call adds a
 * random part of a time that doubles up to the maximum. So thousands of them do not keep the node busy.
 */
const RETRY_SPREAD_MS = { first: 10, max: 1_000 }

interface SlotRequest<Result> {
  readonly maxWaitMs: number
  /** Sends the check, with the time that it may still wait. */
  ask(maxWaitMs: number): Result | Promise<Result>
  answerOf(result: Result): TimedAnswer
  /** After a failure: how long overloaded nodes want no calls, or 0. */
  overloadedForMs?(): number
  readonly signal?: AbortSignal | undefined
  /** Gets a result that was allowed and its age, if the signal is aborted before the work may start. */
  abandon?(result: Result, ageMs: number): void
}

/**
 * Resolves when the work may start, or with a refusal as soon as it cannot start in time.
 *
 * Usually the node holds the check until its turn, and only a short delay is left. A node answers at
 * once if it has too many waiters. It is asked again when the limit has room.
 *
 * @throws the reason of the signal.
 */
export async function waitForSlot<Result>(request: SlotRequest<Result>): Promise<Result> {
  const { maxWaitMs, ask, answerOf, signal } = request
  const endMs = performance.now() + maxWaitMs
  let spreadMs = 0
  for (let leftMs = maxWaitMs; ; leftMs = Math.max(0, Math.floor(endMs - performance.now()))) {
    signal?.throwIfAborted()
    const result = await ask(leftMs)
    const answeredMs = performance.now()
    const { allowed, retryAfterMs, delayMs = 0, failure } = answerOf(result)
    // Otherwise a burst of waiting calls that overloads the node would all start at once.
    const overloadMs = failure === undefined ? 0 : (request.overloadedForMs?.() ?? 0)
    if (overloadMs > 0 && performance.now() + overloadMs < endMs) {
      signal?.throwIfAborted()
      await pause(overloadMs * (1 + Math.random() * SPREAD), signal)
      continue
    }
    const waitMs = allowed ? delayMs : retryAfterMs
    const isTooLate = !allowed && performance.now() + waitMs > endMs
    const isFinal = waitMs === 0 || isTooLate || failure !== undefined
    const spareMs = allowed ? 0 : endMs - performance.now() - waitMs
    if (!isFinal && !signal?.aborted)
      await pause(waitMs + Math.random() * Math.min(spreadMs, spareMs), signal)
    spreadMs = Math.min(2 * spreadMs || RETRY_SPREAD_MS.first, RETRY_SPREAD_MS.max)
    if (allowed && signal?.aborted)
      request.abandon?.(result, Math.floor(performance.now() - answeredMs))
    signal?.throwIfAborted()
    if (allowed || isFinal) return result
  }
}

/** Resolves early if the signal is aborted. */
function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal?.addEventListener('abort', end)
  })
}
