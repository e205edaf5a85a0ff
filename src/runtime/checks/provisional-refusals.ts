import { setTimeout as delay } from 'node:timers/promises'
import { REGION_WAIT_MS } from '../../../cluster/regions/resource-limits.ts'
import type { Answer, BackendCheck } from '../../core/limiter/check.ts'
import { UNSURE_RETRY_MS } from '../../core/limiter/modifiers/slots.ts'
import { ALLOTTED_RETRY_MS, isOnlyAllotted } from '../../core/node/allotments/held-allotment.ts'
import type {
  BackendResult,
  CounterResult,
  LimiterBackend,
} from '../../rules/evaluation/backend.ts'

const SLOT_RETRIES_MAX = 10
/** The pause before a slot is asked for again, and as much time for the answer. */
const SLOT_RETRY_NEEDS_MS = 2 * UNSURE_RETRY_MS
/** The pause before a check asks for allotted tokens again. Each further pause is twice as long. */
const FIRST_PAUSE_MS = 20

/**
 * Repeats a check that was refused for a reason that ends in a moment, so that its client does not
 * see the refusal. There are two such reasons:
 *
 * - The key has the tokens, but they are in the allotments of regions. The owner is taking them back.
 * - The check waits for a slot, and the owner of its key has just vanished.
 *
 * The owner cannot hold such a check itself: its neighbours wait less for its reply than a round trip
 * to another region can take.
 */
export function withProvisionalRetries(
  backend: LimiterBackend,
  hasRegionLease: (counter: string) => boolean,
): LimiterBackend {
  return {
    adjust: (action, request, after) => backend.adjust(action, request, after),
    check(request) {
      const result = backend.check(request)
      if (!(result instanceof Promise) && !isProvisional(result, request)) return result
      const canRetrySlot = (request.maxWaitMs ?? 0) > SLOT_RETRY_NEEDS_MS
      if (canRetrySlot) return askForSlot(backend, request, result)
      return hasRegionLease(request.rule) ? askForAllotted(backend, request, result) : result
    },
  }
}

async function askForAllotted(
  backend: LimiterBackend,
  request: BackendCheck,
  first: BackendResult,
): Promise<CounterResult> {
  const { cost, timeoutMs } = request
  const startMs = performance.now()
  const elapsedMs = () => performance.now() - startMs
  let answer = await first
  if (answer.type === 'rejected' || !isProvisional(answer, request)) return answer
  // The last attempt needs time to reach the owner. Otherwise this node would decide as a fallback.
  const attemptMs = elapsedMs()
  const lastStartMs = Math.min(
    attemptMs + REGION_WAIT_MS,
    (timeoutMs ?? Number.POSITIVE_INFINITY) - 2 * attemptMs - FIRST_PAUSE_MS,
  )
  for (let pauseMs = FIRST_PAUSE_MS; elapsedMs() < lastStartMs; pauseMs *= 2) {
    await delay(Math.min(pauseMs, Math.ceil(lastStartMs - elapsedMs())))
    const leftMs = timeoutMs && Math.max(1, Math.floor(timeoutMs - elapsedMs()))
    const again = await backend.check({ ...request, timeoutMs: leftMs })
    if (again.type === 'rejected') break
    answer = again
    // This region may have got an allotment meanwhile, which refuses until it has filled.
    if (answer.allowed || answer.remaining < cost) break
  }
  return answer
}

async function askForSlot(
  backend: LimiterBackend,
  request: BackendCheck,
  first: BackendResult,
): Promise<CounterResult> {
  const startMs = performance.now()
  const { maxWaitMs = 0, timeoutMs } = request
  const leftOf = (ms: number) => Math.floor(startMs + ms - performance.now())
  let answer = await first
  if (answer.type === 'rejected') return answer
  for (let retries = 0; retries < SLOT_RETRIES_MAX && isProvisional(answer, request); retries++) {
    if (leftOf(Math.min(maxWaitMs, timeoutMs ?? maxWaitMs)) < SLOT_RETRY_NEEDS_MS) break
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

function isProvisional(result: CounterResult, { cost, maxWaitMs }: BackendCheck): boolean {
  if (result.type === 'rejected' || result.allowed) return false
  if (!maxWaitMs) return isOnlyAllotted(result, cost)
  // A slot needs no tokens that the key has now.
  const { reason, retryAfterMs } = result
  return isUnsure(result) || (reason === 'over_limit' && retryAfterMs === ALLOTTED_RETRY_MS)
}

/**
 * Whether the deciding node had a slot in time, but did not reserve it, because members had just
 * become unreachable: see `Modifiers.isUnsure`.
 *
 * This refusal has no reason of its own, because reasons are public and the previous release knows
 * no other. It is sent as `partition_share` with a wait of exactly `UNSURE_RETRY_MS`. An ordinary
 * refusal can have the same two values by chance. Asking again is then harmless: a refusal takes
 * nothing, and the check is repeated just when its tokens are due.
 */
function isUnsure({ reason, retryAfterMs }: Answer): boolean {
  return reason === 'partition_share' && retryAfterMs === UNSURE_RETRY_MS
}
