import type { IncomingHttpHeaders } from 'node:http'
import type { JointCheck, RuleAnswer, RuleCheck } from '../../../../rules/evaluation/rule-answer.ts'
import {
  cookieReader,
  headerReader,
  queryReader,
  traceparentOf,
} from '../../../../rules/matching/field-readers.ts'
import type { RequestFacts } from '../../../../rules/matching/request-facts.ts'
import { type Priority, priorityIn } from '../../../../rules/priority.ts'
import type { CheckInput } from '../../../../runtime/checks/checks.ts'
import {
  type CheckBody,
  type KeysBody,
  type NamedBody,
  type RequestBody,
  TIMEOUT_HEADER,
  TIMEOUT_PATTERN,
} from './check-schema.ts'

/** Converts the body of a check to its input. */

/** What the header fields of a request say about its checks. */
export interface CheckContext {
  readonly timeoutMs?: number | undefined
  readonly traceparent?: string | undefined
  readonly priority?: Priority | undefined
  /** Present if the check is held until its turn; see `HeldRequests`. */
  readonly signal?: AbortSignal | undefined
}

/** Reads header fields that `CheckHeaders` has validated. */
export function checkContext(headers: IncomingHttpHeaders, signal?: AbortSignal): CheckContext {
  const timeout = headers[TIMEOUT_HEADER]
  return {
    timeoutMs: timeout === undefined ? undefined : Number(timeout),
    traceparent: traceparentOf(headers),
    priority: priorityIn(headers),
    signal,
  }
}

/** The client's timeout, for routes that ignore an invalid one. */
export function timeoutIn(headers: IncomingHttpHeaders): number | undefined {
  const text = headers[TIMEOUT_HEADER]
  return typeof text === 'string' && TIMEOUT_PATTERN.test(text) ? Number(text) : undefined
}

/** The input of one check of `POST /v1/check`. */
export function toCheckInput(body: NamedBody | RequestBody, context?: CheckContext): CheckInput {
  return 'rule' in body || 'all' in body
    ? toNamedCheck(body, context)
    : { facts: factsFromBody(body, context), cost: body.cost }
}

/** A check that names its rule, or the rules of its steps. */
export function toNamedCheck(
  body: NamedBody & Pick<RuleCheck, 'maxWaitMs' | 'usage'>,
  context: CheckContext = {},
): RuleCheck | JointCheck {
  if (!('all' in body)) return toRuleCheck(body, context)
  const { timeoutMs, traceparent, priority, signal } = context
  const all = body.all.map((step) => toRuleCheck(step))
  const wait = signal !== undefined
  const { maxWaitMs, usage } = body
  return { all, maxWaitMs, usage, wait, signal, timeoutMs, traceparent, priority }
}

/** Gives the answer of a joint check its field `steps`. */
export function withSteps(answer: RuleAnswer): RuleAnswer {
  return answer.each === undefined ? answer : Object.assign(answer, { steps: answer.each })
}

/** A check that names its rule. */
export function toRuleCheck(
  body: CheckBody & Pick<RuleCheck, 'compare' | 'maxWaitMs' | 'usage'>,
  { timeoutMs, traceparent, priority, signal }: CheckContext = {},
): RuleCheck {
  const { rule, key, cost, descriptors, limits, compare, maxWaitMs, usage } = body
  if ((descriptors ?? timeoutMs ?? traceparent ?? priority ?? signal) === undefined) return body
  const descriptor = descriptors && ownPropertyReader(descriptors)
  return {
    rule,
    key,
    cost,
    descriptor,
    limits,
    timeoutMs,
    traceparent,
    compare,
    maxWaitMs,
    usage,
    // Not `false`, because a step of a joint check must not have this field.
    wait: signal === undefined ? undefined : true,
    signal,
    priority,
  }
}

/** One check for each key. */
export function toRuleChecks(body: KeysBody, context?: CheckContext): RuleCheck[] {
  const { rule, keys, cost, descriptors, limits } = body
  return keys.map((key) =>
    toRuleCheck({ rule, key, cost, descriptors, limits } as CheckBody, context),
  )
}

function factsFromBody(
  body: RequestBody,
  { timeoutMs, traceparent, priority, signal }: CheckContext = {},
): RequestFacts {
  const { descriptors, method, path, host, ip, headers = {}, domain, limits, compare } = body
  const header = headerReader(lowerCaseNames(headers))
  return {
    method,
    path,
    host: host ?? header('host'),
    ip,
    domain,
    descriptorKeys: domain === undefined ? undefined : Object.keys(descriptors),
    limits,
    timeoutMs,
    maxWaitMs: body.maxWaitMs,
    usage: body.usage,
    wait: signal !== undefined,
    signal,
    priority,
    traceparent,
    compare,
    header,
    query: queryReader(path),
    cookie: cookieReader(header),
    descriptor: ownPropertyReader(descriptors),
  }
}

function lowerCaseNames(headers: Readonly<Record<string, string>>): Record<string, string> {
  const entries = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value])
  return Object.fromEntries(entries)
}

export function ownPropertyReader(values: Readonly<Record<string, string>>) {
  return (name: string): string | undefined => {
    return Object.hasOwn(values, name) ? values[name] : undefined
  }
}
