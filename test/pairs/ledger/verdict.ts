import type { LimitUsage } from '../../../src/rules/evaluation/usage.ts'
import type { Feature } from '../../../src/rules/validation/feature-pairs.ts'
import { differenceOf } from '../../model/expected-answer.ts'
import { hasPermitsAndOthers, isPermits } from '../../model/limit.ts'
import { exactly, least, type Range } from '../../model/usage-log.ts'
import { type Account, blockMsOf, CACHE_MS, freeOf, remainingOf } from './rule-ledger.ts'
import { NODES, PACE, WAIT_MS } from './sequence.ts'

/** A request to the accounts of one or two rules. The first is `main`. */
export interface Request {
  readonly accounts: readonly [Account, ...Account[]]
  readonly cost: number
  readonly isHeld?: boolean | undefined
  readonly asksUsage?: boolean | undefined
  /** Whether its cost counts even without room, as Envoy's reports do. */
  readonly isReport?: boolean
  /** Whether checks follow each other so quickly that a node may get a lease. */
  readonly isInSeries?: boolean
  /** Whether all nodes know all use. */
  readonly isQuiet?: boolean
  /** In a split, the share of the nodes that is on the side of the request. */
  readonly side?: number | undefined
}

/** Envoy's answers have only some of the fields. */
export interface Outcome {
  readonly allowed: boolean
  readonly reason?: string
  readonly remaining: number
  readonly decidedBy?: string
  readonly retryAfterMs?: number
  readonly usage?: readonly LimitUsage[] | undefined
}

/** Allotments and quotas of nodes move within this time. */
const PATIENCE_MS = 10_000
/** A split may end at any moment, so a side without a share asks for a retry within this time. */
const SHARE_RETRY_MS = 2_000

/** Compares an answer with the ledger, and enters what the request has changed. */
export class Verdict {
  readonly wrong: string[] = []
  /** The features that have acted on the key of `main`. */
  readonly features: Feature[]
  /** Whether `remaining` was compared with one number. */
  isExact = false
  readonly #request: Request
  readonly #outcome: Outcome
  readonly #nowMs = Date.now()

  constructor(request: Request, outcome: Outcome) {
    this.#request = request
    this.#outcome = outcome
    const { accounts } = request
    const [main] = accounts
    this.features = [...main.features]
    if (this.#weightOf(main) < 1) this.features.push('on_partition')
    if (isFair(main) && request.side !== undefined) this.features.push('fair')
    const isRefused = main.rule.isShadow ? this.#mayRefuse(main) : !outcome.allowed
    // Only its longest wait refuses a check for which a leaky bucket has room.
    const isLate = request.isHeld && main.counters.some((counter) => counter.queued().min > 0)
    if (isLate && freeOf(main).min >= request.cost) this.features.push('waiting')
    if (accounts.length > 1) this.features.push('several_rules')
    if (main.counters.some(({ owed }) => owed > 0)) this.features.push('debts')
    const enforced = accounts.filter(({ rule }) => !rule.isShadow)
    if (outcome.allowed) for (const account of enforced) this.#expectRoom(account)
    else this.#expectRefusal(enforced)
    if (main.rule.isShadow) this.#enterShadow(main)
    for (const account of enforced) this.#enter(account, outcome.allowed)
    if (isRefused) main.rule.mayHaveBeenRefused = true
    if (this.wrong.length === 0) this.#expectRemaining()
    if (this.wrong.length === 0 && request.asksUsage) this.#expectUsed()
  }

  #expectRoom(account: Account): void {
    if (this.#mustRefuse(account)) this.wrong.push(`allowed, but ${this.#describe(account)}`)
  }

  /** A refusal with room is only for a moment, and says so. */
  #expectRefusal(accounts: readonly Account[]): void {
    const { retryAfterMs, reason } = this.#outcome
    const { isHeld } = this.#request
    const used = accounts.map((account) => this.#describe(account)).join('; ')
    // Another counter may need a longer wait.
    const hasOneCounter = accounts.flatMap(({ counters }) => counters).length === 1
    if (reason === 'partition_share' && hasOneCounter && (retryAfterMs ?? 0) > SHARE_RETRY_MS)
      this.wrong.push(`retryAfterMs: ${retryAfterMs} for lack of a share: ${used}`)
    if (accounts.some((account) => this.#mayLackRoom(account))) {
      const isLowered = accounts.some(({ rule }) => rule.sources.isLowered)
      const isBlocked = accounts.some((account) => blockMsOf(account, this.#nowMs).max > 0)
      const leastMs = Math.max(...accounts.map((account) => this.#retryAfterMsMin(account)))
      const isEarly = retryAfterMs !== undefined && retryAfterMs < leastMs
      if (isEarly && reason === 'over_limit' && !isLowered && !isBlocked) {
        this.wrong.push(`retryAfterMs: ${retryAfterMs}, expected at least ${leastMs}: ${used}`)
      }
      return
    }
    const waitMs = Math.max(0, ...accounts.map((account) => this.#waitMsMax(account)))
    const mayDrain = accounts.some(({ rule }) => rule.properties.drain_on_deny)
    if (waitMs === 0 || (isHeld && waitMs < WAIT_MS)) this.wrong.push(`refused, but ${used}`)
    else if (!mayDrain && (retryAfterMs ?? 0) > Math.max(waitMs, PATIENCE_MS)) {
      this.wrong.push(`retryAfterMs: ${retryAfterMs}, but ${used}`)
    }
  }

  /**
   * Another node than the owner may not know the last use. A key with a debt has had none. A cached
   * refusal is older than the last use, and an answer for two rules does not show whether one is cached.
   */
  #retryAfterMsMin({ rule, counters }: Account): number {
    const known = counters.filter(({ owed }) => !rule.isShared || owed > 0)
    const cost = this.#request.cost - (rule.isShared ? rule.unfollowed(this.#nowMs) : 0)
    const mayBeCached = this.#outcome.decidedBy === 'cache' || this.#request.accounts.length > 1
    const waits = known.map((counter) => {
      const unknown = mayBeCached ? counter.takenSince(this.#nowMs - CACHE_MS) : 0
      return counter.retryAfterMsMin(cost - unknown)
    })
    return Math.max(0, ...waits)
  }

  #mustRefuse(account: Account): boolean {
    const { rule, counters } = account
    const { cost, isHeld } = this.#request
    if (blockMsOf(account, this.#nowMs).min > 0) return true
    if (isHeld && cost > 0 && counters.some((counter) => counter.queued().min > 0)) return true
    // A side may not have heard of a refusal.
    const weight = isFair(account) ? 1 : this.#weightOf(account)
    const shared = weight * Math.max(0, this.#sharedFree(account))
    // A check that costs more than the share of the burst passes when the key is unused.
    const mayPassAlone = weight > 0 && counters[0]?.isUsed === false
    if (weight < 1 && cost > Math.ceil(shared) && !mayPassAlone) return true
    const unfollowed = rule.properties.regions ? rule.unfollowed(this.#nowMs) : 0
    const unknown = cost === 0 ? 0 : unfollowed
    if (unknown > 0) return freeOf(account).max + unknown < cost
    return counters.some((counter) => counter.lacksRoom(cost))
  }

  #mayRefuse(account: Account): boolean {
    return this.#mayLackRoom(account) || this.#waitMsMax(account) > 0
  }

  #mayLackRoom(account: Account): boolean {
    const { cost, isHeld } = this.#request
    const mayBeLate = isHeld && account.counters.some((counter) => counter.queued().max > 0)
    if (mayBeLate || account.counters.some((counter) => counter.mayLackRoom(cost))) return true
    // An allotment that a split has cut off counts as used, and may have had all that was left.
    const isSplit = this.#request.side !== undefined && account.counters[0]?.mayBeUsed
    if (isSplit && cost > 0 && account.rule.properties.regions) return true
    const weight = this.#weightOf(account)
    return weight < 1 && weight * remainingOf(account, this.#nowMs).min < cost + 1
  }

  /** The share of the limits for all regions that the side of the request has in a split. */
  #weightOf({ rule, isOnlyPerRegion }: Account): number {
    const { side = 1 } = this.#request
    const { on_partition: policy = 'share' } = rule.properties
    if (policy === 'open' || isOnlyPerRegion) return 1
    if (policy === 'fair') return side < 1 / 2 && rule.mayHaveBeenRefused ? side : 1
    return policy === 'closed' ? Math.round(side) : side
  }

  #sharedFree({ counters: [everywhere] }: Account): number {
    return everywhere?.free().max ?? 0
  }

  /** How long a check may be refused although its slow limits have room. */
  #waitMsMax(account: Account): number {
    const { rule, counters, limits } = account
    const { cost, side } = this.#request
    const { regions } = rule.properties
    // Regions return the tokens of slow limits while the check waits.
    const isPaced = limits.some(({ rate }) => rate === PACE.rate)
    const mayLackAllotment = regions !== undefined && (isPaced || side !== undefined)
    const mayLackShare = mayLackAllotment && cost > 0
    return Math.max(
      mayLackShare ? PATIENCE_MS / 2 : 0,
      blockMsOf(account, this.#nowMs).max,
      ...counters.map((counter) => counter.paceWaitMs(this.#nowMs)),
    )
  }

  /** A rule in shadow mode counts, blocks and drains as if it were enforced. */
  #enterShadow(account: Account): void {
    const { allowed, reason } = this.#outcome
    const { cost, isReport } = this.#request
    const mustRefuse = this.#mustRefuse(account)
    const mayRefuse = this.#mayRefuse(account)
    if (allowed && reason !== undefined) {
      const isRefused = reason === 'shadow'
      if (!isRefused) this.#expectRoom(account)
      else if (!mayRefuse) this.wrong.push(`reason: shadow, but ${this.#describe(account)}`)
      if (isRefused) this.features.push('shadow')
      this.#enter(account, !isRefused)
      return
    }
    if (mustRefuse) this.features.push('shadow')
    if (mustRefuse || !allowed || isReport) this.#enter(account, allowed && !mayRefuse)
    else if (mayRefuse) this.#take(account, { min: 0, max: cost })
    else this.#enter(account, true)
  }

  #enter(account: Account, isAdmitted: boolean): void {
    const { rule, counters, limits } = account
    const { cost, isHeld, isReport, side } = this.#request
    if (isAdmitted) this.#take(account, exactly(cost))
    else {
      // A held check can wait for permits, and in a split the side may have no owner.
      const isCertain = side === undefined && !(isHeld && limits.some(isPermits))
      this.features.push(...rule.punish(account, cost, isCertain, isReport === true))
      const permits = { min: 0, max: hasPermitsAndOthers(limits) ? cost : 0 }
      if (isReport) rule.charge(account, exactly(cost), permits)
    }
    const weight = this.#weightOf(account)
    // In a split a token costs more than one.
    if (weight < 1) counters[0]?.take({ min: 0, max: cost * (NODES - 1) + 1 }, this.#nowMs)
    if (!rule.properties.leases || !this.#request.isInSeries) return
    // A node gets as many tokens in advance as it was asked for.
    for (const counter of counters) counter.lease(cost, this.#nowMs)
  }

  #take({ counters }: Account, cost: { min: number; max: number }): void {
    for (const counter of counters) counter.take(cost, this.#nowMs)
  }

  /** A refusal may describe only one of several counters, and a node only what it knows. */
  #expectRemaining(): void {
    const { accounts, isQuiet, isInSeries, side } = this.#request
    const { allowed, reason, remaining, decidedBy } = this.#outcome
    const [account] = accounts
    const { rule, counters } = account
    const isRefused = !allowed || reason === 'shadow'
    const present = remainingOf(account, this.#nowMs)
    const recent = rule.noteRemaining(present, this.#nowMs)
    const isCached = decidedBy === 'cache'
    const { leases, regions } = rule.properties
    const isKnown = !rule.isShared || isQuiet || (leases && !regions && !isInSeries)
    if (side !== undefined || !isKnown) return
    if (accounts.length > 1 && (isRefused || rule.isShadow)) return
    if ((isRefused && counters.length > 1) || (rule.isShadow && reason === undefined)) return
    const expected = isCached ? recent : least(accounts.map((one) => remainingOf(one, this.#nowMs)))
    this.isExact = expected.min === expected.max
    const differences = differenceOf('remaining', remaining, expected)
    this.wrong.push(...differences.map((text) => `${text}: ${this.#describe(account)}`))
  }

  /** Unlike `remaining`, it is known for each limit, also after a refusal, in a block and in a split. */
  #expectUsed(): void {
    const { accounts, isQuiet } = this.#request
    const slow = (this.#outcome.usage ?? []).filter(({ rate }) => rate !== PACE.rate)
    for (const [at, account] of accounts.entries()) {
      const name = at === 0 ? 'main' : 'other'
      const usage = slow.filter(({ rule }) => rule === name)
      const expected = account.counters.flatMap((counter) => counter.used())
      if (usage.length !== expected.length) {
        this.wrong.push(`usage: ${usage.length} limits of ${name}, expected ${expected.length}`)
        continue
      }
      const { regions } = account.rule.properties
      const mayLackUse = regions !== undefined && !isQuiet
      for (const [index, { rate, used }] of usage.entries()) {
        const { min, max } = expected[index] as Range
        const range = { min: mayLackUse ? 0 : min, max }
        this.wrong.push(...differenceOf(`used of ${rate} in ${name}`, used, range))
      }
    }
  }

  #describe(account: Account): string {
    const { rule, counters } = account
    const isBlocked = blockMsOf(account, this.#nowMs).min > 0
    const states = [isBlocked && 'is blocked', rule.sources.isLowered && 'is lowered']
    return [`the key has used ${counters.join(' and ')}`, ...states.filter(Boolean)].join(', ')
  }
}

function isFair({ rule }: Account): boolean {
  return rule.properties.on_partition === 'fair'
}
