import {
  type DescriptorLevel,
  type DescriptorUnit,
  findDomain,
  periodMsOf,
} from '../../rules/envoy/descriptor-tree.ts'
import { REQUEST_LIMITS_RULE } from '../../rules/envoy/windows.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { factsFromDescriptors, type RequestFacts } from '../../rules/matching/request-facts.ts'
import type { Priority } from '../../rules/priority.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import { renderRate } from '../../rules/values/rate.ts'
import type { CountingNode } from '../../runtime/node-api.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { RequestShedding } from '../server/overload/shedding.ts'
import { tenantFacts } from '../server/overload/tenant-key.ts'
import { TENANT_CHECK_TIME } from '../server/resource-limits.ts'
import {
  chargeExcess,
  countDecisions,
  countHits,
  type DescriptorDecision,
  describeDecisions,
  reportDecisions,
  undoAdmissions,
} from './decisions.ts'
import {
  type DescriptorCheck,
  findLimitError,
  prepareCheck,
  UNMATCHED,
} from './descriptor-check.ts'
import { describeLimit } from './limit-status.ts'
import type {
  Descriptor,
  RateLimitError,
  RateLimitRequest,
  RateLimitResponse,
  RateLimitService,
  RequestedLimit,
} from './protocol.ts'
import { createResponse, isExceeded } from './response.ts'
import type { EnvoySettings } from './settings.ts'

const SECOND_MS = 1_000
/** Lets the gateway continue at once, instead of when its deadline has passed. */
const OVERLOADED: RateLimitError = {
  error: 'UNAVAILABLE',
  message: 'this node receives more requests than it can answer in time',
}

const NO_LIMITS: RateLimitError = {
  error: 'UNKNOWN',
  message: 'no limits are loaded: see the option --rls-config',
}

/** Answers gateways by the rules of a node. */
export class EnvoyLimits implements RateLimitService {
  readonly #node: CountingNode
  readonly #metrics: Metrics
  readonly #settings: EnvoySettings
  readonly #shedding: RequestShedding
  readonly #tracing: Tracing | undefined
  #book: RuleBook | undefined
  /** Every call is an error. A server can send that there are no limits. */
  #hasNoLimits = true
  /** The mode of the node for all rules. */
  #mode: 'enforce' | 'shadow' | 'off' = 'enforce'

  constructor(
    node: CountingNode,
    metrics: Metrics,
    settings: EnvoySettings,
    shedding: RequestShedding,
    tracing?: Tracing,
  ) {
    this.#node = node
    this.#metrics = metrics
    this.#settings = settings
    this.#shedding = shedding
    this.#tracing = tracing
  }

  /**
   * Without limits, every call would be an error. But a node that waits for those of a server must
   * not be restarted.
   */
  get isServing(): boolean {
    const { areLimitsSent, HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: needsLimits } = this.#settings
    const isHealthy = this.#node.book.definitions.length > 0 || (areLimitsSent && !needsLimits)
    return this.#node.readiness().ready && isHealthy === true
  }

  shouldRateLimit(
    request: RateLimitRequest,
    timeoutMs?: number,
    priority: Priority = 'normal',
  ): RateLimitResponse | RateLimitError | Promise<RateLimitResponse | RateLimitError> {
    if (this.#rejects(request, priority)) return OVERLOADED
    const checks = this.#prepare(request)
    if ('error' in checks) {
      this.#metrics.gateways.countError()
      return checks
    }
    if (this.#shedding.active && checks.some((check) => this.#isShed(check))) return OVERLOADED
    return checks.length === 1
      ? this.#answer(request, checks, timeoutMs, priority)
      : this.#node.atOnce(() => this.#answer(request, checks, timeoutMs, priority))
  }

  /** Whether the node has no time for the call. If it has, the call counts for its tenant. */
  #rejects(request: RateLimitRequest, priority: Priority): boolean {
    const shedding = this.#shedding
    const tenant = shedding.tenants?.identify(tenantFactsOf(request))
    const time = 1 + request.descriptors.length * TENANT_CHECK_TIME
    return shedding.rejectsOrCharges(priority, tenant, time)
  }

  #isShed({ check, facts }: DescriptorCheck): boolean {
    const subject = facts === undefined ? { rule: check?.rule ?? '' } : { facts }
    return this.#shedding.rejectsByRule(this.#node.book, subject)
  }

  #readBook(): void {
    const { book } = this.#node
    this.#book = book
    const isEmptied = this.#settings.areLimitsSent && book.definition.descriptorLimits !== undefined
    this.#hasNoLimits = book.definitions.length === 0 && !isEmptied
    // No file sets the mode of this rule.
    const rule = book.definitions.find(({ name }) => name === REQUEST_LIMITS_RULE)
    this.#mode = rule?.mode ?? 'enforce'
  }

  #prepare(request: RateLimitRequest): DescriptorCheck[] | RateLimitError {
    const { domain, descriptors } = request
    if (domain === '') return { error: 'UNKNOWN', message: 'the domain is empty: set it' }
    if (descriptors.length === 0) {
      return { error: 'UNKNOWN', message: 'there are no descriptors: send at least one' }
    }
    if (this.#node.book !== this.#book) this.#readBook()
    if (this.#hasNoLimits) return NO_LIMITS
    const level = this.#book && findDomain(this.#book.definition, domain)
    const checks: DescriptorCheck[] = []
    let hasReplaces = false
    for (const descriptor of descriptors) {
      const hits = descriptor.hitsAddend ?? (request.hitsAddend || 1)
      if (!Number.isSafeInteger(hits)) {
        return { error: 'UNKNOWN', message: `hits_addend ${hits} is too large: lower it` }
      }
      const check = this.#prepareOne(domain, level, descriptor, hits)
      if ('error' in check) return check
      hasReplaces ||= check.limit.replaces.length > 0
      checks.push(check)
    }
    return hasReplaces ? withoutReplaced(checks) : checks
  }

  #prepareOne(
    domain: string,
    level: DescriptorLevel | undefined,
    descriptor: RateLimitRequest['descriptors'][number],
    hits: number,
  ): DescriptorCheck | RateLimitError {
    if (this.#mode === 'off') return UNMATCHED
    if (level !== undefined) return prepareCheck(domain, level, descriptor, hits)
    const { limit, isNegativeHits: isRefund = false } = descriptor
    const error = limit && findLimitError(limit)
    if (error !== undefined) return error
    const limits = limit && { limits: limitsOf(limit) }
    const countsExcess = descriptor.hitsAddend !== undefined && !isRefund
    const facts = { ...factsOf(domain, descriptor), ...limits }
    return { ...UNMATCHED, hits, isRefund, countsExcess, facts }
  }

  #answer(
    request: RateLimitRequest,
    checks: readonly DescriptorCheck[],
    timeoutMs: number | undefined,
    priority: Priority,
  ): RateLimitResponse | RateLimitError | Promise<RateLimitResponse | RateLimitError> {
    const startMs = performance.now()
    const tracing = this.#tracing
    const decide = (check: DescriptorCheck) => this.#decide(check, timeoutMs, priority)
    const decisions = checks.map(
      tracing === undefined ? decide : (check) => tracing.traceCheck(() => decide(check)),
    )
    if (!decisions.some((decision) => decision instanceof Promise)) {
      return this.#respond(request, checks, decisions as DescriptorDecision[], startMs, 'local')
    }
    return Promise.all(decisions).then((decided) =>
      this.#respond(request, checks, decided, startMs, 'forwarded'),
    )
  }

  #decide(
    { check, facts, hits, isRefund }: DescriptorCheck,
    timeoutMs: number | undefined,
    priority: Priority,
  ): DescriptorDecision | Promise<DescriptorDecision> {
    const { unobserved } = this.#node
    if (facts !== undefined) {
      return isRefund
        ? refundRules(this.#node, facts, hits)
        : unobserved.checkRequest({ ...facts, timeoutMs, priority }, hits)
    }
    if (check === undefined) return undefined
    if (isRefund) return unobserved.adjust('refund', check)
    const { rule, key, cost, configured } = check
    return unobserved.check({ rule, key, cost, configured, timeoutMs, priority })
  }

  #respond(
    request: RateLimitRequest,
    checks: readonly DescriptorCheck[],
    decisions: readonly DescriptorDecision[],
    startMs: number,
    path: 'local' | 'forwarded',
  ): RateLimitResponse | RateLimitError {
    const settings = this.#settings
    const nowMs = this.#node.timeMs()
    const statuses = checks.map((check, index) =>
      describeLimit(this.#node, check, decisions[index], settings.QUOTA_MODE, nowMs),
    )
    const isShadow = settings.SHADOW_MODE || this.#mode === 'shadow'
    const isRefused = !isShadow && isExceeded(checks, statuses, settings.QUOTA_MODE)
    const elapsedMs = performance.now() - startMs
    countDecisions(this.#metrics, checks, decisions, path, elapsedMs / SECOND_MS)
    countHits(this.#metrics, request.domain, checks, decisions)
    this.#metrics.gateways.countCall(elapsedMs / SECOND_MS)
    chargeExcess(this.#node, checks, decisions)
    const isUndone =
      isRefused && (settings.STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT ?? checks.some(isOfRulesFile))
    reportDecisions(this.#node, checks, decisions, { isShadow, isUndone })
    const answered = isUndone
      ? undoAdmissions(this.#node, checks, decisions, statuses, Math.round(elapsedMs))
      : statuses
    const isDescribed = settings.RESPONSE_DYNAMIC_METADATA === 'decision'
    const decision = describeDecisions(decisions, isDescribed)
    return createResponse(settings, { request, checks, statuses: answered }, isRefused, decision)
  }
}

/** A gateway passes on headers and the client's address as entries. The first of a name counts. */
function tenantFactsOf({ descriptors }: RateLimitRequest): RequestFacts {
  const value = (name: string) => {
    for (const { entries } of descriptors) {
      for (const entry of entries) if (entry.key === name) return entry.value
    }
    return undefined
  }
  return tenantFacts(value, value('remote_address'))
}

/** Whether rules of a rules file select the descriptor. */
function isOfRulesFile({ facts }: DescriptorCheck): boolean {
  return facts !== undefined
}

/** Limits that another descriptor of the call replaces do not apply. */
function withoutReplaced(checks: readonly DescriptorCheck[]): DescriptorCheck[] {
  const replaced = new Set(checks.flatMap(({ limit }) => limit.replaces))
  return checks.map((check) => {
    const { name } = check.limit
    return !check.isUnlimited && name !== undefined && replaced.has(name) ? UNMATCHED : check
  })
}

/** Descriptors that the rules of a Weir rules file select and count. */

/** What rules see of a descriptor. If a key is repeated, they see its first value. */
export function factsOf(domain: string, { entries }: Descriptor): RequestFacts {
  const value = (name: string) => entries.find(({ key }) => key === name)?.value
  const descriptorKeys = entries.map(({ key }) => key)
  return Object.assign(factsFromDescriptors(value), { domain, descriptorKeys })
}

/** A valid limit of a call, as rules read it. */
function limitsOf({ requestsPerUnit, unit, unitMultiplier }: RequestedLimit): LimitsInput {
  const periodMs = periodMsOf({ unit: unit as DescriptorUnit, unitMultiplier })
  const rate = renderRate({ count: requestsPerUnit, periodMs })
  return [{ rate, algorithm: 'fixed-window' }]
}

/** Gives hits back to all rules that count the descriptor. Returns the answer of the first. */
function refundRules(
  node: CountingNode,
  facts: RequestFacts,
  hits: number,
): ReturnType<CountingNode['adjust']> | undefined {
  const { descriptor } = facts
  const [first] = node.book.resolve(facts, node.timeMs()).matched.map(({ rule, key }) => {
    return node.adjust('refund', { rule: rule.name, key, cost: hits, descriptor })
  })
  return first
}
