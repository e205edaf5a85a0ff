import { setTimeout as delay } from 'node:timers/promises'
import { REGION_WAIT_MS } from '../../../cluster/regions/resource-limits.ts'
import type { BackendCheck, ProvisionalAnswer, Rejection } from '../../core/limiter/check.ts'
import { UNSURE_RETRY_MS } from '../../core/limiter/modifiers/slots.ts'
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
 * Decides a check that waits for a slot, or whose rule has `regions: lease`. Only these can get a refusal
 * with `AskAgain`. It repeats such a check, so that its client does not see the refusal.
 *
 * The owner cannot hold such a check itself: its neighbours wait less for its reply than a round trip
 * to another region can take.
 */
export function checkUntilFinal(
  backend: LimiterBackend,
  request: BackendCheck,
  hasRegionLease: boolean,
): BackendResult {
  const first = backend.check(request)
  if (!(first instanceof Promise) && !isProvisional(first)) return first
  if ((request.maxWaitMs ?? 0) > SLOT_RETRY_NEEDS_MS) return askForSlot(backend, request, first)
  if (hasRegionLease) return askForAllotted(backend, request, first)
  return first instanceof Promise ? first.then(finalOf) : finalOf(first)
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
  if (!isProvisional(answer)) return answer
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
  return finalOf(answer)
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
  for (let retries = 0; retries < SLOT_RETRIES_MAX && isProvisional(answer); retries++) {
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
  return finalOf(answer)
}

function isProvisional(result: ProvisionalAnswer | Rejection): boolean {
  return result.type === 'answer' && result.askAgain !== undefined
}

/** The last answer stands. */
function finalOf(result: CounterResult): CounterResult {
  if (!isProvisional(result)) return result
  const { askAgain: _askAgain, ...answer } = result as ProvisionalAnswer
  return answer
}
