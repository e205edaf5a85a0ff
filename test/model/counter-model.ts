import { isBlocked, type LimitState, stateOf } from './expected-answer.ts'
import { areSameLimits, burstOf, isBucket, type Limit } from './limit.ts'
import {
  exactly,
  type History,
  least,
  most,
  type Period,
  type Range,
  type Use,
} from './usage-log.ts'

/** A check that was refused, and the time when it is allowed. */
interface Promised {
  readonly limits: readonly Limit[]
  readonly cost: number
  readonly atMs: number
}

export type Correction = Pick<Use, 'reservedId' | 'only'>

/** The log of what one key was admitted: in all regions together, or in one of them. */
export class CounterModel {
  readonly #ofRule: readonly Limit[]
  #uses: Use[] = []
  #lastId = 0
  #periods: readonly Period[] = []
  #promised: Promised | undefined

  constructor(ofRule: readonly Limit[]) {
    this.#ofRule = ofRule
  }

  /** What each limit says about a check that is decided at some time within `atMs`. */
  states(limits: readonly Limit[], cost: number, atMs: Range): readonly LimitState[] {
    this.#onRequest(limits, atMs)
    const states = limits.map((limit) => stateOf(limit, this.#history, cost, atMs))
    if (!this.#isPromised(limits, cost, atMs)) return states
    // If the promise was too early, the range is empty and no answer is right.
    return states.map((state) => ({ ...state, retryAfterMs: { ...state.retryAfterMs, max: 0 } }))
  }

  /** Returns the id of the use, which a settlement can correct. */
  take(
    limits: readonly Limit[],
    tokens: Range,
    atMs: Range,
    isForced: boolean,
    only?: Use['only'],
  ): number {
    this.#addUse({ limits, tokens, atMs, isForced, only })
    return this.#lastId
  }

  /** A refusal has said when this cost is allowed. That holds until tokens are taken. */
  promise(limits: readonly Limit[], cost: number, atMs: number): void {
    this.#promised = { limits, cost, atMs }
  }

  /** The key gets other limits, which may count earlier uses a slice late. */
  change(limits: readonly Limit[], nowMs: number): void {
    if (this.#uses.length > 0 && !isBlocked(limits))
      this.#periods = this.#periodsWith(limits, exactly(nowMs))
  }

  /** Takes tokens even if there is no room, or returns some if `tokens` is negative. */
  correct(limits: readonly Limit[], tokens: number, atMs: Range, corrected: Correction): void {
    if (isBlocked(limits)) {
      // Nothing is taken from a blocked key, but tokens may be returned.
      if (tokens < 0)
        this.#addUse({ limits, tokens: { min: tokens, max: 0 }, atMs, isForced: false })
      return
    }
    this.#onRequest(limits, atMs)
    if (tokens === 0) return
    const states = limits.map((limit) => stateOf(limit, this.#history, 0, atMs))
    this.#add({
      limits,
      tokens: exactly(tokens),
      tokensElsewhere: correctedElsewhere(states, tokens),
      debt: debtOf(states, tokens),
      atMs,
      isForced: tokens > 0,
      ...corrected,
    })
  }

  reset(): void {
    this.#uses = []
    this.#promised = undefined
  }

  #addUse(use: Omit<Use, 'id' | 'tokensElsewhere'>): void {
    this.#add({ ...use, tokensElsewhere: use.tokens })
  }

  #add(use: Omit<Use, 'id'>): void {
    this.#lastId += 1
    this.#uses.push({ id: this.#lastId, ...use })
    if (use.tokens.max > 0) this.#promised = undefined
  }

  #onRequest(limits: readonly Limit[], atMs: Range): void {
    const periods = this.#periodsWith(limits, atMs)
    this.#periods = periods.with(-1, { firstRequestMs: atMs.max, ...(periods.at(-1) as Period) })
  }

  #periodsWith(limits: readonly Limit[], fromMs: Range): readonly Period[] {
    const last = this.#periods.at(-1)
    if (last !== undefined && areSameLimits(last.limits, limits)) return this.#periods
    return [...this.#periods, { limits, fromMs }]
  }

  get #history(): History {
    return { uses: this.#uses, periods: this.#periods, ofRule: this.#ofRule }
  }

  /** Whether the last refusal has said that the check is allowed by now. */
  #isPromised(limits: readonly Limit[], cost: number, atMs: Range): boolean {
    const promised = this.#promised
    if (promised === undefined || !areSameLimits(promised.limits, limits)) return false
    return cost <= promised.cost && atMs.min >= promised.atMs
  }
}

/** `states`: before the correction. */
function correctedElsewhere(states: readonly LimitState[], tokens: number): Range {
  if (tokens > 0) {
    return { min: Math.min(tokens, ...states.map(({ remaining }) => remaining.min)), max: tokens }
  }
  const used = states.map(({ limit, remaining }) => burstOf(limit) - remaining.max)
  return { min: tokens, max: -Math.min(-tokens, ...used) }
}

/**
 * Later limits take over the debt of one of the buckets. `remaining` is rounded down, so almost one
 * more token may have had room.
 */
function debtOf(states: readonly LimitState[], tokens: number): Range {
  const rooms = states.filter(({ limit }) => isBucket(limit)).map(({ remaining }) => remaining)
  return {
    min: rooms.length === 0 ? 0 : Math.max(0, tokens - most(rooms).max - 1),
    max: Math.max(0, tokens - least(rooms).min),
  }
}
