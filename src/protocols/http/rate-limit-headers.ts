import { isAscii, type List, serializeList, serializeString } from 'structured-headers'
import type { Answer } from '../../core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../core/limiter/policy.ts'
import { regionCounterName, ruleNameOf } from '../../rules/book/counter-name.ts'
import type { Matched } from '../../rules/book/find-limits.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { HeaderFamily, RuleDefinition } from '../../rules/definition.ts'
import { retryAfterSeconds } from '../../rules/evaluation/denial-text.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import { calendarWindowMs, parseCalendarName } from '../../rules/values/calendar-unit.ts'

export type { HeaderFamily } from '../../rules/definition.ts'

/** The largest Integer of a structured field (RFC 9651). */
const INTEGER_MAX = 999_999_999_999_999
const MS_PER_SECOND = 1_000

/** The names of the parameters of `RateLimit`, which depend on the revision of the draft. */
const DRAFT_11 = { available: 'r', window: 't' }
const DRAFT_12 = { available: 'a', window: 'w' }

/** The parts of a rule's header fields that are the same in every response. */
interface RuleFields {
  /** The policy names of its limits, in their order. */
  readonly policyNames: readonly string[]
  /** The complete value of `RateLimit-Policy`. */
  readonly policy: string
  readonly limits: readonly LimitPolicy[]
  /** For each limit, the value of `RateLimit` up to the first number. */
  readonly rateLimitPrefixes: readonly string[]
  /** Undefined if the draft's fields are not sent. */
  readonly draft: typeof DRAFT_11 | undefined
  readonly hasLegacyHeaders: boolean
}

/**
 * The name of a limit in headers and problems. This is the rule's name if the rule has one limit,
 * otherwise `rule/1`, `rule/2` ... in the order of its limits.
 */
export function policyName(rule: Rule, limitIndex: number): string {
  return rule.limits.length === 1 ? rule.name : `${rule.name}/${limitIndex + 1}`
}

/**
 * The fields of an answer that the headers need. Answers of a sidecar, and those that the core
 * gives for a counter, have fewer fields than a `RuleAnswer`.
 */
type HeaderInput = Pick<
  RuleAnswer,
  'allowed' | 'rule' | 'limit' | 'remaining' | 'retryAfterMs' | 'resetMs' | 'limitIndex'
> &
  Partial<Pick<RuleAnswer, 'matched' | 'missing' | 'weight'>> & {
    readonly each?: readonly HeaderInput[]
  }

/** A node or client whose rule book may be replaced at any time. */
export interface RuleBookSource {
  readonly book: Pick<RuleBook, 'coreRules' | 'definitions'>
  readonly nowMs?: number
}

/** Creates the header fields of answers. The constant parts are created once for each rule. */
export class RateLimitHeaders {
  readonly #source: RuleBookSource
  readonly #family: HeaderFamily
  #book: RuleBookSource['book']
  #fields: ReadonlyMap<string, RuleFields>
  /** By rule, for keys with individual limits. */
  #individualFields = new Map<string, WeakMap<readonly LimitPolicy[], RuleFields>>()

  /**
   * `family` applies to rules that do not set `headers`. Rules in shadow mode never get headers.
   */
  constructor(source: RuleBookSource, family: HeaderFamily = 'draft-11') {
    this.#source = source
    this.#family = family
    this.#book = source.book
    this.#fields = fieldsByCounter(source.book, family)
  }

  /**
   * - `RateLimit-Policy`: the limits of all rules that were checked.
   * - `RateLimit`: `r` or `a` is the number of available tokens. `t` or `w` is the time in seconds
   *   after which a denied check may be repeated, or after which more tokens are available.
   * - `X-RateLimit-Reset`: seconds until the full burst is available again.
   * - `Retry-After`, in every family: on every denial that ends with time.
   */
  headersFor(answer: HeaderInput): Record<string, string> {
    const { each } = answer
    const headers = each ? this.#combinedHeaders(answer, each) : this.#ownHeaders(answer)
    return answer.allowed ? headers : withRetryAfter(headers, answer)
  }

  /** The time from which the waits in the fields count, if the source has a clock. */
  get nowMs(): number | undefined {
    return this.#source.nowMs
  }

  /** The name of the limit that the numbers of the answer describe. */
  policyNameFor(answer: HeaderInput): string {
    return this.#fieldsFor(answer)?.policyNames[answer.limitIndex] ?? answer.rule
  }

  /** Such as `month`, if that limit follows a calendar. */
  calendarUnitFor(answer: HeaderInput): string | undefined {
    const algorithm = this.#fieldsFor(answer)?.limits[answer.limitIndex]?.algorithm
    if (algorithm?.type !== 'calendar-window') return undefined
    return parseCalendarName(algorithm.calendar.name).unit
  }

  #ownHeaders(answer: HeaderInput): Record<string, string> {
    const fields = this.#fieldsFor(answer)
    const prefix = fields?.rateLimitPrefixes[answer.limitIndex]
    const limit = fields?.limits[answer.limitIndex]
    // The rules may have been replaced since the check was sent.
    if (fields === undefined || prefix === undefined || limit === undefined) return {}
    const { draft, policy, hasLegacyHeaders } = fields
    if (draft === undefined) return hasLegacyHeaders ? legacyHeaders(answer) : {}
    const seconds = answer.allowed ? secondsUntilMore(answer, limit) : retryAfterSeconds(answer)
    const ratelimit = `${prefix}${clampInteger(answer.remaining)};${draft.window}=${clampInteger(seconds)}`
    const headers = { 'ratelimit-policy': policy, ratelimit }
    return hasLegacyHeaders ? Object.assign(headers, legacyHeaders(answer)) : headers
  }

  /**
   * Uses the numbers of the answer's own rule. If that rule has no headers, uses those of the rule
   * with the fewest remaining tokens.
   */
  #combinedHeaders(answer: HeaderInput, each: readonly HeaderInput[]): Record<string, string> {
    const visible = each.filter((ruleAnswer) => {
      const fields = this.#fieldsFor(ruleAnswer)
      return fields?.draft !== undefined || fields?.hasLegacyHeaders === true
    })
    // A joint check can have several keys of one rule.
    const ofRule = visible.filter(({ rule }) => rule === answer.rule)
    const own = ofRule.find((step) => hasSameNumbers(step, answer)) ?? ofRule[0]
    const [first, ...others] = visible
    if (first === undefined) return {}
    const least = others.reduce((a, b) => (b.remaining < a.remaining ? b : a), first)
    const headers = this.#ownHeaders(own ?? least)
    if (headers['ratelimit-policy'] === undefined) return headers
    const drafts = visible
      .map((ruleAnswer) => this.#fieldsFor(ruleAnswer))
      .filter((fields) => fields?.draft !== undefined)
    headers['ratelimit-policy'] = [...new Set(drafts.map((fields) => fields?.policy))].join(', ')
    return headers
  }

  /** Undefined if nothing was counted, because a value for the key is missing. */
  #fieldsFor({ rule, matched, missing }: HeaderInput): RuleFields | undefined {
    if (missing !== undefined) return undefined
    if (this.#book !== this.#source.book) this.#followBook()
    return matched === undefined ? this.#fields.get(rule) : this.#fieldsOfMatch(rule, matched)
  }

  #followBook(): void {
    this.#book = this.#source.book
    this.#fields = fieldsByCounter(this.#book, this.#family)
    this.#individualFields.clear()
  }

  #fieldsOfMatch(rule: string, matched: Matched): RuleFields | undefined {
    const { counter = '', isBlocked, limits = isBlocked && BLOCKED_LIMITS } = matched
    return limits ? this.#fieldsForLimits(rule, limits) : this.#fields.get(counter)
  }

  #fieldsForLimits(name: string, limits: readonly LimitPolicy[]): RuleFields {
    const byLimits = this.#individualFields.get(name) ?? new WeakMap()
    this.#individualFields.set(name, byLimits)
    let fields = byLimits.get(limits)
    if (fields === undefined) {
      const definition = this.#book.definitions.find((rule) => rule.name === name)
      fields = createRuleFields({ name, limits }, familyOf(definition, this.#family))
      byLimits.set(limits, fields)
    }
    return fields
  }
}

function withRetryAfter(
  headers: Record<string, string>,
  refusal: HeaderInput,
): Record<string, string> {
  if (refusal.missing === undefined) headers['retry-after'] = `${retryAfterSeconds(refusal)}`
  return headers
}

function hasSameNumbers(one: HeaderInput, other: HeaderInput): boolean {
  return one.remaining === other.remaining && one.retryAfterMs === other.retryAfterMs
}

/** The header fields of the family `legacy`. */
export function legacyHeaders(
  answer: Pick<Answer, 'limit' | 'remaining' | 'resetMs'>,
): Record<string, string> {
  return {
    'x-ratelimit-limit': `${answer.limit}`,
    'x-ratelimit-remaining': `${answer.remaining}`,
    'x-ratelimit-reset': `${Math.ceil(answer.resetMs / MS_PER_SECOND)}`,
  }
}

/** Writes a parsed `RateLimit` field with the parameters of a family, whatever it had before. */
export function serializeRateLimit(limits: List, family: HeaderFamily): string {
  const to = draftOf(family) ?? DRAFT_11
  const from = to === DRAFT_11 ? DRAFT_12 : DRAFT_11
  const names = new Map([
    [from.available, to.available],
    [from.window, to.window],
  ])
  const renamed = limits.map(([value, parameters]) => {
    const entries = [...parameters].map(
      ([name, value]) => [names.get(name) ?? name, value] as const,
    )
    return [value, new Map(entries)]
  })
  return serializeList(renamed as List)
}

function fieldsByCounter(
  { coreRules, definitions }: RuleBookSource['book'],
  family: HeaderFamily,
): Map<string, RuleFields> {
  const definitionsByName = new Map(definitions.map((definition) => [definition.name, definition]))
  return new Map(
    coreRules.map((counter) => {
      const name = ruleNameOf(counter.name)
      const isOfRegion = counter.name === regionCounterName(name)
      const rule = { ...counter, name: isOfRegion ? `${name}/region` : name }
      const ruleFamily = familyOf(definitionsByName.get(name), family)
      return [counter.name, createRuleFields(rule, ruleFamily)]
    }),
  )
}

function familyOf(rule: RuleDefinition | undefined, fallback: HeaderFamily): HeaderFamily {
  return rule?.mode === 'shadow' ? 'none' : (rule?.headers ?? fallback)
}

/** The limits of a blocked key: no tokens in any time. */
const BLOCKED_LIMITS: readonly LimitPolicy[] = [{ rate: { count: 0, periodMs: 1 }, burst: 0 }]

function createRuleFields(rule: Rule, family: HeaderFamily): RuleFields {
  const draft = draftOf(family)
  const policyNames = rule.limits.map((_, index) => policyName(rule, index))
  const encodedNames = policyNames.map(encodePolicyName)
  return {
    policyNames,
    limits: rule.limits,
    policy: serializeList(
      rule.limits.map((limit, index) => [encodedNames[index] ?? '', policyParameters(limit)]),
    ),
    rateLimitPrefixes: encodedNames.map((name) => `${serializeString(name)};${draft?.available}=`),
    draft,
    hasLegacyHeaders: family === 'legacy' || family === 'both',
  }
}

function draftOf(family: HeaderFamily): RuleFields['draft'] {
  if (family === 'draft-12') return DRAFT_12
  return family === 'draft-11' || family === 'both' ? DRAFT_11 : undefined
}

function policyParameters(limit: LimitPolicy): Map<string, number> {
  const { tokens, seconds } = quotaOf(limit)
  const parameters = new Map([['q', clampInteger(tokens)]])
  if (seconds !== undefined) parameters.set('w', clampInteger(seconds))
  return parameters
}

/** A String of a structured field can only hold ASCII. Other names are percent-encoded. */
function encodePolicyName(name: string): string {
  return isAscii(name) ? name : encodeURIComponent(name)
}

/** V8 writes a small integer much faster than the same number as a float. */
function clampInteger(value: number): number {
  return value === (value | 0) ? value | 0 : Math.min(value, INTEGER_MAX)
}

/** What a client may use in a time: the parameters `q` and `w` of `RateLimit-Policy`. */
interface Quota {
  readonly tokens: number
  /** Undefined if it is not in whole seconds. */
  readonly seconds?: number
}

/**
 * The count of the rate and its period. A burst above the count is the quota itself, in the time
 * that it needs to refill, rounded up.
 */
export function quotaOf({ rate, burst, algorithm }: LimitPolicy): Quota {
  if (burst > rate.count) {
    const refillMs = (burst * rate.periodMs) / rate.count
    return { tokens: burst, seconds: Math.ceil(refillMs / MS_PER_SECOND) }
  }
  const isCalendar = algorithm?.type === 'calendar-window'
  const periodMs = isCalendar ? calendarWindowMs(algorithm.calendar.name) : rate.periodMs
  const isWhole = periodMs % MS_PER_SECOND === 0
  return { tokens: rate.count, ...(isWhole && { seconds: periodMs / MS_PER_SECOND }) }
}

type QuotaState = Pick<Answer, 'remaining' | 'resetMs'> & Partial<Pick<Answer, 'weight'>>

/**
 * Whole seconds until more tokens are available: for a bucket the next one, for a window all of
 * them. 0 if nothing is in use.
 */
export function secondsUntilMore(
  { remaining, resetMs, weight = 1 }: QuotaState,
  { rate, burst, algorithm }: LimitPolicy,
): number {
  const type = algorithm?.type ?? 'token-bucket'
  if (type !== 'token-bucket' && type !== 'leaky-bucket') return Math.ceil(resetMs / MS_PER_SECOND)
  // During a split only the share `weight` of the limit applies. With a weight of 0.5, one more
  // available token needs a refill of two.
  const tokenMs = rate.periodMs / rate.count
  const nextLevel = Math.min(burst, (remaining + 1) / weight)
  const untilNextMs = resetMs - (burst - nextLevel) * tokenMs
  // `remaining` is smaller than the room in the limit if the tokens come from a lease.
  const moreMs = Math.min(resetMs, untilNextMs > 0 ? untilNextMs : tokenMs)
  // `resetMs` is rounded up, by less than 1 ms.
  return Math.ceil(Math.max(Math.sign(resetMs), Math.floor(moreMs)) / MS_PER_SECOND)
}
