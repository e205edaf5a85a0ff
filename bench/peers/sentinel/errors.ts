import { type Customer, DEADLINE_MS, LIMITS, type Rule } from './workload.ts'

/** What an application has seen of one check. Times count from the start of the load. */
export interface CheckRecord {
  /** An index into the customers. */
  readonly customer: number
  readonly outcome: 'admitted' | 'refused' | 'failed'
  readonly sentMs: number
  readonly doneMs: number
}

export type CountByRule = Readonly<Record<Rule, number>>

export interface Errors {
  readonly checks: number
  /** Checks without a decision within the deadline. They are in none of the other errors. */
  readonly failed: number
  /** The sum of the tenths of a second in which a failed check was sent. */
  readonly failingMs: number
  /** Admitted above the limit. */
  readonly excess: CountByRule
  /** Refused checks of honest customers. */
  readonly refused: CountByRule
}

export const NO_ERRORS: Errors = {
  checks: 0,
  failed: 0,
  failingMs: 0,
  excess: { rate: 0, quota: 0 },
  refused: { rate: 0, quota: 0 },
}

const SLOT_MS = 100
/** Limiters round their clocks to whole milliseconds. */
const CLOCK_TOLERANCE_MS = 2

/** The errors among the checks that were sent from `fromMs` until before `toMs`. */
export function errorsIn(
  customers: readonly Customer[],
  records: readonly CheckRecord[],
  fromMs: number,
  toMs: number,
): Errors {
  const isInPhase = ({ sentMs }: CheckRecord) => sentMs >= fromMs && sentMs < toMs
  const countByRule = (some: readonly CheckRecord[]): CountByRule => {
    const rules = some.filter(isInPhase).map(({ customer }) => customers[customer]?.rule)
    const count = (rule: Rule) => rules.filter((one) => one === rule).length
    return { rate: count('rate'), quota: count('quota') }
  }
  const failed = records.filter(hasFailed).filter(isInPhase)
  const decided = records.filter((record) => !hasFailed(record))
  const admitted = decided.filter(({ outcome }) => outcome === 'admitted')
  const refused = decided.filter(({ outcome }) => outcome === 'refused')
  return {
    checks: records.filter(isInPhase).length,
    failed: failed.length,
    failingMs: SLOT_MS * new Set(failed.map(({ sentMs }) => Math.floor(sentMs / SLOT_MS))).size,
    excess: countByRule(aboveTheLimit(customers, admitted)),
    refused: countByRule(refused.filter(({ customer }) => customers[customer]?.isHonest)),
  }
}

function hasFailed({ outcome, sentMs, doneMs }: CheckRecord): boolean {
  return outcome === 'failed' || doneMs - sentMs > DEADLINE_MS
}

/**
 * Replays the admitted checks through one exact token bucket for each customer. Returns those that
 * find no token at any time between their start and their answer.
 */
function aboveTheLimit(
  customers: readonly Customer[],
  admitted: readonly CheckRecord[],
): CheckRecord[] {
  const fullAtMs = customers.map(() => 0)
  const excess: CheckRecord[] = []
  const answered = admitted.toSorted((a, b) => a.doneMs - b.doneMs)
  const startsMs = earliestStartsMs(answered)
  for (const [at, record] of answered.entries()) {
    const { customer, doneMs } = record
    const sentMs = startsMs[at] as number
    const { count, periodMs } = LIMITS[(customers[customer] as Customer).rule]
    const fullAfterMs = Math.max(fullAtMs[customer] ?? 0, sentMs) + periodMs / count
    if (fullAfterMs - periodMs > doneMs + CLOCK_TOLERANCE_MS) excess.push(record)
    else fullAtMs[customer] = fullAfterMs
  }
  return excess
}

/**
 * For each check, the earliest start of it and of its customer's checks that are answered later. One of
 * those may have been decided first, and the bucket refills from then on.
 */
function earliestStartsMs(answered: readonly CheckRecord[]): number[] {
  const earliestMs = new Map<number, number>()
  const startsMs = answered.toReversed().map(({ customer, sentMs }) => {
    const startMs = Math.min(sentMs, earliestMs.get(customer) ?? sentMs)
    earliestMs.set(customer, startMs)
    return startMs
  })
  return startsMs.reverse()
}
