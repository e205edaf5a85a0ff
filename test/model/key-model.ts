import { CounterModel } from './counter-model.ts'
import { isBlocked, type LimitState } from './expected-answer.ts'
import { burstOf, hasPermitsAndOthers, isLeaky, type Limit, smallestBurst } from './limit.ts'
import { BLOCK_MS, type RuleDefinition } from './rules.ts'
import { exactly, most, type Range } from './usage-log.ts'

/** One step of a check: what it costs one key, under the limits and in the region of that request. */
export interface KeyStep {
  readonly key: KeyModel
  readonly limits: readonly Limit[]
  readonly cost: number
  readonly region: string
}

/** What a key says about a step at one time. */
export interface StepState extends KeyStep {
  readonly atMs: Range
  /** The limits for all regions together, and those of the region, as far as there are any. */
  readonly counters: readonly (readonly LimitState[])[]
  readonly states: readonly LimitState[]
  /** Until all limits have room. */
  readonly roomMs: Range
  /** The rest of a block. */
  readonly blockMs: Range
  /** What its leaky buckets make the work wait. */
  readonly delayMs: Range
}

/** The ids of the uses of a step, one for each of its counters. */
export type UseIds = readonly number[]

const ALL_REGIONS = '*'

/** What the documentation says about one key of one rule. */
export class KeyModel {
  readonly rule: RuleDefinition
  /**
   * Whether no answer has shown what a rule in shadow mode has counted. Such a key is not compared
   * any more.
   */
  isUnknown = false
  readonly #counters = new Map<string, CounterModel>()
  /** When the block after a refusal ends. `min` is 0 if there may be none. */
  #blockedUntilMs = exactly(0)

  constructor(rule: RuleDefinition) {
    this.rule = rule
  }

  get isShadow(): boolean {
    return this.rule.mode === 'shadow'
  }

  /** The step is decided at some time within `atMs`. */
  stateOf(step: KeyStep, atMs: Range): StepState {
    const counters = this.#countersOf(step).map(({ counter, limits }) => {
      return counter.states(limits, step.cost, atMs)
    })
    const states = counters.flat()
    const roomMs = most(states.map((state) => state.retryAfterMs))
    const delayMs = most(states.filter(({ limit }) => isLeaky(limit)).map(({ resetMs }) => resetMs))
    const blockMs = {
      min: Math.max(0, this.#blockedUntilMs.min - atMs.max),
      max: Math.max(0, this.#blockedUntilMs.max - atMs.min),
    }
    return { ...step, atMs, counters, states, roomMs, blockMs, delayMs }
  }

  /** `isForced`: even if there is no room. */
  take(step: KeyStep, atMs: Range, isForced = false): UseIds {
    if (step.cost === 0) return []
    return this.#countersOf(step).map(({ counter, limits }) => {
      return counter.take(limits, exactly(step.cost), atMs, isForced)
    })
  }

  /**
   * Counts hits for which there may be no room. The documentation does not say if they hold permits
   * beside other limits, like a check, or none, like a penalty.
   */
  charge(step: KeyStep, atMs: Range): void {
    this.correct(step, step.cost, atMs)
    if (!hasPermitsAndOthers(step.limits)) return
    for (const { counter, limits } of this.#countersOf(step)) {
      counter.take(limits, { min: 0, max: step.cost }, atMs, true, 'permits')
    }
  }

  /** The step was refused, and its answer has said when it is allowed. */
  promise(step: KeyStep, atMs: number): void {
    for (const { counter, limits } of this.#countersOf(step))
      counter.promise(limits, step.cost, atMs)
  }

  /**
   * Applies `drain_on_deny` and `block`, because the limits of this key have refused a step, or may
   * have. A refusal during a block has no consequence.
   */
  punish(state: StepState, isAtFault: boolean, isDrainCertain = true): void {
    const { atMs, blockMs, cost } = state
    if (cost === 0 || blockMs.min > 0) return
    // A key is not punished if it has room again before the verdict.
    const staysFull =
      atMs.min === atMs.max || state.roomMs.min > 0 || cost > smallestBurst(state.limits)
    const isCertain = isAtFault && staysFull && blockMs.max === 0
    if (this.rule.drain_on_deny === true) {
      for (const [at, { counter, limits }] of this.#countersOf(state).entries()) {
        for (const { limit, remaining, retryAfterMs } of state.counters[at] ?? []) {
          if (retryAfterMs.max === 0 && cost <= burstOf(limit)) continue
          const isRefusing = retryAfterMs.min > 0 || state.limits.length === 1
          const min = isCertain && isRefusing && isDrainCertain ? remaining.min : 0
          const only = limits.length > 1 ? limit : undefined
          counter.take(limits, { min, max: remaining.max }, atMs, false, only)
        }
      }
    }
    if (this.rule.block !== undefined) {
      const min = isCertain ? atMs.min + BLOCK_MS : this.#blockedUntilMs.min
      this.#blockedUntilMs = { min, max: atMs.max + BLOCK_MS }
    }
  }

  /**
   * Takes tokens even if there is no room, or returns some if `tokens` is negative. Beside other
   * limits, only permits return, and none are taken. `reserved` are the uses that a settlement corrects.
   */
  correct(step: KeyStep, tokens: number, atMs: Range, reserved: UseIds = []): void {
    const only = hasPermitsAndOthers(step.limits) ? (tokens < 0 ? 'permits' : 'others') : undefined
    for (const [at, { counter, limits }] of this.#countersOf(step).entries()) {
      const reservedId = tokens < 0 ? reserved[at] : undefined
      const corrected = reservedId === undefined ? {} : { reservedId }
      counter.correct(limits, tokens, atMs, { only, ...corrected })
    }
  }

  /** The key gets other limits. */
  change(step: KeyStep, nowMs: number): void {
    for (const { counter, limits } of this.#countersOf(step)) counter.change(limits, nowMs)
  }

  /** A reset returns the tokens of the key in all regions, not only in that of the asked node. */
  reset(step: KeyStep): void {
    if (isBlocked(step.limits)) return
    for (const counter of this.#counters.values()) counter.reset()
    this.#blockedUntilMs = exactly(0)
  }

  #countersOf({ limits, region }: KeyStep) {
    const parts = [
      { name: ALL_REGIONS, limits: limits.filter(({ per }) => per === undefined) },
      { name: region, limits: limits.filter(({ per }) => per !== undefined) },
    ]
    return parts
      .filter((part) => part.limits.length > 0)
      .map(({ name, limits }) => {
        const counter = this.#counters.get(name) ?? new CounterModel(this.rule.limits)
        this.#counters.set(name, counter)
        return { counter, limits }
      })
  }
}

export function statesOf(steps: readonly KeyStep[], atMs: Range): readonly StepState[] {
  return steps.map((step) => step.key.stateOf(step, atMs))
}

/** Until the step is allowed. */
export function retryAfterMsOf({ roomMs, blockMs }: StepState): Range {
  return most([roomMs, blockMs])
}

export function enforced<Step extends KeyStep>(steps: readonly Step[]): readonly Step[] {
  return steps.filter(({ key }) => !key.isShadow)
}
