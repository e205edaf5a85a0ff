import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'

export interface RuleLimit {
  readonly rule: string
  /** The limit with the smallest burst, which is reached first. */
  readonly limit: LimitPolicy
}

/** What the checks that `weir dev` proposes are about. */
export interface ExampleLimit extends RuleLimit {
  /** Whether its tokens return so slowly that a second request for all of them is surely denied. */
  readonly isSlow: boolean
}

/** Keys of the examples. Each is used by one command, so their order does not matter. */
export const EXAMPLE_KEYS = ['ada', 'bob'] as const

/** The time between two requests of one command, on a very busy machine. */
const SLOW_MS_MIN = 5_000
/** A window may end between two requests. With this factor that is improbable. */
const WINDOW_END_FACTOR = 100

/**
 * Chooses the rule whose tokens return last, because its answers are the same at any time.
 * Undefined if no rule denies anything, or if each node decides for itself.
 */
export function findExampleLimit(book: RuleBook, nowMs: number): ExampleLimit | undefined {
  const limits = sharedLimits(book, nowMs).sort((a, b) => refillMs(b.limit) - refillMs(a.limit))
  // The examples name no tier, so a slow rule without tiers is easier to understand.
  const plain = limits.find(({ rule, limit }) => {
    return book.tierOf(rule) === undefined && refillMs(limit) >= SLOW_MS_MIN
  })
  const slowest = plain ?? limits[0]
  return slowest && { ...slowest, isSlow: refillMs(slowest.limit) >= SLOW_MS_MIN }
}

/** Chooses the rule with the highest rate, because a chart of seconds shows it best. */
export function findTrafficLimit(book: RuleBook, nowMs: number): RuleLimit | undefined {
  const rateOf = ({ limit: { rate } }: RuleLimit) => rate.count / rate.periodMs
  return sharedLimits(book, nowMs).sort((a, b) => rateOf(b) - rateOf(a))[0]
}

function sharedLimits(book: RuleBook, nowMs: number): RuleLimit[] {
  return book.definitions.flatMap(({ name, mode }) => {
    const [limits, other] = EXAMPLE_KEYS.map((key) => {
      const matched = book.named(name, key, () => undefined, nowMs)
      return (
        matched?.limits ?? book.coreRules.find((rule) => rule.name === matched?.counter)?.limits
      )
    })
    const isSuitable = mode === 'enforce' && limits === other
    return limits === undefined || !isSuitable ? [] : [{ rule: name, limit: tightest(limits) }]
  })
}

function tightest(limits: readonly LimitPolicy[]): LimitPolicy {
  return limits.reduce((least, limit) => (limit.burst < least.burst ? limit : least))
}

/** For how long a limit denies a check of its whole burst after another one. */
function refillMs({ rate, burst, algorithm }: LimitPolicy): number {
  const type = algorithm?.type
  const isWindowShared = algorithm?.type === 'fixed-window' && algorithm.opens === 'aligned'
  if (isWindowShared || type === 'calendar-window') return rate.periodMs / WINDOW_END_FACTOR
  return (burst * rate.periodMs) / rate.count
}
