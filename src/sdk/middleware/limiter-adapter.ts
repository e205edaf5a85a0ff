import { type List, parseList } from 'structured-headers'
import type { WithValues } from '../../base/descriptor-values.ts'
import type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
import type { Rejection } from '../../core/limiter/check.ts'
import {
  type HeaderFamily,
  legacyHeaders,
  RateLimitHeaders,
  type RuleBookSource,
  serializeRateLimit,
} from '../../protocols/http/rate-limit-headers.ts'
import type {
  CheckStep,
  JointCheck,
  RuleAnswer,
  RuleCheck,
} from '../../rules/evaluation/rule-answer.ts'
import type { RunningNode } from '../../runtime/node-api.ts'
import type { FallbackAnswer, NodeAnswer } from '../client/answer.ts'
import type { Check, Client, Step, StepsCheck } from '../client/client.ts'
import { isRuleFailure } from '../client/failure.ts'
import type { Priority } from '../client/priority.ts'
import { firstStepOf, isJoint } from '../client/request-body.ts'
import { WeirRequestError } from '../client/request-error.ts'
import {
  type Adjust,
  adjustWith,
  fallbackAnswer,
  type LimiterResult,
  RESERVATION_MS_MAX,
  settleWith,
  type UsedTokens,
} from '../guard/limiter-result.ts'

/** The part of a node that limits requests. */
interface LimiterNode extends Pick<RunningNode, 'check' | 'reserve' | 'settle' | 'adjust'> {
  report?(report: LoadReport): unknown
  noteUntrustedProxy?(): void
}

/** A test double needs only the methods that its limits use. Without `slot`, waiting requests have no order. */
type LimiterClient = Pick<Client, 'check'> & Partial<Client>

/** What decides checks: a sidecar over HTTP, or a node in this process, from `createNode`. */
export type Source =
  | { readonly client: LimiterClient; readonly node?: undefined }
  | { readonly node: LimiterNode; readonly client?: undefined }

/** What the limiter needs to know about a request besides its check. */
export interface RequestContext {
  /** The header of the request. The node continues its trace. */
  readonly traceparent?: string | undefined
  /** Present if the check waits for its turn, up to its `maxWaitMs`. Aborting it frees the place. */
  readonly signal?: AbortSignal | undefined
}

/** The methods throw a WeirRequestError for an invalid check, directly or through the promise. */
export interface LimiterAdapter {
  check(check: Check | StepsCheck, context: RequestContext): LimiterResult | Promise<LimiterResult>
  /** Like `check`, for a cost that is corrected later. */
  reserve(check: Check | StepsCheck, context: RequestContext): Promise<LimiterResult>
  readonly adjust: Adjust
}

export interface AdapterOptions {
  /**
   * The header fields of the response. Default: the fields of a sidecar are passed on unchanged, and
   * a node in this process uses the draft.
   */
  readonly headers?: HeaderFamily | undefined
  readonly priority?: Priority | undefined
  readonly onFailure?: 'open' | 'closed' | undefined
}

export function createLimiterAdapter(
  source: Source,
  { headers: family, priority, onFailure }: AdapterOptions,
): LimiterAdapter {
  return source.client === undefined
    ? createNodeAdapter(source.node, family ?? 'draft-11', priority, onFailure ?? 'closed')
    : createClientAdapter(source.client, family, priority, onFailure)
}

/** A node from `createNode` has its rules, although its public type does not show them. */
export function hasRuleBook(node: unknown): node is RuleBookSource {
  return (node as Partial<RuleBookSource>).book !== undefined
}

function createClientAdapter(
  client: LimiterClient,
  family: HeaderFamily | undefined,
  priority: Priority | undefined,
  onFailure: 'open' | 'closed' | undefined,
): LimiterAdapter {
  const ofLimit = (priority ?? onFailure) && {
    ...(priority && { priority }),
    ...(onFailure && { onFailure }),
  }
  const optionsOf = (traceparent: string | undefined) => {
    return traceparent === undefined ? ofLimit : { ...ofLimit, traceparent }
  }
  return {
    async check(check, { signal, traceparent }) {
      const callOptions = optionsOf(traceparent)
      const answer =
        signal === undefined || client.slot === undefined
          ? client.check(check, callOptions)
          : client.slot({ ...check, maxWaitMs: check.maxWaitMs ?? 0 }, { ...callOptions, signal })
      return fromClientAnswer(await answer, family)
    },
    async reserve(check, { signal, traceparent }) {
      const callOptions = optionsOf(traceparent)
      if (client.reserve === undefined)
        throw new Error('The option "count" needs a client with `reserve`.')
      const { reservation, expiresInMs, ...answer } = await client.reserve(
        { ...check, forMs: RESERVATION_MS_MAX },
        signal === undefined ? callOptions : { ...callOptions, signal },
      )
      const result = fromClientAnswer(answer, family)
      return { ...result, settle: settleWith(client, reservation) }
    },
    adjust: adjustWith(client),
  }
}

function createNodeAdapter(
  node: LimiterNode,
  family: HeaderFamily,
  priority: Priority | undefined,
  onFailure: 'open' | 'closed',
): LimiterAdapter {
  const headers = new RateLimitHeaders(node as LimiterNode & RuleBookSource, family)
  const toLimiterResult = (
    result: RuleAnswer | Rejection,
    check: Check | StepsCheck,
  ): LimiterResult => {
    if (result.type === 'rejected') {
      const { code, detail } = result
      if (!isRuleFailure(code)) throw new WeirRequestError(code, detail, 400)
      const { rule } = firstStepOf(check)
      const answer = fallbackAnswer({ rule, failure: { code, detail } }, onFailure)
      return { answer, headers: {}, policy: rule }
    }
    return {
      // Apps find the steps in the same field as with a client.
      answer: result.each === undefined ? result : { ...result, steps: result.each },
      headers: headers.headersFor(result),
      policy: headers.policyNameFor(result),
    }
  }
  return {
    check(check, context) {
      const result = node.check(toNodeCheck(check, priority, context))
      return result instanceof Promise
        ? result.then((known) => toLimiterResult(known, check))
        : toLimiterResult(result, check)
    },
    async reserve(check, context) {
      const result = await node.reserve(toNodeCheck(check, priority, context), RESERVATION_MS_MAX)
      if (result.type === 'rejected') return toLimiterResult(result, check)
      const { answer, id } = result
      const settle = async (used: UsedTokens) => {
        const settled = await node.settle(id ?? '', used)
        if ('detail' in settled) throw new Error(settled.detail)
      }
      return { ...toLimiterResult(answer, check), settle: id === undefined ? undefined : settle }
    },
    async adjust(action, step, ageMs) {
      const change = Object.assign(toNodeStep(step), { ageMs })
      const result = await node.adjust(action === 'refund' ? action : 'penalise', change)
      if (result.type === 'rejected') throw new Error(result.detail)
      return result
    },
  }
}

/** Converts a check for a node in this process. */
function toNodeCheck(
  check: Check | StepsCheck,
  priority: Priority | undefined,
  { traceparent, signal }: RequestContext,
): WithValues<RuleCheck | JointCheck> {
  const { maxWaitMs, usage } = check
  const wait = signal !== undefined
  if (isJoint(check)) {
    return { all: check.all.map(toNodeStep), maxWaitMs, usage, wait, signal, priority, traceparent }
  }
  if ((check.descriptors ?? priority ?? traceparent ?? signal) === undefined) return check
  const { rule, key, cost, descriptor, limits } = toNodeStep(check)
  const { compare } = check
  return {
    rule,
    key,
    cost,
    descriptor,
    limits,
    compare,
    maxWaitMs,
    usage,
    wait,
    signal,
    priority,
    traceparent,
  }
}

function toNodeStep({ rule, key, cost, descriptors, limits }: Step): WithValues<CheckStep> {
  const values = new Map(Object.entries(descriptors ?? {}))
  return { rule, key, cost, descriptor: (name) => values.get(name), limits }
}

function fromClientAnswer(
  answer: NodeAnswer | FallbackAnswer,
  family: HeaderFamily | undefined,
): LimiterResult {
  const isDecided = answer.failure === undefined
  const limits = isDecided ? parseRateLimit(answer.headers.ratelimit) : []
  const headers = isDecided ? selectHeaders(answer, limits, family) : {}
  const policy = limits[0]?.[0]
  return { answer, headers, policy: typeof policy === 'string' ? policy : answer.rule }
}

/** Draft fields need the rule, which only the node knows. Legacy fields need only the numbers. */
function selectHeaders(
  answer: NodeAnswer,
  limits: List,
  family: HeaderFamily | undefined,
): Record<string, string> {
  if (family === undefined) return { ...answer.headers }
  const fields: Record<string, string> = {}
  const { 'ratelimit-policy': policy } = answer.headers
  if (family !== 'legacy' && family !== 'none' && policy !== undefined) {
    fields['ratelimit-policy'] = policy
    fields.ratelimit = serializeRateLimit(limits, family)
  }
  if (family === 'legacy' || family === 'both') Object.assign(fields, legacyHeaders(answer))
  return fields
}

/** The limits in a `RateLimit` field. A malformed field is ignored, as the draft requires. */
function parseRateLimit(field = ''): List {
  try {
    return parseList(field)
  } catch {
    return []
  }
}
