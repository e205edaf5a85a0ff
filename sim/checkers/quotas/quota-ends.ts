import { REPORT_MS } from '../../../src/core/node/allotments/envoy-allotment.ts'
import { ratePerMs } from '../../engine/envoys/envoy-filter.ts'
import type { Oracle, OracleContext } from '../oracle.ts'
import { FOLLOW_MS, isBucket, type QuotaKey, watchWholeKeys } from './quota-key.ts'

/** A bucket under a counted limit starts again after its next report. */
const RESTART_MS = REPORT_MS + FOLLOW_MS
/** A message between a node and the owner has arrived after this time. */
const KNOWN_MS = 1_000

/**
 * Invariant 45: in a healthy cluster, a quota ends with what it was issued under. After a reset every
 * Envoy drops its bucket. Under a counted limit, a bucket starts again after other limits, a refund or a
 * penalty. While the key owes a penalty, no Envoy refills.
 */
export const quotaEnds: Oracle = {
  invariant: 45,
  name: 'a quota ends with its limits',
  watch(context) {
    watchWholeKeys(context, watchEnds)
    return watchWholeKeys(context, watchDebts)
  },
}

function watchEnds(key: QuotaKey, { world, judges, report }: OracleContext): void {
  /** No bucket from before `sinceMs` remains after `withinMs`. A new stream keeps the Envoy's bucket. */
  const expectEnd = (what: string, sinceMs: number, withinMs: number, applies: () => boolean) => {
    world.scheduleAt(world.nowMs + withinMs, () => {
      if (!judges(key.isHealthy && applies())) return
      for (const { name, filter, connectedMs } of key.envoys) {
        const isBucketKept = typeof filter.assignment(world.nowMs)?.limit === 'object'
        if (isBucketKept && connectedMs < sinceMs - KNOWN_MS && filter.startedMs < sinceMs)
          report(`${name} keeps its bucket ${withinMs} ms after ${what}`, key.name)
      }
    })
  }
  const staysCounted = () => key.steady(RESTART_MS - 1)?.isCounted === true
  // The allotments of a key that is blocked for a moment are new ones.
  const staysSteady = () => key.steady(2 * FOLLOW_MS) !== undefined
  let former = key.steady(0)
  world.addObserver({
    onAnswer({ request, action = 'check', answer, requestedMs }) {
      if (!key.has(request) || action === 'check' || answer.type !== 'answer') return
      if (action === 'reset') expectEnd('a reset', requestedMs, FOLLOW_MS, staysSteady)
      else if (action !== 'drain' && request.cost > 0 && key.steady(FOLLOW_MS)?.isCounted)
        expectEnd(`a ${action} of ${request.cost}`, requestedMs, RESTART_MS, staysCounted)
    },
    onInterval() {
      const terms = key.steady(0)
      if (terms === undefined) return
      const isOther = terms.rate !== former?.rate || terms.burst !== former.burst
      // An Envoy may never see limits that apply only for a moment.
      const isOnlyChange = new Set(key.recent(2 * FOLLOW_MS).map(({ limits }) => limits)).size <= 2
      const hadThem = key.recent(2 * FOLLOW_MS)[0]?.limits === terms.limits
      if (isOther && isOnlyChange && !hadThem)
        expectEnd('other limits', world.nowMs - 2 * FOLLOW_MS, RESTART_MS, staysCounted)
      former = terms
    },
  })
}

function watchDebts(key: QuotaKey, { world, judges, report }: OracleContext): void {
  /** The time in which the key owes a penalty, unless it gets tokens back or other limits. */
  let debt = { fromMs: 0, untilMs: 0 }
  let givenBackMs = Number.NEGATIVE_INFINITY
  world.addObserver({
    onRequest({ request, action = 'check' }) {
      if (key.has(request) && action !== 'check' && action !== 'penalise') givenBackMs = world.nowMs
    },
    onAnswer({ request, action, answer }) {
      if (!key.has(request) || action !== 'penalise' || answer.type !== 'answer') return
      if (!answer.allowed && world.nowMs >= debt.untilMs)
        debt = { fromMs: world.nowMs, untilMs: world.nowMs + answer.retryAfterMs }
    },
    onInterval() {
      const { nowMs } = world
      if (nowMs < debt.fromMs + FOLLOW_MS || nowMs > debt.untilMs - KNOWN_MS) return
      const terms = key.steady(nowMs - debt.fromMs + FOLLOW_MS)
      const isOwed = terms?.fraction === 1 && givenBackMs < debt.fromMs - FOLLOW_MS
      if (!judges(key.isHealthy && isOwed && terms.limits.every(isBucket))) return
      for (const { name, filter, connectedMs } of key.envoys) {
        if (ratePerMs(filter.assignment(nowMs)?.limit) > 0 && connectedMs < nowMs - FOLLOW_MS)
          report(`${name} refills while its key owes tokens`, key.name)
      }
    },
  })
}
