import { performance } from 'node:perf_hooks'
import type { Adjustment, Rejection } from '../../core/limiter/check.ts'
import { validateWait } from '../../core/limiter/check-validation.ts'
import { blockCounterName } from '../../rules/book/counter-name.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { CheckObserver } from '../../rules/evaluation/check-observer.ts'
import { isBlocked } from '../../rules/evaluation/deny-actions.ts'
import { reportToGroups } from '../../rules/evaluation/observed-groups.ts'
import { priorityByRules } from '../../rules/evaluation/priority-by-rules.ts'
import {
  type ConfiguredCheck,
  isJoint,
  type JointCheck,
  type RuleAnswer,
  type RuleCheck,
  type RuleCheckResult,
} from '../../rules/evaluation/rule-answer.ts'
import type { KeyUsage } from '../../rules/evaluation/usage.ts'
import {
  type CheckGroup,
  onlyResult,
  type Verdict,
  type VerdictOptions,
} from '../../rules/evaluation/verdict-maker.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { CheckResult, Tracing } from '../../telemetry/tracing/tracing.ts'
import type { ClusterQueries } from '../cluster/cluster-queries.ts'
import type { Driver } from '../driver.ts'
import { CheckRecorder } from './check-recorder.ts'
import { type CheckShedding, OVERLOADED_REJECTION } from './check-shedding.ts'
import { EnvoyCalls } from './envoy-calls.ts'
import { KeyResets } from './key-resets.ts'
import { LastLimits } from './last-limits.ts'
import { LastTiers } from './last-tiers.ts'
import { askingOwners } from './owner-checks.ts'
import { readUsage } from './read-usage.ts'
import { RegionResets } from './region-resets.ts'
import type { ReservationIds } from './reservation-ids.ts'
import {
  Reservations,
  type Reserve,
  type Reserved,
  type Settled,
  type Unsettled,
  type UsedTokens,
} from './reservations.ts'
import {
  type CheckInput,
  isHeld,
  namesOneRule,
  RuleEvaluator,
  subjectOf,
} from './rule-evaluator.ts'
import { WaitingRoom } from './waiting/waiting-room.ts'

export type { RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
export type { CheckInput } from './rule-evaluator.ts'

export interface ChecksDependencies {
  readonly driver: Driver
  readonly reservationIds: ReservationIds
  /** For the order of held checks between nodes. */
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly metrics: Pick<Metrics, 'checks'>
  /** Default: nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Default: no check is rejected because of overload. */
  readonly shedding?: CheckShedding | undefined
  /** Sees each answer with the text of its key, for operators. */
  readonly observer?: CheckObserver | undefined
}

/** None of the checks was decided, because some are invalid. */
export interface RejectedBatch {
  readonly type: 'rejected-batch'
  readonly rejections: readonly [IndexedRejection, ...IndexedRejection[]]
}

/** Why one check of a batch is invalid. */
export interface IndexedRejection {
  /** Position in the batch, from 0. */
  readonly index: number
  readonly rejection: Rejection
}

/**
 * The one entrance for checks. HTTP, Envoy, Redis, the library and the middleware all use it, so
 * each check takes the same steps:
 *
 * 1. An overloaded node rejects it if its priority is too low.
 * 2. `RuleEvaluator` decides it, within a span if it is traced. If it asks to wait, `WaitingRoom` holds
 *    it and has it decided again.
 * 3. `CheckRecorder` counts its last result in the metrics, and shows it to the observer.
 *
 * A check that this node decides itself never passes through a promise. There is a promise only for
 * a check that waits for another node, or for a batch that contains such a check.
 */
export class Checks {
  readonly envoyCalls: EnvoyCalls
  readonly lastLimits: LastLimits
  readonly lastTiers: LastTiers
  readonly regionResets: RegionResets
  readonly #driver: Driver
  readonly #recorder: CheckRecorder
  readonly #tracing: Tracing | undefined
  readonly #shedding: CheckShedding | undefined
  readonly #resets: KeyResets
  readonly #reservations: Reservations
  readonly #waitingRoom: WaitingRoom
  /** For the rules in force. */
  #evaluator: RuleEvaluator

  constructor(dependencies: ChecksDependencies) {
    const { driver, reservationIds, queries, metrics, tracing, shedding, observer } = dependencies
    this.#driver = driver
    this.#tracing = tracing
    this.#shedding = shedding
    this.#resets = new KeyResets(driver)
    this.#reservations = new Reservations(reservationIds, driver, this.#resets, queries, observer)
    this.lastLimits = new LastLimits(driver, queries)
    this.lastTiers = new LastTiers(driver, queries)
    this.regionResets = new RegionResets(driver, queries, () => this.#evaluator, this.lastLimits)
    this.#waitingRoom = new WaitingRoom(driver, queries)
    this.#recorder = new CheckRecorder(driver, metrics.checks, this.#waitingRoom, observer)
    this.envoyCalls = new EnvoyCalls({
      driver,
      tracing,
      counters: metrics.checks,
      recorder: this.#recorder,
      evaluator: () => this.#evaluator,
      isShed: (input) => this.#isShed(input),
      refund: (check) => this.adjust('refund', check),
    })
    this.#evaluator = this.#createEvaluator(driver.book)
    driver.onRules((book) => {
      this.#evaluator = this.#createEvaluator(book)
    })
  }

  check(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const startMs = performance.now()
    const isUsual =
      this.#tracing === undefined && !this.#shedding?.active && namesOneRule(input) && !input.wait
    const result = isUsual ? this.#evaluator.check(input) : this.#shedOrDecide(input)
    if (result instanceof Promise) return this.#finishLater(startMs, input, result)
    return this.#recorder.finish('local', startMs, input, result)
  }

  #finishLater(
    startMs: number,
    input: CheckInput,
    result: Promise<RuleCheckResult>,
  ): Promise<RuleCheckResult> {
    return result.then((answer) => {
      if (!isHeld(input)) return this.#recorder.finish('forwarded', startMs, input, answer)
      // The time that it has waited is not the latency of the node.
      this.#recorder.record(input, answer)
      return answer
    })
  }

  /** See `Driver.atOnce`. */
  atOnce(ask: () => void): void {
    this.#driver.atOnce(ask)
  }

  /** Decides independent checks. Returns the results in the order of the inputs. */
  checkAll(inputs: readonly CheckInput[]): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    return this.#driver.atOnce(() => this.#checkAll(performance.now(), inputs))
  }

  /**
   * Like `checkAll`, for checks of one rule. If any of them is invalid, none is decided and all
   * count as rejected.
   */
  checkAllOrNone(
    checks: readonly RuleCheck[],
  ): RuleCheckResult[] | Promise<RuleCheckResult[]> | RejectedBatch {
    const startMs = performance.now()
    if (checks[0] !== undefined && this.#isShed(checks[0])) {
      return { type: 'rejected-batch', rejections: [{ index: 0, rejection: OVERLOADED_REJECTION }] }
    }
    return this.#driver.atOnce(() => {
      const [first, ...more] = this.#findRejections(checks)
      if (first === undefined) return this.#checkAll(startMs, checks)
      this.#recorder.finishRejected(startMs, checks)
      return { type: 'rejected-batch', rejections: [first, ...more] }
    })
  }

  /** Gives tokens of a key back, takes tokens even above the limit, or resets the key. Answers with its new state. */
  adjust(action: Adjustment, check: ConfiguredCheck): RuleCheckResult | Promise<RuleAnswer> {
    const count = (result: RuleCheckResult) =>
      this.#recorder.finishAdjustment(action, check, result)
    const result = this.#evaluator.adjust(action, check)
    // An adjustment is rejected at once, unless its counter is removed while it waits for former use.
    return result instanceof Promise ? (result.then(count) as Promise<RuleAnswer>) : count(result)
  }

  /**
   * Takes tokens, to be settled within `forMs`. Default and maximum: an hour. It counts as a check, too.
   * Its latency is not recorded, because it always passes through a promise.
   */
  async reserve(
    check: RuleCheck | JointCheck,
    forMs?: number,
  ): Promise<Reserved<RuleAnswer> | Rejection> {
    if (this.#isShed(check)) return OVERLOADED_REJECTION
    const result = await this.#traced<never, Reserved<RuleAnswer> | Rejection>(
      () => this.#reserve(check, forMs),
      check.traceparent,
    )
    this.#recorder.record(check, result.type === 'reserved' ? result.answer : result)
    if ('id' in result) this.#recorder.countAdjustments('reserve', result.answer)
    return result
  }

  /**
   * `used` can name the rules of the steps. A step that is not named keeps its reserved cost, but its
   * permits return. For several steps, a plain number must be 0 unless all reserved the same cost.
   */
  async settle(id: string, used: UsedTokens): Promise<Settled<RuleAnswer> | Unsettled | Rejection> {
    const result = await this.#reservations.settle(id, used, () => this.#evaluator)
    if (result.type === 'settled' && !result.again)
      this.#recorder.countAdjustments('settle', result.answer)
    return result
  }

  /** Refuses all held checks, and holds no more. Call it when the node begins to close. */
  endWaiting(): void {
    this.#waitingRoom.close()
  }

  /** The state of a key, for the node's own use. It takes no tokens, and does not count as a check. */
  peek(check: ConfiguredCheck): RuleCheckResult | Promise<RuleCheckResult> {
    return this.#evaluator.check({ ...check, cost: 0, usage: true })
  }

  /**
   * Like `peek`, for limits that the key may not have. After a `peek`, its owner would take them for those
   * of its last check.
   */
  async suppose(check: ConfiguredCheck): Promise<RuleCheckResult> {
    const group = this.#evaluator.prepare({ ...check, cost: 0 }, { usage: 'only' })
    if ('code' in group || group.checks[0]?.type === 'answered') return this.peek(check)
    const answer = await this.#evaluator.verdicts.answer(group)
    if (answer.type === 'rejected' || !answer.allowed) return answer
    const { usage = [] } = answer
    const [least] = usage.toSorted((a, b) => a.remaining - b.remaining)
    if (least === undefined) return answer
    const { limit, used, remaining, renews } = least
    const resetMs = used && Math.max(0, Math.ceil(Date.parse(renews) - this.#driver.timeMs()))
    return { ...answer, limit, used, remaining, resetMs, limitIndex: usage.indexOf(least) }
  }

  /** See `readUsage`. */
  usage(request: Parameters<typeof readUsage>[1]): Promise<KeyUsage[] | Rejection> {
    return readUsage(this.#evaluator, request)
  }

  /** See `Driver.awaitsTier`. */
  awaitsTier({ matched }: RuleAnswer): boolean {
    if (matched?.counter === undefined) return false
    const { counter: rule, key, limits } = matched
    return this.#driver.awaitsTier({ rule, key, limits })
  }

  /** The rest of the `block` of a key. 0 if it has none. */
  async blockedForMs(rule: string, key: string): Promise<number> {
    const state = await this.#driver.check({ rule: blockCounterName(rule), key, cost: 0 })
    return state.type === 'answer' && isBlocked(state) ? state.resetMs : 0
  }

  /** Returns the rejection that `check` would return now. Decides and counts nothing. */
  validate(check: CheckInput): Rejection | undefined {
    return this.#evaluator.validate(check)
  }

  #createEvaluator(book: RuleBook): RuleEvaluator {
    const driver = this.#driver
    return new RuleEvaluator({
      book,
      nodeName: driver.name,
      nowMs: () => driver.timeMs(),
      backend: driver,
      resets: this.#resets,
      validate: (request) => driver.core.validate(request),
      estimate: (request) => driver.core.estimate(request, driver.timeMs()),
      recall: (request) => {
        const known = driver.core.recall(request, driver.timeMs())
        return known && driver.ordered.mustWait(request) ? undefined : known
      },
      areRulesDiffering: () => driver.core.replica.peerMetadata.areRulesDiffering,
      isOutsideCluster: () => {
        const { refusals, seedContact } = driver.core.replica
        return refusals.isRefused || seedContact.unreached > 0
      },
    })
  }

  #checkAll(
    startMs: number,
    inputs: readonly CheckInput[],
  ): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    const results = inputs.map((input) => this.#shedOrDecide(input))
    if (results.some((result) => result instanceof Promise)) {
      return Promise.all(results).then((all) =>
        this.#recorder.finishAll('forwarded', startMs, inputs, all),
      )
    }
    return this.#recorder.finishAll('local', startMs, inputs, results as RuleCheckResult[])
  }

  #findRejections(checks: readonly RuleCheck[]): IndexedRejection[] {
    const rejections: IndexedRejection[] = []
    for (let index = 0; index < checks.length; index++) {
      const rejection = this.validate(checks[index] as RuleCheck)
      if (rejection === undefined) continue
      rejections.push({ index, rejection })
      // An unknown rule or invalid cost is the same for every key, so it is reported once.
      if (rejection.code !== 'invalid_key') break
    }
    return rejections
  }

  #shedOrDecide(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const tracing = this.#tracing
    if (tracing === undefined)
      return this.#isShed(input) ? OVERLOADED_REJECTION : this.#decide(input)
    return tracing.traceCheck(
      () => (this.#isShed(input) ? OVERLOADED_REJECTION : this.#decide(input)),
      subjectOf(input).traceparent,
    )
  }

  /**
   * Listeners have already rejected what they could by its headers. So a check without a low
   * priority passes here, unless its rules have a priority.
   */
  #isShed(input: CheckInput): boolean {
    const shedding = this.#shedding
    if (shedding?.active !== true) return false
    const isLow = subjectOf(input).priority === 'low'
    const priority = isLow ? 'low' : priorityByRules(this.#driver.book, input)
    return priority !== 'high' && shedding.rejects(priority)
  }

  #decide(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    if (!isHeld(input)) return this.#evaluator.check(input)
    const decide = (group: CheckGroup, options: VerdictOptions) => {
      return this.#evaluator.verdicts.decide([group], options)
    }
    const rejection = this.#validateHeld(input)
    return (
      rejection ??
      this.#hold(input, decide).then((held) => ('code' in held ? held : onlyResult(held)))
    )
  }

  async #reserve(
    check: RuleCheck | JointCheck,
    forMs: number | undefined,
  ): Promise<Reserved<RuleAnswer> | Rejection> {
    const steps = isJoint(check) ? check.all : [check]
    let reserve: Reserve | undefined
    const decide = (group: CheckGroup, options?: VerdictOptions) => {
      reserve = this.#reservations.begin(group, steps)
      return this.#evaluator.verdicts.decide([group], options)
    }
    const decideOnce = async () => {
      const startMs = performance.now()
      const group = askingOwners(this.#evaluator.prepare(check))
      if ('code' in group) return group
      const verdict = await decide(group)
      reportToGroups(onlyResult(verdict), startMs)
      return verdict
    }
    const verdict = await (isHeld(check)
      ? (this.#validateHeld(check) ?? this.#hold(check, decide))
      : decideOnce())
    return 'code' in verdict ? verdict : (reserve as Reserve)(verdict, forMs)
  }

  /** An invalid check gets no place in a queue. */
  #validateHeld(input: CheckInput): Rejection | undefined {
    return validateWait(subjectOf(input).maxWaitMs) ?? this.#evaluator.validate(input)
  }

  async #hold(
    input: CheckInput,
    decide: (group: CheckGroup, options: VerdictOptions) => Verdict | Promise<Verdict>,
  ): Promise<Verdict | Rejection> {
    const { maxWaitMs = 0, signal, timeoutMs, priority, usage } = subjectOf(input)
    const prepare = (delayMs: number) =>
      askingOwners(
        this.#evaluator.prepare(input, { timeoutMs, priority, usage, maxWaitMs: delayMs }),
      )
    const held = await this.#waitingRoom.hold({
      maxWaitMs,
      signal,
      prepare: (delayMs) => {
        const group = prepare(delayMs)
        // Rules in shadow mode never hold a check, so they judge it by its whole wait at once.
        return 'code' in group || !isOnlyShadow(group) ? group : prepare(maxWaitMs)
      },
      decide,
    })
    // The time that it has waited says nothing about the new limits of a rollout.
    if (!('code' in held)) reportToGroups(onlyResult(held), performance.now())
    return held
  }

  #traced<Now extends CheckResult, Later extends CheckResult>(
    decide: () => Now | Promise<Later>,
    traceparent: string | undefined,
  ): Now | Promise<Later> {
    return this.#tracing === undefined ? decide() : this.#tracing.traceCheck(decide, traceparent)
  }
}

function isOnlyShadow({ checks }: CheckGroup): boolean {
  return checks.every((check) => check.type !== 'counted' || check.matched.rule.mode === 'shadow')
}
