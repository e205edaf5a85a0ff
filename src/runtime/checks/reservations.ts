import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import { isPermit } from '../../core/limiter/adjustments/permits.ts'
import {
  RESERVATION_MS_MAX,
  SETTLEMENT_RULE,
  settlementKey,
} from '../../core/limiter/adjustments/settlement.ts'
import type { Answer, Rejection } from '../../core/limiter/check.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import { limitsName, ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { CounterResult } from '../../rules/evaluation/backend.ts'
import type { CheckObserver } from '../../rules/evaluation/check-observer.ts'
import { combineRules, toRuleAnswer } from '../../rules/evaluation/combined-answer.ts'
import { correctedCounters } from '../../rules/evaluation/corrected-counters.ts'
import { formerRequest } from '../../rules/evaluation/former-keys.ts'
import type { CheckStep, RuleAnswer, RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
import type { CountedCheck } from '../../rules/evaluation/steps.ts'
import {
  type CheckGroup,
  onlyResult,
  type PreparedCheck,
  type Verdict,
} from '../../rules/evaluation/verdict-maker.ts'
import type { ClusterQueries } from '../cluster/cluster-queries.ts'
import type { Driver } from '../driver.ts'
import type { KeyResets } from './key-resets.ts'
import { type Correction, RegionAdjustments } from './region-adjustments.ts'
import type {
  Reservation,
  ReservationIds,
  ReservedTokens,
  UncountedRule,
} from './reservation-ids.ts'
import type { RuleEvaluator } from './rule-evaluator.ts'

/** Why a reservation cannot be settled. Stable codes, listed in docs/reference/errors.md. */
export type SettlementCode = 'invalid_reservation' | 'reservation_expired' | 'overloaded'

export interface Unsettled {
  readonly type: 'unsettled'
  readonly code: SettlementCode
  readonly detail: string
}

export interface Reserved<Said = Answer> {
  readonly type: 'reserved'
  readonly answer: Said
  /** Needed for `settle`. Absent if the check was refused. */
  readonly id?: string
  readonly expiresInMs: number
}

export interface Settled<Said = Answer> {
  readonly type: 'settled'
  /** True if it was already settled. Then this call changed nothing. */
  readonly again: boolean
  /** The present state of the key. */
  readonly answer: Said
}

/** The tokens that were used: under all rules of a reservation, or by the name of the rule. */
export type UsedTokens = number | Readonly<Record<string, number>>

/** In the costs, `login/tokens` names the limits that the rule `login` has beside its permits. */
const TOKENS_SUFFIX = '/tokens'

type Correcting = [
  action: Correction['action'],
  cost: number,
  ageMs: number,
  options?: { readonly costInRegion?: number; readonly returnsAll?: boolean },
]

type ResetCounts = readonly [all: number, inRegion?: number]

/** What a settlement says about one rule. */
interface Change {
  readonly used: number
  /** Whether unused tokens return beside permits. */
  readonly namesTokens: boolean
  /** False if its unused tokens have returned before. */
  readonly isReturned: boolean
  /** The same for its limits per region. A reset changes them only in one region. */
  readonly isReturnedInRegion: boolean
  /** The tokens to take besides the reserved ones. */
  readonly excess: number
  readonly ageMs: number
}

/** Turns the verdict of a check into a reservation. `forMs`: see `Checks.reserve`. */
export type Reserve = (
  verdict: Verdict,
  forMs: number | undefined,
) => Promise<Reserved<RuleAnswer> | Rejection>

/**
 * Tokens that a client takes before it knows how many it needs. Later it settles the reservation
 * once, at any node, with the number of tokens it has used. If it does not, they stay taken.
 *
 * Nodes store no reservations. The id contains all data, signed with a secret of the cluster. Each
 * settlement is counted as one token of a separate key, which has the same owner as the first reserved
 * key. So a second one is detected.
 */
export class Reservations {
  readonly #ids: ReservationIds
  readonly #driver: Driver
  readonly #resets: KeyResets
  readonly #regions: RegionAdjustments
  readonly #observer: CheckObserver | undefined

  constructor(
    ids: ReservationIds,
    driver: Driver,
    resets: KeyResets,
    queries: Pick<ClusterQueries, 'ask' | 'answer'>,
    observer: CheckObserver | undefined,
  ) {
    this.#observer = observer
    this.#regions = new RegionAdjustments(driver, queries)
    this.#ids = ids
    this.#driver = driver
    this.#resets = resets
  }

  /**
   * Call it directly before the group is decided. It asks how often the keys were reset, in one frame
   * with the check, so that no reset comes between them.
   */
  begin(group: CheckGroup, steps: readonly CheckStep[]): Reserve {
    const askedMs = this.#driver.timeMs()
    const resets = group.checks.map((check) => {
      return check.type === 'counted' ? this.#countResets(check.request) : undefined
    })
    return async (verdict, forMs) => {
      const answer = onlyResult(verdict)
      if (answer.type === 'rejected') return answer
      const resetCounts = await Promise.all(resets)
      const uncounted: UncountedRule[] = []
      const [first, ...more] = group.checks.flatMap((check, at) => {
        // A rule in shadow mode may have refused.
        const isTaken = verdict.rules.some((rule) => rule.check === check && !rule.isRefused)
        const tokens =
          check.type === 'counted' && answer.allowed && isTaken
            ? this.#tokensOf(check, steps[at], resetCounts[at])
            : undefined
        if (tokens === undefined) uncounted.push(uncountedRule(check, steps[at]?.cost))
        return tokens ?? []
      })
      // Without tokens, there is nothing to settle.
      if (first === undefined) return { type: 'reserved', answer, expiresInMs: 0 }
      const expiresInMs = Math.min(forMs ?? RESERVATION_MS_MAX, RESERVATION_MS_MAX)
      const expiresMs = Math.max(askedMs, this.#driver.timeMs()) + expiresInMs
      const id = this.#ids.encode({ tokens: [first, ...more], uncounted, askedMs, expiresMs })
      return { type: 'reserved', answer, id, expiresInMs }
    }
  }

  /**
   * Gives unused tokens back, or takes the missing ones even above the limit. A second call changes
   * nothing. The answer is that of a check with cost 0, by the limits that the keys have now.
   */
  async settle(
    id: string,
    used: UsedTokens,
    evaluator: () => RuleEvaluator,
  ): Promise<Settled<RuleAnswer> | Unsettled | Rejection> {
    const reservation = this.#ids.decode(id)
    if (reservation === undefined) return unsettled('invalid_reservation', INVALID_DETAIL)
    const lateMs = this.#driver.timeMs() - reservation.expiresMs
    if (lateMs > 0) return unsettled('reservation_expired', expiredDetail(reservation, lateMs))
    const all = [reservation, ...(reservation.more ?? [])]
    const mistake = findCostMistake(used, all, reservation.uncounted ?? [])
    if (mistake !== undefined) return { type: 'rejected', code: 'invalid_cost', detail: mistake }

    const settlement = { rule: SETTLEMENT_RULE.name, key: settlementKey(reservation), cost: 1 }
    const resets = Promise.all(all.map((tokens) => this.#findResets(tokens)))
    const claim = await this.#driver.execute('check', settlement)
    if (claim.type === 'rejected') return claim
    if (claim.reason === 'overloaded') return unsettled('overloaded', OVERLOADED_DETAIL)

    const wereReset = await resets
    const results = await Promise.all(
      all.map((tokens, at) => {
        const ageMs = Math.max(0, this.#driver.timeMs() - reservation.askedMs)
        // A reset has already returned all tokens that were taken before it.
        const [isReset, isResetInRegion] = wereReset[at] ?? []
        const cost = this.#usedOf(tokens, used)
        const isReturned = claim.allowed && !isReset
        const isReturnedInRegion = claim.allowed && !isResetInRegion
        const excess = claim.allowed ? Math.max(0, cost - tokens.cost) : 0
        const namesTokens = tokensNamed(tokens, used) !== undefined
        const change = { used: cost, namesTokens, isReturned, isReturnedInRegion, excess, ageMs }
        return this.#correct(tokens, change, evaluator())
      }),
    )
    // A rule may have been removed since. The others are settled nevertheless.
    const each = results.filter((result) => result.type === 'answer')
    const [only] = each
    if (only === undefined) return results[0] as Rejection
    const answer = reservation.more === undefined ? only : combineRules(each)
    return { type: 'settled', again: !claim.allowed, answer }
  }

  /** How often the key was reset, and how often under the limits per region that it has besides. */
  #countResets(request: CountedCheck['request']): Promise<ResetCounts> {
    const rule = this.#driver.book.regionCounters.get(request.rule)
    const all = this.#resets.count(request)
    if (rule === undefined) return Promise.all([all])
    return Promise.all([
      all,
      this.#resets.count({ rule, key: request.key, timeoutMs: request.timeoutMs }),
    ])
  }

  /** Whether the key was reset since the reservation, and whether in the region of the reservation. */
  async #findResets({ key, source }: ReservedTokens): Promise<readonly [boolean, boolean]> {
    const [, hi = 0, lo = 0, before] = source.region ?? []
    const [count, inRegion = 0] = await Promise.all([
      this.#resets.countOf(key),
      before === undefined ? undefined : this.#resets.countOf({ hi, lo }),
    ])
    const isReset = count > source.resets
    return [isReset, before === undefined ? isReset : inRegion > before]
  }

  #tokensOf(
    { request, matched }: CountedCheck,
    step: CheckStep | undefined,
    [resets, ...resetsInRegion]: ResetCounts = [0],
  ) {
    const { core, book } = this.#driver
    const { cost, limits } = request
    const rule = limits === undefined ? request.rule : limitsName(request.rule, limits)
    const state = core.limiter.rule(rule)
    const key = state?.hash(request.key)
    const regional = state?.isPerRegion
      ? state
      : core.limiter.rule(book.regionCounters.get(request.rule) ?? '')
    const inRegion = regional?.hash(request.key)
    const source = {
      key: matched.exactKey ?? matched.key,
      tier: matched.tier ?? book.tierOf(matched.rule.name, step?.descriptor),
      isFromRequest: step?.limits !== undefined && matched.override === undefined,
      resets,
      region:
        inRegion &&
        ([this.#regions.ownRegion, inRegion.hi, inRegion.lo, ...resetsInRegion] as const),
    }
    return key && { rule, key, cost, source }
  }

  /** A rule that is not named has used its estimate. With costs by rule, all permits return. */
  #usedOf(tokens: ReservedTokens, used: UsedTokens): number {
    if (typeof used === 'number') return used
    const name = ruleNameOf(tokens.rule)
    const hasPermits = this.#hasPermits(tokens)
    if (hasPermits && !this.#hasOtherLimits(tokens)) return 0
    const named = tokensNamed(tokens, used)
    if (named !== undefined) return named
    if (Object.hasOwn(used, name)) return used[name] as number
    return hasPermits ? 0 : tokens.cost
  }

  /** Beside other limits, the work has used their tokens and all its permits return. */
  #returnedOf(tokens: ReservedTokens, used: number): number {
    return this.#hasPermitsAndTokens(tokens) ? tokens.cost : Math.max(0, tokens.cost - used)
  }

  #hasPermitsAndTokens(tokens: ReservedTokens): boolean {
    return this.#hasPermits(tokens) && this.#hasOtherLimits(tokens)
  }

  #hasPermits(tokens: ReservedTokens): boolean {
    return this.#limitsOf(tokens)?.some(isPermit) === true
  }

  /** Whether the key has limits besides those of `concurrency`. */
  #hasOtherLimits(tokens: ReservedTokens): boolean {
    const limits = this.#limitsOf(tokens) ?? []
    return !limits.every(isPermit) || this.#regionCounterOf(tokens) !== undefined
  }

  /** Gives back and takes tokens under one rule, and returns its new state. */
  async #correct(
    tokens: ReservedTokens,
    { used, namesTokens, isReturned, isReturnedInRegion, excess, ageMs }: Change,
    evaluator: RuleEvaluator,
  ): Promise<RuleCheckResult> {
    const { rule: reserved, source } = tokens
    const ofRequest = source.isFromRequest ? this.#limitsOf(tokens) : undefined
    const present = evaluator.prepareKnown(ruleNameOf(reserved), source.key, ofRequest, source)
    // The key may have other limits by now. If it has the same counter, it has kept its tokens.
    const isSameCounter =
      present?.type === 'counted' && present.request.rule === ruleOfLimitsName(reserved)
    const rule = (isSameCounter ? this.#counterOf(present) : undefined) ?? reserved
    // Another counter may have counted the key meanwhile. If that use came later, it would hide the excess.
    const carrying = isSameCounter && this.#driver.carryUse(present.request)
    if (carrying instanceof Promise) await carrying

    const counted = { ...tokens, rule }
    const key = this.#driver.book.countedKey(ruleNameOf(reserved), source.key)
    const former = isSameCounter ? this.#underFormerKey(counted, present) : undefined
    const adjust = (...change: Correcting) => {
      if (former !== undefined) void this.#adjust(former, ...change)
      return this.#adjust(counted, ...change)
    }
    // Its present limits determine whether only permits return.
    const unused = this.#returnedOf(counted, used)
    const hasMoved = !isSameCounter && present?.type === 'counted'
    if (isReturned && unused > 0) {
      const ofKey = { rule: ruleOfLimitsName(rule), key, cost: unused, ageMs }
      await this.#driver.ordered.returnCopies(
        'undo',
        { ...ofKey, limits: this.#limitsOf(counted) },
        hasMoved,
      )
    }
    // Without a tier in the reservation, the present one is only the default.
    if (excess > 0 && hasMoved && [undefined, source.tier].includes(present.matched.tier))
      // This comes first, because the key would otherwise carry the other penalty here as well.
      await this.#driver.adjust('penalise', { ...present.request, cost: excess })
    const spare =
      namesTokens && this.#hasPermitsAndTokens(counted) ? Math.max(0, tokens.cost - used) : 0
    // These return under all limits, so fewer permits are left to return.
    if (spare > 0) {
      const [own, ofRegion] = [isReturned ? spare : 0, isReturnedInRegion ? spare : 0]
      await adjust('undo', own, ageMs, { costInRegion: ofRegion, returnsAll: true })
    }
    const returning = adjust('undo', isReturned ? unused - spare : 0, ageMs, {
      costInRegion: isReturnedInRegion ? unused - spare : 0,
    })
    const state = await (excess > 0 ? adjust('penalise', excess, ageMs) : returning)
    if (state.type === 'rejected') return state

    if (present === undefined) return Object.assign(state, { rule: ruleNameOf(reserved) })
    if (present.type === 'answered') return present.answer
    if (excess > 0) this.#observer?.observeCharge?.(present.matched, excess)
    if (
      isSameCounter &&
      source.region === undefined &&
      evaluator.verdicts.isSingleStep(present.request)
    ) {
      return toRuleAnswer(state, present.matched)
    }
    const described = await evaluator.verdicts.answer({ checks: [present] })
    return described.type === 'answer' ? described : toRuleAnswer(state, present.matched)
  }

  /** See `former-keys.ts`. A reservation of the previous release has no other key than that. */
  #underFormerKey(tokens: ReservedTokens, { request }: CountedCheck): ReservedTokens | undefined {
    const former = formerRequest(this.#driver.book, request)
    const key = former && this.#driver.core.limiter.rule(tokens.rule)?.hash(former.key)
    if (key === undefined || (key.hi === tokens.key.hi && key.lo === tokens.key.lo))
      return undefined
    return { ...tokens, key, source: { ...tokens.source, region: undefined } }
  }

  /** Adjusts the counter of the tokens, and that of their rule's limits per region. */
  async #adjust(
    tokens: ReservedTokens,
    action: Correction['action'],
    cost: number,
    ageMs: number,
    { costInRegion = cost, returnsAll = false } = {},
  ): Promise<CounterResult> {
    const { rule, key, source } = tokens
    const regions = this.#regions
    const own = { action, rule, key, cost, ageMs }
    if (source.region === undefined) return regions.here(own, returnsAll)
    const [region, hi, lo] = source.region
    const inRegion = (correction: Correction) => {
      if (region === regions.ownRegion) return regions.here(correction, returnsAll)
      if (correction.cost > 0) void regions.elsewhere(region, correction)
      return regions.here({ ...correction, cost: 0 })
    }
    const second = this.#regionCounterOf(tokens)
    if (second === undefined) {
      return this.#driver.core.limiter.rule(rule)?.isPerRegion
        ? inRegion(own)
        : regions.here(own, returnsAll)
    }
    const [isChanged, isRegionChanged] = returnsAll
      ? [true, true]
      : correctedCounters(this.#limitsOf(tokens) ?? [], action === 'undo')
    const [state] = await Promise.all([
      regions.here(isChanged ? own : { ...own, cost: 0 }, returnsAll),
      isRegionChanged && inRegion({ ...own, rule: second, key: { hi, lo }, cost: costInRegion }),
    ])
    return state
  }

  #regionCounterOf({ rule }: ReservedTokens): string | undefined {
    return this.#driver.book.regionCounters.get(ruleOfLimitsName(rule))
  }

  /** The name of the counter together with the limits of the key. */
  #counterOf({ request: { rule, limits } }: CountedCheck): string | undefined {
    const { limiter } = this.#driver.core
    return limits === undefined ? rule : limiter.ruleWithLimits(rule, limits)?.nameWithLimits()
  }

  #limitsOf({ rule }: Pick<ReservedTokens, 'rule'>): Rule['limits'] | undefined {
    return this.#driver.core.limiter.rule(rule)?.rule.limits
  }
}

function uncountedRule(check: PreparedCheck, cost: number | undefined): UncountedRule {
  if (check.type === 'counted') return [check.matched.rule.name, check.request.cost]
  return [check.answer.rule, cost ?? check.answer.matched?.rule.cost ?? 1]
}

function tokensNamed({ rule }: ReservedTokens, used: UsedTokens): number | undefined {
  const name = ruleNameOf(rule) + TOKENS_SUFFIX
  return typeof used === 'object' && Object.hasOwn(used, name) ? used[name] : undefined
}

/** What is wrong with the costs of a settlement. Undefined if they fit the reservation. */
function findCostMistake(
  used: UsedTokens,
  all: readonly ReservedTokens[],
  uncounted: readonly UncountedRule[],
): string | undefined {
  const names = [
    ...new Set([...all.map(({ rule }) => ruleNameOf(rule)), ...uncounted.map(([name]) => name)]),
  ]
  const isCost = (cost: unknown) =>
    Number.isInteger(cost) && (cost as number) >= 0 && (cost as number) <= COUNT_MAX
  if (typeof used !== 'object' || used === null) {
    if (!isCost(used))
      return `cost ${JSON.stringify(used)} must be a whole number from 0 to ${COUNT_MAX}`
    const costs = new Set([...all.map(({ cost }) => cost), ...uncounted.map(([, cost]) => cost)])
    if (used === 0 || costs.size === 1) return undefined
    return `the rules of this reservation (${names.join(', ')}) have different costs: give the costs by the name of the rule`
  }
  for (const [name, cost] of Object.entries(used)) {
    const quoted = JSON.stringify(name)
    if (!names.some((one) => name === one || name === one + TOKENS_SUFFIX))
      return `the reservation has no rule ${quoted}: name one of ${names.join(', ')}`
    if (!isCost(cost))
      return `the cost of rule ${quoted} must be a whole number from 0 to ${COUNT_MAX}`
  }
  return undefined
}

const INVALID_DETAIL = 'the id is not from this cluster: send it exactly as `reserve` returned it'
const OVERLOADED_DETAIL = 'this node cannot count more settlements now: try again in a second'

function expiredDetail({ cost }: Reservation, lateMs: number): string {
  return `the reservation expired ${lateMs} ms ago, and its ${cost} tokens stay taken: settle it within its \`forMs\`, an hour at most`
}

function unsettled(code: SettlementCode, detail: string): Unsettled {
  return { type: 'unsettled', code, detail }
}
