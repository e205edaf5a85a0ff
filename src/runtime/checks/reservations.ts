import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type { Answer, Rejection } from '../../core/limiter/check.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import {
  RESERVATION_MS_MAX,
  SETTLEMENT_RULE,
  settlementKey,
} from '../../core/limiter/settlement.ts'
import { limitsName, ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import { ruleNameOf } from '../../rules/counter-name.ts'
import type { BackendResult, CounterResult } from '../../rules/evaluation/backend.ts'
import { combineRules, toRuleAnswer } from '../../rules/evaluation/combined-answer.ts'
import { correctedCounters } from '../../rules/evaluation/corrected-counters.ts'
import type { CheckGroup, PreparedCheck, Verdict } from '../../rules/evaluation/evaluator.ts'
import type { RuleAnswer, RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
import type { CountedCheck } from '../../rules/evaluation/steps.ts'
import type { Driver } from '../driver.ts'
import type { KeyResets } from './key-resets.ts'
import type { Reservation, ReservationIds, ReservedTokens } from './reservation-ids.ts'
import { onlyResult, type RuleEvaluator } from './rule-evaluator.ts'

export const RESERVATION_MS_DEFAULT = 60_000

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

/** Turns the verdict of a check into a reservation. `forMs`: see `RunningNode.reserve`. */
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

  constructor(ids: ReservationIds, driver: Driver, resets: KeyResets) {
    this.#ids = ids
    this.#driver = driver
    this.#resets = resets
  }

  /**
   * Call it directly before the group is decided. It asks how often the keys were reset, in one frame
   * with the check, so that no reset comes between them.
   */
  begin(group: CheckGroup, isFromRequest: (index: number) => boolean): Reserve {
    const askedMs = this.#driver.timeMs()
    const resets = group.checks.map((check) => {
      return check.type === 'counted' ? this.#resets.count(check.request) : 0
    })
    return async (verdict, forMs) => {
      const answer = onlyResult(verdict)
      if (answer.type === 'rejected') return answer
      const resetCounts = await Promise.all(resets)
      const uncounted: string[] = []
      const [first, ...more] = group.checks.flatMap((check, at) => {
        // A rule in shadow mode may have refused.
        const isTaken = verdict.rules.some((rule) => rule.check === check && !rule.isRefused)
        const tokens =
          check.type === 'counted' && answer.allowed && isTaken
            ? this.#tokensOf(check, isFromRequest(at), resetCounts[at] ?? 0)
            : undefined
        if (tokens === undefined) uncounted.push(nameOf(check))
        return tokens ?? []
      })
      // Without tokens, there is nothing to settle.
      if (first === undefined) return { type: 'reserved', answer, expiresInMs: 0 }
      const expiresInMs = this.#lifetimeMs([first, ...more], forMs)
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
    const resets = Promise.all(all.map(({ key }) => this.#resets.countOf(key)))
    const claim = await this.#driver.execute('check', settlement)
    if (claim.type === 'rejected') return claim
    if (claim.reason === 'overloaded') return unsettled('overloaded', OVERLOADED_DETAIL)

    const resetCounts = await resets
    const results = await Promise.all(
      all.map((tokens, at) => {
        const cost = claim.allowed ? this.#usedOf(tokens, used) : tokens.cost
        // A reset has already returned all tokens that were taken before it.
        const isReset = (resetCounts[at] ?? 0) > (tokens.source?.resets ?? Number.POSITIVE_INFINITY)
        const change = isReset ? Math.max(0, cost - tokens.cost) : cost - tokens.cost
        return this.#correct(tokens, change, reservation.askedMs, evaluator())
      }),
    )
    // A rule may have been removed since. The others are settled nevertheless.
    const each = results.filter((result) => result.type === 'answer')
    const [only] = each
    if (only === undefined) return results[0] as Rejection
    const answer = reservation.more === undefined ? only : combineRules(each)
    return { type: 'settled', again: !claim.allowed, answer }
  }

  #tokensOf({ request, matched }: CountedCheck, hasOwnLimits: boolean, resets: number) {
    const { core, book } = this.#driver
    const { cost, limits } = request
    const rule = limits === undefined ? request.rule : limitsName(request.rule, limits)
    const key = core.limiter.rule(rule)?.hash(request.key)
    const source = {
      key: matched.key,
      tier: matched.tier,
      isFromRequest: hasOwnLimits && matched.override === undefined,
      resets,
      region: book.regionCounters.has(request.rule) ? this.#region : undefined,
    }
    return key && { rule, key, cost, source }
  }

  /**
   * Permits expire by themselves, so they can only be settled before: later, a permit of another client
   * would be given back.
   */
  #lifetimeMs(all: readonly ReservedTokens[], forMs: number | undefined): number {
    const durations = all.flatMap((tokens) => permitDurationsMs(this.#limitsOf(tokens)))
    const limitMs = Math.min(RESERVATION_MS_MAX, ...durations)
    return Math.min(forMs ?? (durations.length > 0 ? limitMs : RESERVATION_MS_DEFAULT), limitMs)
  }

  /** A rule that is not named has used its estimate, and returns its permits. */
  #usedOf(tokens: ReservedTokens, used: UsedTokens): number {
    if (typeof used === 'number') return used
    const name = ruleNameOf(tokens.rule)
    if (Object.hasOwn(used, name)) return used[name] as number
    return permitDurationsMs(this.#limitsOf(tokens)).length > 0 ? 0 : tokens.cost
  }

  /** Takes `change` more tokens under one rule, or returns some if it is negative. */
  async #correct(
    tokens: ReservedTokens,
    change: number,
    askedMs: number,
    evaluator: RuleEvaluator,
  ): Promise<RuleCheckResult> {
    const driver = this.#driver
    const { rule: reserved, key, source } = tokens
    const ofRequest = source?.isFromRequest ? this.#limitsOf(tokens) : undefined
    const present =
      source && evaluator.prepareKnown(ruleNameOf(reserved), source.key, ofRequest, source)
    // The key may have other limits by now. If it has the same counter, it has kept its tokens.
    const isSameCounter =
      present?.type === 'counted' && present.request.rule === ruleOfLimitsName(reserved)
    const rule = (isSameCounter ? this.#counterOf(present) : undefined) ?? reserved

    const action = change > 0 ? 'penalise' : 'undo'
    const cost = Math.abs(change)
    const ageMs = change > 0 ? undefined : Math.max(0, driver.timeMs() - askedMs)
    const inRegion = driver.book.regionCounters.get(ruleOfLimitsName(reserved))
    const [isChanged, isRegionChanged] =
      inRegion === undefined
        ? [true, false]
        : correctedCounters(this.#limitsOf({ rule }) ?? [], change < 0)
    const correcting: BackendResult[] = [
      driver.execute(action, { rule, key, cost: isChanged ? cost : 0, ageMs, isSettlement: true }),
    ]
    if (inRegion !== undefined && isRegionChanged && source?.region === this.#region) {
      correcting.push(driver.adjust(action, { rule: inRegion, key: source.key, cost, ageMs }))
    }
    const [state] = (await Promise.all(correcting)) as [CounterResult]
    if (state.type === 'rejected') return state

    if (present === undefined) return Object.assign(state, { rule: ruleNameOf(reserved) })
    if (present.type === 'answered') return present.answer
    if (isSameCounter && evaluator.verdicts.isSingleStep(present.request)) {
      return toRuleAnswer(state, present.matched)
    }
    const described = onlyResult(await evaluator.verdicts.decide([{ checks: [present] }]))
    return described.type === 'answer' ? described : toRuleAnswer(state, present.matched)
  }

  /** The name of the counter together with the limits of the key. */
  #counterOf({ request: { rule, limits } }: CountedCheck): string | undefined {
    const { limiter } = this.#driver.core
    return limits === undefined ? rule : limiter.ruleWithLimits(rule, limits)?.rule.name
  }

  #limitsOf({ rule }: Pick<ReservedTokens, 'rule'>): Rule['limits'] | undefined {
    return this.#driver.core.limiter.rule(rule)?.rule.limits
  }

  get #region(): string {
    return this.#driver.core.replica.regions.own ?? ''
  }
}

function nameOf(check: PreparedCheck): string {
  return check.type === 'counted' ? check.matched.rule.name : check.answer.rule
}

/** For each concurrency limit, the time until its permits expire. */
function permitDurationsMs(limits: Rule['limits'] = []): number[] {
  return limits.flatMap(({ algorithm, rate }) =>
    algorithm?.type === 'concurrency' ? rate.periodMs : [],
  )
}

/** What is wrong with the costs of a settlement. Undefined if they fit the reservation. */
function findCostMistake(
  used: UsedTokens,
  all: readonly ReservedTokens[],
  uncounted: readonly string[],
): string | undefined {
  const names = [...new Set([...all.map(({ rule }) => ruleNameOf(rule)), ...uncounted])]
  const isCost = (cost: unknown) =>
    Number.isInteger(cost) && (cost as number) >= 0 && (cost as number) <= COUNT_MAX
  if (typeof used !== 'object' || used === null) {
    if (!isCost(used))
      return `cost ${JSON.stringify(used)} must be a whole number from 0 to ${COUNT_MAX}`
    if (used === 0 || all.every(({ cost }) => cost === all[0]?.cost)) return undefined
    return `the rules of this reservation (${names.join(', ')}) have different costs: give the costs by the name of the rule`
  }
  for (const [name, cost] of Object.entries(used)) {
    const quoted = JSON.stringify(name)
    if (!names.includes(name))
      return `the reservation has no rule ${quoted}: name one of ${names.join(', ')}`
    if (!isCost(cost))
      return `the cost of rule ${quoted} must be a whole number from 0 to ${COUNT_MAX}`
  }
  return undefined
}

const INVALID_DETAIL = 'the id is not from this cluster: send it exactly as `reserve` returned it'
const OVERLOADED_DETAIL = 'this node cannot count more settlements now: try again in a second'

function expiredDetail({ cost }: Reservation, lateMs: number): string {
  return `the reservation expired ${lateMs} ms ago, and its ${cost} tokens stay taken: settle sooner, or reserve for longer`
}

function unsettled(code: SettlementCode, detail: string): Unsettled {
  return { type: 'unsettled', code, detail }
}
