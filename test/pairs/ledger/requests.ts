import type { RequestedLimit } from '../../../src/protocols/envoy/protocol.ts'
import type { BucketAction } from '../../../src/protocols/envoy/quota-protocol.ts'
import type { RuleAnswer, RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { burstOf } from '../../model/limit.ts'
import type { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import type { Asker } from './limit-sources.ts'
import {
  type Budget,
  type Check,
  type Limits,
  PERIOD_DAYS,
  type Quota,
  WAIT_MS,
} from './sequence.ts'
import type { Outcome } from './verdict.ts'

const DOMAIN = 'ledger'
const RESERVATION_MS = 3_600_000
/** An Envoy waits so long for its assignment, and reports after as much again. */
const ASSIGNMENT_MS = 1_500
/** Until the allotment of an Envoy that has left has ended. */
const ALLOTMENT_END_MS = 7_000
/** The cost of a request selects its billing day. Use stays if the day changes or is missing. */
const BILLING_DAYS = ['2026-05-20', '2026-05-20', '2026-08-25T09:30:00Z', undefined]

/** The node has rejected a valid request. */
export class UnexpectedError extends Error {}

/** Sends the requests for one key. */
export class Requests {
  readonly #cluster: MemoryCluster
  readonly #key: string
  readonly #asker: Asker

  /** Each request has the tier and the limits that `asker` has at that time. */
  constructor(cluster: MemoryCluster, key: string, asker: Asker) {
    this.#cluster = cluster
    this.#key = key
    this.#asker = asker
  }

  async check({ action, node, cost, isJoint, isHeld, asksUsage }: Check) {
    const { checks } = this.#cluster.node(node)
    const main = this.#subject(cost)
    const steps = isJoint ? { all: [main, { rule: 'other', key: this.#key, cost }] } : main
    const check = { ...steps, usage: asksUsage, ...(isHeld && { wait: true, maxWaitMs: WAIT_MS }) }
    if (action === 'check') return { answer: await this.#answerOf(checks.check(check)) }
    const reserved = await this.#cluster.until(checks.reserve(check, RESERVATION_MS))
    if (reserved.type === 'rejected') throw new UnexpectedError(reserved.detail)
    return { answer: reserved.answer, id: reserved.id }
  }

  adjust(action: 'refund' | 'penalise' | 'reset', cost: number, node: number): Promise<RuleAnswer> {
    return this.#answerOf(this.#cluster.node(node).checks.adjust(action, this.#subject(cost)))
  }

  async settle(id: string, cost: number, node: number): Promise<RuleAnswer> {
    const settled = await this.#cluster.until(this.#cluster.node(node).checks.settle(id, cost))
    if (settled.type !== 'settled') throw new UnexpectedError(settled.detail)
    return settled.answer
  }

  /** `sent`: see `limitsOfCall`. */
  async call({ node, cost, isJoint }: Budget, sent: Limits | undefined): Promise<Outcome> {
    const limit = sent?.map((one): RequestedLimit => {
      return { requestsPerUnit: burstOf(one), unit: 'DAY', unitMultiplier: PERIOD_DAYS }
    })[0]
    const descriptors = [
      {
        entries: this.#entries(isJoint),
        hitsAddend: Math.abs(cost),
        isNegativeHits: cost < 0,
        limit,
      },
    ]
    const response = await this.#cluster.until(
      this.#cluster
        .node(node)
        .envoy.shouldRateLimit({ domain: DOMAIN, descriptors, hitsAddend: 0 }),
    )
    if ('error' in response) throw new UnexpectedError(response.message)
    const remaining = response.statuses[0]?.limitRemaining ?? 0
    return { allowed: response.overallCode === 'OK', remaining }
  }

  /** Returns the burst of the Envoy's bucket, and the requests that it has admitted with it. */
  async useQuota({ node, cost, isJoint }: Quota): Promise<{ burst: number; admitted: number }> {
    const actions: BucketAction[] = []
    const stream = {
      address: 'envoy',
      send: (some: readonly BucketAction[]) => actions.push(...some),
    }
    const session = this.#cluster.node(node).quotas.open(stream)
    const report = (elapsedMs: number, allowed: number, denied: number) => {
      const usage = { bucket: this.#entries(isJoint), elapsedMs, allowed, denied }
      session.onReport({ domain: DOMAIN, usages: [usage] })
    }
    report(0, 0, 1)
    await this.#cluster.pause(ASSIGNMENT_MS)
    const [first] = actions
    if (first?.type !== 'assign' || first.limit === 'allow') {
      throw new UnexpectedError(`the Envoy gets no limit: ${JSON.stringify(first)}`)
    }
    const burst = first.limit === 'deny' ? 0 : first.limit.burst
    const admitted = Math.min(cost, burst)
    await this.#cluster.pause(ASSIGNMENT_MS)
    if (actions.some(({ type }) => type === 'abandon')) {
      throw new UnexpectedError('the Envoy gets a new bucket, although the key was not reset')
    }
    report(2 * ASSIGNMENT_MS, admitted, cost - admitted)
    session.onClose()
    await this.#cluster.pause(ALLOTMENT_END_MS)
    return { burst, admitted }
  }

  #entries(isJoint: boolean | undefined) {
    const rules = isJoint ? ['main', 'other'] : ['main']
    const entries = rules.map((key) => ({ key, value: this.#key }))
    return [...entries, { key: 'plan', value: this.#asker.tier }]
  }

  #subject(cost: number): RuleCheck {
    const { tier, sent } = this.#asker
    const since = BILLING_DAYS[cost % BILLING_DAYS.length]
    const descriptor = (name: string) => (name === 'since' ? since : tier)
    return { rule: 'main', key: this.#key, cost, descriptor, limits: sent }
  }

  async #answerOf(asked: ReturnType<MemoryCluster['nodes'][0]['checks']['check']>) {
    const result = await this.#cluster.until(asked)
    if (result.type === 'rejected') throw new UnexpectedError(result.detail)
    return result
  }
}

/** A call of Envoy can contain only one fixed window. Otherwise it contains no limit. */
export function limitsOfCall(sent: Limits | undefined): Limits | undefined {
  const [only, ...more] = sent ?? []
  const isPossible = only?.algorithm === 'fixed-window' && !only.opens && more.length === 0
  return isPossible ? sent : undefined
}
