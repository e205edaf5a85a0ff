import { setTimeout as delay } from 'node:timers/promises'
import { ALLOTMENT_RENEWAL_MS } from '../../../cluster/resource-limits.ts'
import type { Answer, BackendCheck } from '../../core/limiter/check.ts'
import { UNSURE_RETRY_MS } from '../../core/limiter/modifiers/slots.ts'
import type {
  BackendResult,
  CounterResult,
  LimiterBackend,
} from '../../rules/evaluation/backend.ts'

const RETRIES_MAX = 10

/**
 * Asks again for a slot that was refused for a reason that ends in a moment: the owner has just
 * vanished, or it takes the allotments of regions back. The check may wait anyway.
 */
export function withSlotRetries(backend: LimiterBackend): LimiterBackend {
  return {
    adjust: (action, request) => backend.adjust(action, request),
    check(request) {
      if (!request.maxWaitMs) return backend.check(request)
      const startMs = performance.now()
      const result = backend.check(request)
      const isFinal =
        !(result instanceof Promise) && (result.type !== 'answer' || !isProvisional(result))
      return isFinal ? result : askAgain(backend, request, result, startMs)
    },
  }
}

async function askAgain(
  backend: LimiterBackend,
  request: BackendCheck,
  first: BackendResult,
  startMs: number,
): Promise<CounterResult> {
  const { maxWaitMs = 0, timeoutMs } = request
  const leftOf = (ms: number) => Math.floor(startMs + ms - performance.now())
  let answer = await first
  if (answer.type === 'rejected') return answer
  for (let retries = 0; retries < RETRIES_MAX && isProvisional(answer); retries++) {
    if (leftOf(Math.min(maxWaitMs, timeoutMs ?? maxWaitMs)) < 2 * UNSURE_RETRY_MS) break
    await delay(UNSURE_RETRY_MS)
    const again = await backend.check({
      ...request,
      maxWaitMs: Math.max(0, leftOf(maxWaitMs)),
      timeoutMs: timeoutMs && Math.max(1, leftOf(timeoutMs)),
    })
    if (again.type === 'rejected') break
    answer = again
  }
  return answer
}

/** An owner that recalls allotments asks for a retry after exactly one renewal. */
function isProvisional(answer: Answer): boolean {
  const { reason, retryAfterMs } = answer
  return isUnsure(answer) || (reason === 'over_limit' && retryAfterMs === ALLOTMENT_RENEWAL_MS)
}

/**
 * Whether the deciding node had a slot in time, but did not reserve it, because members had just
 * become unreachable: see `Modifiers.isUnsure`.
 *
 * This refusal has no reason of its own, because reasons are public and nodes of release 0.4.0 know
 * no other. It is sent as `partition_share` with a wait of exactly `UNSURE_RETRY_MS`. An ordinary
 * refusal can have the same two values by chance. Asking again is then harmless: a refusal takes
 * nothing, and the check is repeated just when its tokens are due.
 */
function isUnsure({ reason, retryAfterMs }: Answer): boolean {
  return reason === 'partition_share' && retryAfterMs === UNSURE_RETRY_MS
}
