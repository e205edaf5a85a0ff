import {
  areSameLimits,
  burstOf,
  hasPermitsAndOthers,
  isBucket,
  isLeaky,
  isPermits,
  type Limit,
  rateOf,
} from '../../model/limit.ts'
import { exactly, least, type Range } from '../../model/usage-log.ts'
import { type Limits, LOWERED_SHARE, PACE } from './sequence.ts'

// Slow limits refill much less than a token during a sequence. So a sum of what was used says what is
// left. The sums are ranges, because the documentation leaves some cases open.

interface Use {
  min: number
  max: number
}

/** What one slow limit counts. */
interface Meter extends Use {
  readonly limit: Limit
  readonly burst: number
  /** The least debt. Use above a lowered limit is no debt. */
  owed: number
  /** The most use under former limits. Beside other limits, a refund of permits may leave it. */
  inherited: number
}

/** A token of `PACE` returns within this time, also while the rule is lowered. */
const PACE_TOKEN_MS = 70
/** Use may count late by a slice, and after a change the whole burst may be in use. */
const PACE_SLACK_MS = 2_500
/** Nodes know debts up to four bursts. */
const USED_BURSTS_MAX = 3

/** What a key has used in one counter: its rule, a tier, or a region. */
export class CounterLedger {
  limits: Limits = []
  #meters: Meter[] = []
  /** What a limit counts that begins to apply. */
  #history: Use = { min: 0, max: 0 }
  #isLowered = false
  /** After a refund to a key that is above its lowered limit, only the written limit is certain. */
  #isLoweringOpen = false
  #hadPermits = false
  /** A change carries the use of one limit over, so it can forget what a drain has taken from another. */
  #hasPartialDrain = false
  #paceIdleMs = 0
  readonly #taken: { readonly tokens: number; readonly atMs: number }[] = []

  get owed(): number {
    return Math.max(0, ...this.#meters.map(({ owed }) => owed))
  }

  get isUsed(): boolean {
    return this.#meters.some(({ min }) => min > 0)
  }

  /** Also if the tokens have returned since. */
  get mayBeUsed(): boolean {
    return this.#taken.some(({ tokens }) => tokens > 0) || this.#history.max > 0
  }

  /** How many tokens can be charged before the debt is larger than nodes promise to know. */
  get chargeable(): number {
    const rooms = this.#meters.map(({ burst, max }) => USED_BURSTS_MAX * burst - max)
    return Math.max(0, Math.min(...rooms))
  }

  /** The largest cost that a check can have. */
  get costMax(): number {
    return Math.min(...this.limits.map((limit) => this.#allowed(burstOf(limit))))
  }

  /** What was used stays used, and debts stay. */
  apply(limits: Limits, isLowered: boolean, nowMs: number): void {
    if (isLowered !== this.#isLowered) this.#isLoweringOpen = false
    this.#isLowered = isLowered
    if (areSameLimits(limits, this.limits)) return
    // What a window has counted above its limit is use, and no debt.
    const debts = this.#meters.map(({ limit, owed }) => (isBucket(limit) ? owed : 0))
    const owed = debts.length === 0 ? 0 : Math.min(...debts, this.#history.min)
    this.#hadPermits ||= this.limits.some(isPermits)
    this.limits = limits
    this.#meters = limits
      .filter((limit) => limit.rate !== PACE.rate)
      .map((limit) => {
        const burst = burstOf(limit)
        const left = Math.min(owed, this.#history.min - burst, (USED_BURSTS_MAX - 1) * burst)
        return {
          ...this.#history,
          limit,
          burst,
          owed: Math.max(0, left),
          inherited: this.#history.max,
        }
      })
    this.#usePace(this.#hasPace ? owed : 0, nowMs)
  }

  /** The tokens that the slow limits have left. Below 0 if they are exceeded. */
  free(): Range {
    return least(this.#meters.map((meter) => this.#freeOf(meter)))
  }

  /** The value of `used` for each slow limit. A bucket has only the use that fits into it, and its debt. */
  used(): readonly Range[] {
    return this.#meters.map(({ limit, min, max, burst, owed }) => {
      return { min: isBucket(limit) ? Math.min(min, burst + owed) : min, max }
    })
  }

  /** The value of `remaining`. */
  remaining(nowMs: number): Range {
    const pace = this.#allowed(burstOf(PACE))
    const ofPace = this.#hasPace ? [{ min: this.paceWaitMs(nowMs) > 0 ? 0 : pace, max: pace }] : []
    const { min, max } = least([this.free(), ...ofPace])
    return { min: Math.max(0, min), max: Math.max(0, max) }
  }

  /** The longest time until the fast limit has all its tokens. */
  paceWaitMs(nowMs: number): number {
    return this.#hasPace ? Math.max(0, this.#paceIdleMs - nowMs) : 0
  }

  /** A check with cost 0 is refused while the key owes tokens, or has exceeded a window. */
  lacksRoom(cost: number): boolean {
    if (cost > 0) {
      return this.#meters.some((one) => this.#freeOf(one).max < this.#needed(one, one.min, cost))
    }
    const isWindow = (limit: Limit) => !isBucket(limit) && !isPermits(limit)
    return this.#meters.some(({ owed, limit, min, burst }) => {
      return owed > 0 || (isWindow(limit) && min > burst)
    })
  }

  /** Only Envoy can report more than the burst of the fast limit. */
  mayLackRoom(cost: number): boolean {
    if (this.#hasPace && cost > this.#allowed(burstOf(PACE))) return true
    return this.#meters.some((one) => this.#freeOf(one).min < this.#needed(one, one.max, cost))
  }

  /** The work of a slow leaky bucket would wait for hours after each earlier token. */
  queued(): Range {
    const leaky = this.#meters.filter(({ limit }) => isLeaky(limit))
    return leaky[0] ?? exactly(0)
  }

  /** The least time until the buckets have room. */
  retryAfterMsMin(cost: number): number {
    const waits = this.#meters.map(({ limit, min, burst, owed }) => {
      const { count, periodMs } = rateOf(limit)
      const missing = Math.min(min, burst + owed) + cost - burst
      return isBucket(limit) ? ((missing - 1) * periodMs) / count : 0
    })
    return Math.max(0, ...waits)
  }

  /** The most tokens that were taken or charged after this time. */
  takenSince(sinceMs: number): number {
    return this.#taken.reduce((sum, { tokens, atMs }) => (atMs > sinceMs ? sum + tokens : sum), 0)
  }

  take(cost: Range, nowMs: number): void {
    this.#taken.push({ tokens: cost.max, atMs: nowMs })
    for (const meter of this.#meters) add(meter, cost)
    // Permits do not lengthen the memory of rates, and the fast one forgets soon.
    const isForgotten = this.#hasPace && this.#meters.every(({ limit }) => isPermits(limit))
    add(this.#history, isForgotten ? { min: 0, max: cost.max } : cost)
    this.#usePace(cost.max, nowMs)
  }

  /** Leased tokens count as used, also if no check gets them. */
  lease(tokens: number, nowMs: number): void {
    this.take({ min: 0, max: Math.max(0, Math.min(tokens, this.free().max)) }, nowMs)
  }

  /** Takes tokens even without room. Beside other limits, permits count `permits`. */
  charge(cost: Range, nowMs: number, permits = exactly(0), limits = this.limits): void {
    this.#taken.push({ tokens: cost.max, atMs: nowMs })
    const isMixed = hasPermitsAndOthers(limits)
    for (const meter of this.#meters) {
      const tokens = isMixed && isPermits(meter.limit) ? permits : cost
      meter.owed = Math.max(
        0,
        Math.min(meter.min, meter.burst + meter.owed) + tokens.min - meter.burst,
      )
      add(meter, tokens)
    }
    add(this.#history, isMixed ? { min: 0, max: cost.max } : cost)
    this.#usePace(cost.max, nowMs)
  }

  /** Beside other limits, only permits return. `limits` are those of all counters of the key. */
  refund(cost: number, limits: Limits): void {
    const isMixed = hasPermitsAndOthers(limits)
    this.#isLoweringOpen ||= this.#isLowered && this.free().min < 0
    this.#forgetExcess()
    for (const meter of this.#meters) {
      if (isMixed && !isPermits(meter.limit)) {
        // A permit of former limits is one count for all present ones.
        if (this.#hadPermits) add(meter, { min: -Math.min(cost, meter.inherited), max: 0 })
        continue
      }
      const kept = isMixed ? Math.min(meter.inherited, meter.max) : 0
      add(meter, exactly(-cost))
      meter.max = Math.max(meter.max, kept)
      meter.owed = Math.max(0, meter.owed - cost)
    }
    add(this.#history, { min: -cost, max: isMixed ? 0 : -cost })
  }

  /** Takes what is left in each limit. */
  drain(cost: number, isCertain: boolean, nowMs: number): void {
    const refusing = this.#meters.filter(
      (one) => this.#freeOf(one).min < this.#needed(one, one.max, cost),
    )
    const certain = refusing.filter(
      (one) => isCertain && this.#freeOf(one).max < this.#needed(one, one.min, cost),
    )
    const left = refusing.map(({ burst, min }) => Math.max(0, burst - min))
    const max = Math.max(...left, this.#hasPace ? burstOf(PACE) : 0)
    const isAll = isCertain && certain.length === this.#meters.length
    add(this.#history, { min: isAll ? Math.max(0, this.remaining(nowMs).min) : 0, max })
    this.#hasPartialDrain ||= !isAll
    for (const meter of refusing) meter.max = Math.max(meter.max, meter.burst)
    for (const meter of certain) meter.min = Math.max(meter.min, meter.burst)
    this.#usePace(0, nowMs)
  }

  /**
   * Use above a lowered limit is uncertain: "A node that restarts knows only the present limits", and a
   * refund may count from the present burst.
   */
  #forgetExcess(): void {
    for (const meter of this.#meters) {
      const kept = meter.burst + meter.owed
      if (meter.max <= kept) continue
      meter.min = Math.min(meter.min, kept)
      this.#history.min = Math.min(this.#history.min, kept)
    }
  }

  /** The next owner derives its levels from the counts, as a new limit does. That can be stricter. */
  changeOwner(): void {
    this.#forgetExcess()
    this.mayRecount()
  }

  /** After a change, a limit may count all that any former one has counted. */
  mayRecount(): void {
    for (const meter of this.#meters) {
      meter.max = Math.max(meter.max, this.#history.max)
      if (this.#hasPartialDrain) meter.min = Math.min(meter.min, this.#history.min)
    }
  }

  reset(): void {
    for (const meter of this.#meters)
      Object.assign(meter, { min: 0, max: 0, owed: 0, inherited: 0 })
    this.#history = { min: 0, max: 0 }
    this.#isLoweringOpen = false
    this.#hadPermits = false
    this.#hasPartialDrain = false
    this.#paceIdleMs = 0
  }

  toString(): string {
    const uses = this.#meters.map(({ min, max, burst, owed }) => {
      return `${min === max ? min : `${min} to ${max}`} of ${burst}${owed > 0 ? `, owes ${owed}` : ''}`
    })
    return uses.join(' and ')
  }

  get #hasPace(): boolean {
    return this.limits.length > this.#meters.length
  }

  #allowed(burst: number): number {
    return this.#isLowered ? burst * LOWERED_SHARE : burst
  }

  /** "A check that costs more than the lowered burst passes when the key is unused." */
  #needed({ burst }: Meter, used: number, cost: number): number {
    return used === 0 && cost <= burst ? Math.min(cost, this.#allowed(burst)) : cost
  }

  #freeOf({ burst, min, max }: Meter): Range {
    const allowed = this.#allowed(burst)
    const most = this.#isLoweringOpen ? Math.min(allowed, burst - min) : allowed - min
    return { min: allowed - max, max: most }
  }

  #usePace(tokens: number, nowMs: number): void {
    this.#paceIdleMs = Math.max(this.#paceIdleMs, nowMs + PACE_SLACK_MS) + tokens * PACE_TOKEN_MS
  }
}

function add(use: Use, { min, max }: Range): void {
  use.min = Math.max(0, use.min + min)
  use.max = Math.max(0, use.max + max)
}
