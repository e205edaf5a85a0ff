import type { Answer, BackendCheck, LimitState, Receipt } from '../../core/limiter/check.ts'
import type { RuleBook } from '../book/rule-book.ts'
import { DAY_MS } from '../values/calendar-unit.ts'
import {
  allOf,
  type CounterResult,
  type Flow,
  type LimiterBackend,
  run,
  type WithFormerKey,
} from './backend.ts'
import { strictest } from './combined-answer.ts'
import type { ResetCounter } from './deny-actions.ts'

// Nodes of the previous release count `2001:db8::8` and `/Reports/` as they are spelled, and not as
// `2001:db8::/64` and `/reports`. So a quota counts such a request under both keys, and both must allow
// it. Then each release finds all usage, in a mixed cluster, in a data directory and after a rollback.
// The next release needs none of this.

/** Shorter limits are rates. They begin anew under the new key. */
const QUOTA_PERIOD_MS_MIN = DAY_MS

/** The request for the former key. Undefined unless that is counted, too. */
export function formerRequest(
  { coreRules }: Pick<RuleBook, 'coreRules'>,
  request: WithFormerKey,
): BackendCheck | undefined {
  const { rule, formerKey: key } = request
  if (key === undefined) return undefined
  const limits = request.limits ?? coreRules.find(({ name }) => name === rule)?.limits
  const isQuota = limits?.some(({ rate }) => rate.periodMs >= QUOTA_PERIOD_MS_MIN)
  return isQuota ? Object.assign({}, request, { key, formerKey: undefined }) : undefined
}

interface Dependencies {
  readonly book: Pick<RuleBook, 'coreRules'>
  readonly backend: LimiterBackend
  readonly resets?: ResetCounter | undefined
  readonly nowMs: () => number
}

/** A backend that counts both keys of a request, and gives one answer. */
export function withFormerKeys({ book, backend, resets, nowMs }: Dependencies): LimiterBackend {
  const formerReceipts = new WeakMap<Receipt, Receipt>()

  function* check(own: BackendCheck, former: BackendCheck): Flow<CounterResult> {
    const startMs = nowMs()
    const withReceipt = (request: BackendCheck, receipt: Receipt = { fallback: undefined }) =>
      Object.assign({}, request, { receipt })
    const requests = [withReceipt(own, own.receipt), withReceipt(former)] as const
    formerReceipts.set(requests[0].receipt, requests[1].receipt)
    const results = yield* allOf<CounterResult>(requests.map((one) => backend.check(one)))
    if (hasLessRoom(results) && (yield* hasMissedReset(own, former))) {
      const reset = adjustFormer('reset', former)
      results[1] = (yield* allOf<CounterResult>([reset, backend.check(requests[1])]))[1] as Answer
    }
    const result = combine(results)
    if (own.cost === 0 || isAllowed(result)) return result
    for (const [at, { rule, key, cost, limits, receipt }] of requests.entries()) {
      const undo = { rule, key, cost, limits, receipt, ageMs: Math.max(0, nowMs() - startMs) }
      if (isAllowed(results[at])) void backend.adjust('undo', undo)
    }
    return result
  }

  /** The reset of a visitor cannot name all its addresses. Each follows at its next check. */
  function* hasMissedReset(own: BackendCheck, former: BackendCheck): Flow<boolean> {
    const counts = yield* allOf([own, former].map((one) => resets?.count(one) ?? 0))
    return (counts[0] as number) > (counts[1] as number)
  }

  const adjustFormer: LimiterBackend['adjust'] = (action, former, after) => {
    if (action === 'reset') resets?.add(former)
    const receipt = former.receipt && formerReceipts.get(former.receipt)
    return backend.adjust(action, Object.assign({}, former, { receipt }), after)
  }

  return {
    check(request) {
      const former = formerRequest(book, request)
      return former === undefined ? backend.check(request) : run(check(request, former))
    },
    adjust(action, request, after) {
      const own = backend.adjust(action, request, after)
      const former = formerRequest(book, request)
      if (former === undefined) return own
      const both = [own, adjustFormer(action, former, after)]
      const isWaiting = both.some((result) => result instanceof Promise)
      return isWaiting ? Promise.all(both).then(combine) : combine(both as CounterResult[])
    },
  }
}

function isAllowed(result: CounterResult | undefined): boolean {
  return result?.type === 'answer' && result.allowed
}

function hasLessRoom([own, former]: readonly CounterResult[]): boolean {
  if (own?.type !== 'answer' || former?.type !== 'answer') return false
  return own.allowed && (!former.allowed || former.remaining < own.remaining)
}

/** Both keys have counted the same requests, so the usage is the larger count and not the sum. */
function combine(results: readonly CounterResult[]): CounterResult {
  const rejection = results.find(({ type }) => type === 'rejected')
  if (rejection !== undefined) return rejection
  const [own, former] = results as [Answer, Answer]
  const answer = strictest([own, former], own)
  // The states of a key include a cost that it has allowed, which the other key's refusal takes back.
  if (own.allowed !== former.allowed || answer.limitStates === undefined) return answer
  const limitStates = own.limitStates?.map((state, at) => larger(state, former.limitStates?.[at]))
  return Object.assign(answer, { limitStates })
}

function larger(own: LimitState, former = own): LimitState {
  const { previous } = (former.previous?.used ?? 0) > (own.previous?.used ?? 0) ? former : own
  return Object.assign({}, former.used > own.used ? former : own, { previous })
}
