import { performance } from 'node:perf_hooks'
import type { Adjustment } from '../../core/limiter/check.ts'
import type { CheckObserver, ObservedCosts } from '../../rules/evaluation/check-observer.ts'
import {
  type ConfiguredCheck,
  isJoint,
  type RuleAnswer,
  type RuleCheck,
  type RuleCheckResult,
} from '../../rules/evaluation/rule-answer.ts'
import type {
  AdjustmentLabel,
  CheckCounters,
  DecisionPath,
  RequestStrategy,
  Strategy,
} from '../../telemetry/metrics/check-counters.ts'
import type { Driver } from '../driver.ts'
import { type CheckInput, isHeld, namesOneRule, subjectOf } from './rule-evaluator.ts'
import type { WaitingRoom } from './waiting/waiting-room.ts'

/** So many admissions wait at most. More: a busy node keeps their objects for longer. */
const BATCH_MAX = 128

interface Admission {
  readonly input: CheckInput
  readonly result: RuleAnswer
  readonly path: DecisionPath
  readonly seconds: number
}

/**
 * Counts the results of checks and adjustments in the metrics, and shows them to the observer. Ordinary
 * admissions wait for the next tick or reader: a batch takes little longer than its first check.
 */
export class CheckRecorder {
  readonly #driver: Pick<Driver, 'book'>
  readonly #counters: CheckCounters
  readonly #waitingRoom: Pick<WaitingRoom, 'isClosed'>
  readonly #observer: CheckObserver | undefined
  #admissions: Admission[] = []

  constructor(
    driver: Pick<Driver, 'book'>,
    counters: CheckCounters,
    waitingRoom: Pick<WaitingRoom, 'isClosed'>,
    observer: CheckObserver | undefined,
  ) {
    this.#driver = driver
    this.#counters = counters
    this.#waitingRoom = waitingRoom
    this.#observer = observer
    counters.catchUp = () => this.#catchUp()
  }

  /** Records a check with its latency, and returns its result. */
  finish(
    path: DecisionPath,
    startMs: number,
    input: CheckInput,
    result: RuleCheckResult,
  ): RuleCheckResult {
    const seconds = (performance.now() - startMs) / 1_000
    const isOrdinary =
      result.type === 'answer' &&
      result.reason === 'under_limit' &&
      (result.consistency === 'exact' || result.consistency === 'bounded') &&
      namesOneRule(input) &&
      input.compare === undefined
    if (!isOrdinary) this.#counters.observeLatency(this.record(input, result), path, seconds)
    else if (this.#admissions.push({ input, result, path, seconds }) >= BATCH_MAX) this.#catchUp()
    return result
  }

  #catchUp(): void {
    const admissions = this.#admissions
    if (admissions.length === 0) return
    this.#admissions = []
    for (const { input, result, path, seconds } of admissions)
      this.#counters.observeLatency(this.record(input, result), path, seconds)
  }

  /** The checks of a batch have one latency. */
  finishAll(
    path: DecisionPath,
    startMs: number,
    inputs: readonly CheckInput[],
    results: RuleCheckResult[],
  ): RuleCheckResult[] {
    const seconds = secondsSince(startMs)
    const strategies = inputs.map((input, at) => this.record(input, results[at] as RuleCheckResult))
    this.#counters.observeLatency(commonStrategy(strategies), path, seconds)
    return results
  }

  /** Records a batch in which no check was decided. */
  finishRejected(startMs: number, checks: readonly RuleCheck[]): void {
    for (const { rule } of checks) this.#counters.countRejection(rule)
    this.#counters.observeLatency('none', 'local', secondsSince(startMs))
  }

  /** Counts one check and shows it to the observer. Returns the strategy that decided it. */
  record(input: CheckInput, result: RuleCheckResult): Strategy {
    const subject = subjectOf(input)
    if (result.type === 'answer') {
      // Its limits have not refused a check whose caller has given up, or whose node closes.
      const hasLeft = subject.signal?.aborted || (this.#waitingRoom.isClosed && isHeld(input))
      if (!result.allowed && hasLeft) return 'none'
      this.#observer?.observe(result, subject, this.#costsOf(input, result))
      return this.#counters.countAnswer(result)
    }
    // The shedding has counted it, like requests that are rejected unread.
    if (result.code === 'overloaded') return 'none'
    if (!isJoint(input))
      return this.#counters.countRejection('rule' in input ? input.rule : undefined)
    // A program without types can pass any steps.
    const steps = Array.isArray(input.all) ? input.all : []
    const unknown = steps.find((step) => !this.#counters.rules.has(step?.rule))
    return this.#counters.countRejection(unknown?.rule)
  }

  /** See `CheckObserver`. */
  #costsOf(input: CheckInput, { matched, each, rule }: RuleAnswer): ObservedCosts {
    if (isJoint(input)) return input.all.map(({ cost }) => cost)
    if (input.cost !== undefined || (matched ?? each) !== undefined) return input.cost
    return this.#driver.book.simpleCost(rule)
  }

  finishAdjustment(
    action: Adjustment,
    check: ConfiguredCheck,
    result: RuleCheckResult,
  ): RuleCheckResult {
    if (result.type !== 'answer') return result
    this.#counters.countAdjustment(LABELS[action], result.rule)
    const { matched } = result
    if (action === 'penalise' && matched?.counter !== undefined) {
      this.#observer?.observeCharge?.(matched, check.cost ?? matched.rule.cost)
    }
    return result
  }

  /** Counts a reservation or a settlement once for each of its rules. */
  countAdjustments(label: AdjustmentLabel, answer: RuleAnswer): void {
    for (const { rule, matched, reason } of answer.each ?? [answer]) {
      const isUncounted =
        label === 'reserve' && (matched?.counter === undefined || reason === 'shadow')
      if (!isUncounted) this.#counters.countAdjustment(label, rule)
    }
  }
}

/** Labels of the adjustments: the names of their HTTP routes. */
const LABELS: Readonly<Record<Adjustment, AdjustmentLabel>> = {
  refund: 'refund',
  undo: 'refund',
  penalise: 'penalty',
  reset: 'reset',
}

export function commonStrategy(strategies: readonly Strategy[]): RequestStrategy {
  const [first = 'none'] = strategies
  return strategies.every((strategy) => strategy === first) ? first : 'mixed'
}

export function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1_000
}
