import { overshootOf } from '../../sim/checkers/model/overshoot.ts'
import { isWithinBound } from '../../sim/checkers/model/within-bound.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import type { CheckRecord } from './check-record.ts'
import type { Span, Struck } from './faults/fault.ts'
import { minimumOvershoot } from './minimum-overshoot.ts'
import { DEMO } from './rules.ts'
import { certainWrongRefusals } from './wrong-refusals.ts'

/** What clients saw of one key, judged by nothing else. Tokens, and milliseconds. */
export interface Judgement {
  readonly checks: number
  readonly allowed: number
  readonly bound: number
  /**
   * O as it surely was, whenever within its time each check was decided. This one is held against
   * the bound.
   */
  readonly sure: number
  /** O by the times at which clients were let through; never below the sure one. */
  readonly seen: number
  /** Share of checks; undefined when limits changed in between. */
  readonly wronglyRefused: number | undefined
  /** From a question to its answer, by the node that gave it. */
  readonly slowestMs: number
  /** Checks that no node answered in time though one was alive. */
  readonly lost: number
  /** Answers that were neither a decision nor "ask another", by status. */
  readonly odd: Readonly<Record<number, number>>
  readonly isWithin: boolean
}

export function judge(log: readonly CheckRecord[], bound: number, struck: Struck = {}): Judgement {
  const answered = log.filter(({ status }) => status === 200)
  const admissions = answered.filter(({ allowed }) => allowed)
  const whole = { fromMs: Number.NEGATIVE_INFINITY, toMs: Number.POSITIVE_INFINITY, limit: DEMO }
  const spans = struck.spans ?? [whole]
  const worst = (overshoot: (admissions: readonly CheckRecord[], limit: LimitPolicy) => number) =>
    Math.max(...spans.map((span) => overshoot(admissions.filter(isIn(span)), span.limit)))
  const sure = worst(minimumOvershoot)
  const wrong = struck.spans === undefined ? certainWrongRefusals(log, DEMO) : undefined
  return {
    checks: log.length,
    allowed: admissions.length,
    bound,
    sure,
    seen: worst((some, limit) => overshootOf(some.map(whenLetThrough), limit)),
    wronglyRefused: wrong === undefined ? undefined : wrong / Math.max(1, log.length),
    slowestMs: answered.reduce((max, { sentMs, doneMs }) => Math.max(max, doneMs - sentMs), 0),
    lost: log.filter((one) => one.status === 0 && !isDuring(one, struck.outage)).length,
    odd: oddOf(log),
    isWithin: isWithinBound(sure, bound),
  }
}

/** Tokens admitted by nodes that said in their answers that they stood in for the owner. */
export function tokensByFallbacks(log: readonly CheckRecord[]): number {
  return log.reduce((sum, { allowed, degraded, cost }) => sum + (allowed && degraded ? cost : 0), 0)
}

function isIn({ fromMs, toMs }: Span): (seen: CheckRecord) => boolean {
  return ({ sentMs, doneMs }) => sentMs >= fromMs && doneMs <= toMs
}

function whenLetThrough({ doneMs, cost }: CheckRecord) {
  return { atMs: doneMs, cost }
}

/** Nobody can answer when nobody lives. */
function isDuring({ wantedMs, doneMs }: CheckRecord, outage: Span | undefined): boolean {
  return outage !== undefined && doneMs >= outage.fromMs && wantedMs <= outage.toMs
}

/** Answers that are no decision, by status. */
export function oddOf(log: readonly CheckRecord[]): Record<number, number> {
  const odd: Record<number, number> = {}
  for (const { status } of log)
    if (status !== 0 && status !== 200) odd[status] = (odd[status] ?? 0) + 1
  return odd
}
