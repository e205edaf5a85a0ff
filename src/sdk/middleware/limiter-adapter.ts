import { type List, parseList } from 'structured-headers'
import {
  type HeaderFamily,
  legacyHeaders,
  serializeRateLimit,
} from '../../protocols/http/rate-limit-headers.ts'
import type { FallbackAnswer, NodeAnswer } from '../client/answer.ts'
import type { Check, Client, StepsCheck } from '../client/client.ts'
import type { Priority } from '../client/priority.ts'
import {
  type Adjust,
  adjustWith,
  type LimiterResult,
  RESERVATION_MS_MAX,
  settleWith,
} from '../guard/limiter-result.ts'
import type { ClientOrNode } from '../guard/limiter-source.ts'

/** A test double needs only the methods that its limits use. Without `slot`, waiting requests have no order. */
export type Limiter<Rule extends string = string> = Pick<Client<Rule>, 'check'> &
  Partial<Client<Rule>>

/** What decides checks: a sidecar over HTTP, or a node in this process, from `createNode`. */
export type Source<Rule extends string = string> = ClientOrNode<Limiter<Rule>>

/** What the limiter needs to know about a request besides its check. */
export interface RequestContext {
  /** The header of the request. The node continues its trace. */
  readonly traceparent?: string | undefined
  /** Present if the check waits for its turn, up to its `maxWaitMs`. Aborting it frees the place. */
  readonly signal?: AbortSignal | undefined
}

/** The methods reject with a WeirRequestError for an invalid check. */
export interface LimiterAdapter {
  check(check: Check | StepsCheck, context: RequestContext): Promise<LimiterResult>
  /** Like `check`, for a cost that is corrected later. */
  reserve(check: Check | StepsCheck, context: RequestContext): Promise<LimiterResult>
  readonly adjust: Adjust
}

export interface AdapterOptions {
  /** The header fields of the response. Default: those of the answer. */
  readonly headers?: HeaderFamily | undefined
  readonly priority?: Priority | undefined
  readonly onFailure?: 'open' | 'closed' | undefined
}

export function createLimiterAdapter(
  client: Limiter,
  { headers: family, priority, onFailure }: AdapterOptions,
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
