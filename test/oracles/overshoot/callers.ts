import { parseList } from 'structured-headers'
import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Violation } from '../../../sim/checkers/oracle.ts'
import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import { Simulation, START_MS } from '../../../sim/engine/simulation.ts'
import { pick } from '../../../sim/swarm/random-choice.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { smallestBurst } from '../../../src/core/limiter/overshoot/overshoot-limits.ts'
import type { Algorithm, LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { RateLimitHeaders } from '../../../src/protocols/http/rate-limit-headers.ts'
import { createCalendar } from '../../../src/rules/values/calendar.ts'

export type Route = 'in turn' | 'at random' | 'at one node'

export interface CallersSetting {
  readonly nodes: number
  readonly callers: number
  /** Undefined for an exact rule, which shows that the callers read the headers correctly. */
  readonly overshoot: Rule['overshoot']
  readonly route: Route
  /** Default: each caller draws one of `LIMITS`, and its costs. */
  readonly only?: { readonly limits: readonly LimitPolicy[]; readonly cost: number }
}

export class Tally {
  readonly violations: Violation[] = []
  admittedAtOnce = 0
  /** Of the callers that read `RateLimit`. */
  calls = 0
  refusals = 0
  /** Those refusals that no owner can prevent: see `HeaderReader`. */
  dearerAfterEstimate = 0
  /** Of the callers that obey `Retry-After`. */
  waits = 0
  shortWaits = 0

  toString(): string {
    const refused = `${this.refusals} of ${this.calls} calls refused against the header`
    const dearer = `${this.dearerAfterEstimate} of them dearer calls after an estimate`
    return `${refused} (${dearer}), ${this.shortWaits} of ${this.waits} waits too short`
  }
}

const ALIGNED = { type: 'fixed-window', opens: 'aligned' } as const
const SLIDING = { type: 'sliding-window' } as const
const calendar = (unit: 'minute' | 'month') =>
  ({ type: 'calendar-window', calendar: createCalendar(unit, 'UTC') }) as const

export function limitOf(
  count: number,
  seconds: number,
  burst = count,
  algorithm: Algorithm = { type: 'token-bucket' },
): LimitPolicy {
  return { rate: { count, periodMs: 1_000 * seconds }, burst, algorithm }
}

const LIMITS: readonly (readonly LimitPolicy[])[] = [
  [limitOf(100, 60)],
  [limitOf(20, 60, 5)],
  [limitOf(120, 60, 40)],
  [limitOf(10, 1)],
  [limitOf(400, 60)],
  [limitOf(40, 10, 40, ALIGNED)],
  [limitOf(7, 3, 7, ALIGNED)],
  [limitOf(100, 20, 100, SLIDING)],
  [limitOf(18, 5, 18, SLIDING)],
  [limitOf(60, 60, 60, calendar('minute'))],
  [limitOf(40, 10), limitOf(70, 31 * 86_400, 70, calendar('month'))],
  [limitOf(100, 60), limitOf(100_000, 31 * 86_400, 100_000, calendar('month'))],
]
/** The forwards of other keys would spread the owner's list sooner than those of a lone caller do. */
const CALLER_EVERY_MS = 1_500
const WAITS = 4
const WAIT_SECONDS_MAX = 60

/**
 * Callers that behave well, each with its own key, in a healthy cluster. Half of them read `RateLimit` and wait
 * until their next call fits. The others send until they are refused, and obey `Retry-After`.
 */
export function playCallers(seed: number, setting: CallersSetting, tally = new Tally()): Tally {
  const { nodes, callers, overshoot, only } = setting
  const random = mixedStream(seed, 'callers')
  const rules = (only ? [only.limits] : LIMITS).map((limits, at): Rule => {
    const onPartition = pick(['fair', 'share'] as const, random)
    return { name: `api${at}`, limits, onPartition, ...(overshoot && { overshoot }) }
  })
  const world = new Simulation({ seed, nodes, rules, recordsAnswers: false })
  const fields = new RateLimitHeaders({ book: { coreRules: rules, definitions: [] } }, 'draft-11')
  const running = new Map<string, Caller>()
  const call = (caller: Caller, afterMs: number) =>
    world.scheduleAt(world.nowMs + afterMs, () => {
      const { rule, key, cost } = caller
      world.sendRequest(caller.nextNode(world.nodeIds), { rule: rule.name, key, cost })
    })
  world.addObserver({
    onAnswer({ request: { key }, answer }) {
      if (answer.type !== 'answer') throw new Error(answer.detail)
      if (answer.decidedBy === 'at_once') tally.admittedAtOnce += 1
      const caller = running.get(key) as Caller
      const waitMs = caller.onAnswer(answer, fields.headersFor(answer), world.nowMs)
      if (waitMs === undefined) running.delete(key)
      else call(caller, waitMs)
    },
  })
  // Nodes need this time to divide a total.
  world.runFor(12_000 + 400 * nodes)
  for (let at = 0; at < callers; at++) {
    const Kind = at % 2 === 0 ? HeaderReader : Retrier
    const caller = new Kind(`key${at}`, pick(rules, random), setting, tally, random)
    running.set(caller.key, caller)
    call(caller, 0)
    world.runFor(CALLER_EVERY_MS)
  }
  while (running.size > 0) world.runFor(1_000)
  return tally
}

type Headers = Readonly<Record<string, string>>

abstract class Caller {
  readonly key: string
  readonly rule: Rule
  /** Of the next call. */
  cost: number
  protected readonly tally: Tally
  protected readonly burst: number
  readonly #random: Random
  readonly #route: Route
  readonly #costs: readonly number[]
  readonly #gapMs: number
  #position: number
  #calls = 0
  #waits = 0

  constructor(key: string, rule: Rule, setting: CallersSetting, tally: Tally, random: Random) {
    this.key = key
    this.rule = rule
    this.tally = tally
    this.burst = smallestBurst(rule.limits)
    this.#random = random
    this.#route = setting.route
    const [half, aboveCaps] = [Math.floor(this.burst / 2), Math.floor(this.burst / 4) + 1]
    const costs = [[1], [1], [2], [aboveCaps], [1, 1, 2, 3], [1, 1, 1, half], [1, 1, this.burst]]
    this.#costs = setting.only ? [setting.only.cost] : pick(costs, random)
    this.#gapMs = pick([0, 0, 5, 30, 200], random)
    this.#position = random.nextInt(setting.nodes)
    this.cost = this.drawCost()
  }

  nextNode(ids: readonly NodeId[]): NodeId {
    if (this.#route === 'at random') return pick(ids, this.#random)
    if (this.#route === 'in turn') this.#position += 1
    return ids[this.#position % ids.length] as NodeId
  }

  /** Returns the time until the next call, or undefined if the caller has finished. */
  onAnswer(answer: Answer, headers: Headers, nowMs: number): number | undefined {
    const seconds = this.secondsToWait(answer, headers, nowMs)
    this.#calls += 1
    if (seconds > 0) this.#waits += 1
    if (this.#waits > WAITS || seconds > WAIT_SECONDS_MAX || this.#calls > 3 * this.burst + 10)
      return undefined
    return seconds > 0 ? 1_000 * seconds : this.#gapMs
  }

  protected abstract secondsToWait(answer: Answer, headers: Headers, nowMs: number): number

  protected drawCost(): number {
    return pick(this.#costs, this.#random)
  }

  protected report(invariant: number, what: string, nowMs: number): void {
    const limits = this.rule.limits.map(({ rate, burst, algorithm }) => {
      return `${algorithm?.type} ${rate.count}/${rate.periodMs} ms, burst ${burst}`
    })
    const who = `${this.key} (${limits.join(' and ')}; costs ${this.#costs}; every ${this.#gapMs} ms)`
    const atMs = nowMs - START_MS
    this.tally.violations.push({ invariant, oracle: 'callers', atMs, what: `${who} ${what}` })
  }
}

class Retrier extends Caller {
  #waited: number | undefined

  protected secondsToWait({ allowed }: Answer, headers: Headers, nowMs: number): number {
    const seconds = allowed ? undefined : Number(headers['retry-after'])
    if (this.#waited !== undefined) {
      this.tally.waits += 1
      if (!allowed) {
        this.tally.shortWaits += 1
        this.report(20, `has waited ${this.#waited} s, and has to wait ${seconds} s more`, nowMs)
      }
    }
    this.#waited = seconds
    if (allowed) this.cost = this.drawCost()
    return seconds ?? 0
  }
}

/**
 * A node that has not yet heard that a key is near its limit still answers with an estimate. So a caller whose
 * costs vary may be refused after an estimate, if the call costs more than the owner's last answer has allowed.
 * While a key is not near, the owner vouches for half of the burst only. This oracle excuses such a refusal only
 * for a call that costs half of the burst or more.
 */
class HeaderReader extends Caller {
  #last: { readonly text: string; readonly isAtOnce: boolean } | undefined
  /** The limit for which the caller has waited. The header says nothing about the others. */
  #awaitedLimit: number | undefined
  #vouched = this.burst / 2

  protected secondsToWait(answer: Answer, headers: Headers, nowMs: number): number {
    const isOfOtherLimit = (this.#awaitedLimit ?? answer.limitIndex) !== answer.limitIndex
    this.tally.calls += 1
    if (!answer.allowed && !isOfOtherLimit) this.#onRefusal(nowMs)
    const text = headers.ratelimit as string
    const [r, t] = [parameter(text, 0, 'r'), parameter(text, 0, 't')]
    const isAtOnce = answer.decidedBy === 'at_once'
    this.#last = { text, isAtOnce }
    if (answer.allowed) this.cost = this.drawCost()
    // A key that has three quarters left, now or after the wait, is not near.
    const left = Math.max(r, this.cost)
    if (!isAtOnce) this.#vouched = left >= 0.75 * this.burst ? this.burst / 2 : left
    this.#awaitedLimit = answer.allowed && r < this.cost ? answer.limitIndex : undefined
    if (!answer.allowed) return t
    if (r >= this.cost) return 0
    if (this.rule.limits[answer.limitIndex]?.algorithm?.type !== 'token-bucket') return t
    // A bucket has one more token after `t`, and the others follow at its rate.
    const policy = (name: string) =>
      parameter(headers['ratelimit-policy'] as string, answer.limitIndex, name)
    return t + ((this.cost - r - 1) * policy('w')) / policy('q') + 0.001
  }

  #onRefusal(nowMs: number): void {
    this.tally.refusals += 1
    const mayBeEstimate = this.#last?.isAtOnce || this.cost > this.burst / 2
    const isDear = this.cost > this.#vouched && this.cost >= Math.floor(this.burst / 2)
    if (mayBeEstimate && isDear) this.tally.dearerAfterEstimate += 1
    else this.report(21, `is refused ${this.cost} after ${JSON.stringify(this.#last)}`, nowMs)
  }
}

function parameter(field: string, item: number, name: string): number {
  return Number(parseList(field)[item]?.[1].get(name))
}
