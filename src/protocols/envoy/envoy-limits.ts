import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import {
  type DescriptorLevel,
  type DescriptorUnit,
  findDomain,
  periodMsOf,
} from '../../rules/envoy/descriptor-tree.ts'
import { REQUEST_LIMITS_RULE } from '../../rules/envoy/windows.ts'
import type { ConfiguredCheck } from '../../rules/evaluation/rule-answer.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { factsFromDescriptors, type RequestFacts } from '../../rules/matching/request-facts.ts'
import type { Priority } from '../../rules/priority.ts'
import { renderRate } from '../../rules/values/rate.ts'
import type { Checks } from '../../runtime/checks/checks.ts'
import type { CallItem, CallVerdict } from '../../runtime/checks/envoy-calls.ts'
import type { Driver } from '../../runtime/driver.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { RequestShedding } from '../server/overload/shedding.ts'
import { tenantFacts } from '../server/overload/tenant-key.ts'
import { TENANT_CHECK_TIME } from '../server/resource-limits.ts'
import { countHits, describeDecisions } from './decisions.ts'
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
import { type EnvoySettings, isServingEnvoy } from './settings.ts'

const SECOND_MS = 1_000
/** Lets Envoy continue at once, instead of when its deadline has passed. */
const OVERLOADED: RateLimitError = {
  error: 'UNAVAILABLE',
  message: 'this node receives more requests than it can answer in time',
}

const NO_LIMITS: RateLimitError = {
  error: 'UNKNOWN',
  message: 'no limits are loaded: see the option --rls-config',
}

export interface EnvoyLimitsDependencies {
  readonly checks: Checks
  readonly driver: Driver
  readonly status: Status
  readonly metrics: Pick<Metrics, 'envoy' | 'checks'>
  readonly shedding: RequestShedding
  readonly settings: EnvoySettings
}

/** Answers the calls of Envoy by the rules of a node. */
export class EnvoyLimits implements RateLimitService {
  readonly #checks: Checks
  readonly #driver: Driver
  readonly #status: Status
  readonly #metrics: Metrics['envoy']
  readonly #unknownRules: Metrics['checks']['unknownRules']
  readonly #shedding: RequestShedding
  readonly #settings: EnvoySettings
  #book: RuleBook | undefined
  /**
   * While this is true, every call is an error. It is false if a server has sent an empty
   * configuration: that is valid, and means that nothing is limited.
   */
  #hasNoLimits = true
  /** The mode of the node for all rules. */
  #mode: 'enforce' | 'shadow' | 'off' = 'enforce'
  /** The domains of the rules that select descriptors. `undefined` stands for any domain. */
  #domains: ReadonlySet<string | undefined> = new Set()

  constructor({ checks, driver, status, metrics, shedding, settings }: EnvoyLimitsDependencies) {
    this.#checks = checks
    this.#driver = driver
    this.#status = status
    this.#metrics = metrics.envoy
    this.#unknownRules = metrics.checks.unknownRules
    this.#shedding = shedding
    this.#settings = settings
  }

  get isServing(): boolean {
    return isServingEnvoy(this.#status, this.#settings)
  }

  shouldRateLimit(
    request: RateLimitRequest,
    timeoutMs?: number,
    priority: Priority = 'normal',
  ): RateLimitResponse | RateLimitError | Promise<RateLimitResponse | RateLimitError> {
    if (this.#rejects(request, priority)) return OVERLOADED
    const checks = this.#prepare(request)
    if ('error' in checks) {
      this.#metrics.countError()
      return checks
    }
    const startMs = performance.now()
    const settings = this.#settings
    const isShadow = settings.SHADOW_MODE || this.#mode === 'shadow'
    const isAllOrNothing =
      !isShadow && (settings.STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT ?? checks.some(isOfRulesFile))
    const isRefused = (refused: readonly boolean[]) =>
      isExceeded(checks, refused, settings.QUOTA_MODE)
    const verdict = this.#checks.envoyCalls.check(
      checks.map((check) => this.#toItem(check, timeoutMs, priority)),
      { undoesAll: isAllOrNothing ? isRefused : undefined, isShadow, timeoutMs },
    )
    if (verdict === undefined) return OVERLOADED
    const respond = (one: CallVerdict) => this.#respond(request, checks, one, isShadow, startMs)
    return verdict instanceof Promise ? verdict.then(respond) : respond(verdict)
  }

  /**
   * Whether the call is rejected because of overload. Otherwise its estimated time is charged to
   * its tenant.
   */
  #rejects(request: RateLimitRequest, priority: Priority): boolean {
    const shedding = this.#shedding
    const tenant = shedding.tenants?.identify(tenantFactsOf(request))
    const time = 1 + request.descriptors.length * TENANT_CHECK_TIME
    return shedding.rejectsOrCharges(priority, tenant, time)
  }

  #readBook(): void {
    const { book } = this.#driver
    this.#book = book
    const isEmptied = this.#settings.areLimitsSent && book.definition.descriptorLimits !== undefined
    this.#hasNoLimits = book.definitions.length === 0 && !isEmptied
    // No file can set the mode of this built-in rule, so its mode is that of the node.
    const rule = book.definitions.find(({ name }) => name === REQUEST_LIMITS_RULE)
    this.#mode = rule?.mode ?? 'enforce'
    this.#domains = new Set(
      book.definitions.flatMap(({ match }) =>
        (match?.domain ?? match?.descriptors) === undefined ? [] : [match?.domain],
      ),
    )
    for (const name of this.#unknownRules.checksByName.keys())
      if (this.#hasLimitsFor(name)) this.#unknownRules.forget(name)
  }

  #hasLimitsFor(domain: string): boolean {
    const { definition } = this.#driver.book
    // A server that sends the limits removes the domain with its last limit.
    if (this.#settings.areLimitsSent || findDomain(definition, domain) !== undefined) return true
    return this.#domains.has(domain) || this.#domains.has(undefined)
  }

  #prepare(request: RateLimitRequest): DescriptorCheck[] | RateLimitError {
    const { domain, descriptors } = request
    if (domain === '') return { error: 'UNKNOWN', message: 'the domain is empty: set it' }
    if (descriptors.length === 0) {
      return { error: 'UNKNOWN', message: 'there are no descriptors: send at least one' }
    }
    if (this.#driver.book !== this.#book) this.#readBook()
    if (this.#hasNoLimits) return NO_LIMITS
    const level = this.#book && findDomain(this.#book.definition, domain)
    if (
      level === undefined &&
      !this.#hasLimitsFor(domain) &&
      !descriptors.some(({ limit }) => limit)
    )
      this.#unknownRules.count(domain)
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
    const facts = { ...factsOf(domain, descriptor), ...limits }
    // No request could ever be admitted with hits above a burst, so they report a cost.
    const isAboveBurst = () =>
      hits > 1 && this.#checks.validate({ facts, cost: hits })?.code === 'invalid_cost'
    const countsExcess = !isRefund && (descriptor.hitsAddend !== undefined || isAboveBurst())
    return { ...UNMATCHED, hits, isRefund, countsExcess, facts }
  }

  #toItem(
    { check, facts, hits, isRefund, countsExcess }: DescriptorCheck,
    timeoutMs: number | undefined,
    priority: Priority,
  ): CallItem {
    if (facts !== undefined) {
      if (isRefund) return { refunds: this.#refundsOf(facts, hits) }
      const input = { facts: Object.assign(facts, { timeoutMs, priority }), cost: hits }
      return { check: input, countsExcess: countsExcess ? 'always' : undefined }
    }
    if (check === undefined) return undefined
    if (isRefund) return { refunds: [check] }
    const { rule, key, configured } = check
    const cost = Math.min(hits, COUNT_MAX)
    return { check: { rule, key, cost, configured, timeoutMs, priority }, countsExcess: 'once' }
  }

  /** One refund for each rule that counts the descriptor. */
  #refundsOf(facts: RequestFacts, hits: number): ConfiguredCheck[] {
    const { descriptor } = facts
    const { matched } = this.#driver.book.resolve(facts, this.#driver.timeMs())
    return matched.map(({ rule, key, exactKey }) => {
      const limits = rule.limitsFromRequest === undefined ? undefined : facts.limits
      return { rule: rule.name, key, exactKey, cost: hits, descriptor, limits }
    })
  }

  #respond(
    request: RateLimitRequest,
    checks: readonly DescriptorCheck[],
    verdict: CallVerdict,
    isShadow: boolean,
    startMs: number,
  ): RateLimitResponse {
    const settings = this.#settings
    const { results } = verdict
    const nowMs = this.#driver.timeMs()
    const statuses = checks.map((check, index) =>
      describeLimit(this.#status, check, results[index], settings.QUOTA_MODE, nowMs),
    )
    const refused = statuses.map(({ code }) => code !== 'OK')
    const isRefused = !isShadow && isExceeded(checks, refused, settings.QUOTA_MODE)
    countHits(this.#metrics, request.domain, checks, verdict, settings.NEAR_LIMIT_RATIO)
    this.#metrics.countCall((performance.now() - startMs) / SECOND_MS)
    const decision = describeDecisions(results, settings.RESPONSE_DYNAMIC_METADATA === 'decision')
    return createResponse(settings, { request, checks, statuses }, isRefused, decision)
  }
}

/**
 * Envoy passes headers and the client's address as entries of descriptors. If several entries have
 * the same name, the first counts.
 */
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
