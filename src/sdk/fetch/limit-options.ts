import { assertOptions, type OptionSpec } from '../../base/options/assert-options.ts'
import type { ClientAnswer, FallbackAnswer } from '../client/answer.ts'
import type { Check, Client } from '../client/client.ts'
import type { Priority } from '../client/priority.ts'
import type {
  CostResult,
  DescriptorsResult,
  KeyResult,
  OfRequest,
} from '../guard/callback-results.ts'
import type { Origins } from '../guard/cors-headers.ts'
import { assertRules, type ClientOrNode, limiterOf } from '../guard/limiter-source.ts'
import { assertValue, GUARD_OPTIONS } from '../guard/option-values.ts'

export type Awaitable<Value> = Value | Promise<Value>

/**
 * Which requests count: `all`, those with a status of 400 or more (`failed`), or the others
 * (`successful`). A function returns the tokens that were used, or else a truthy value if the request
 * counts. It is called when the body of the response has ended. A handler that throws has the status 500.
 */
export type Count =
  'all' | 'failed' | 'successful' | ((request: Request, response: Response) => unknown)

/** `Rule`: the names of the rules. The compiler takes them from the type of the node. */
export type RateLimitOptions<Rule extends string = string> = ClientOrNode<Client<Rule>> &
  LimitOptions<NoInfer<Rule>>

interface LimitOptions<Rule extends string> {
  /** The name of a rule. */
  readonly rule: Rule
  /** Who is limited. Default: the key of the request's `address`. */
  readonly key?: OfRequest<Request, KeyResult>
  /** A request without a key gets 400 (`deny`, the default), or is not limited (`skip`). */
  readonly onMissingKey?: 'deny' | 'skip'
  /** Whether requests pass (`open`) or get 503 (`closed`) if the limiter fails. Default: as the client or node. */
  readonly onFailure?: 'open' | 'closed'
  /** Origins whose scripts may read denials, if the CORS handler comes after the limit. */
  readonly origins?: Origins
  /** Tokens that a request takes. Default: the cost of the rule. */
  readonly cost?: number | OfRequest<Request, CostResult>
  /** Names and values by which the rule can choose its tier and billing day. */
  readonly descriptors?: OfRequest<Request, DescriptorsResult>
  /** The limits of the key, for a rule with `limits_from_request`. */
  readonly limits?: Check['limits'] | OfRequest<Request, Check['limits']>
  /** How important the checks are while the node is overloaded. Default: `normal`. */
  readonly priority?: Priority
  /** How long a request above the limit may wait for its turn, 0 to 60,000. */
  readonly maxWaitMs?: number
  /** If true, the answer that the handler gets says what the key has used of each limit. */
  readonly usage?: boolean
  /** Returns a truthy value for requests that are not limited. */
  readonly skip?: (request: Request) => unknown
  readonly count?: Count
  /** Replaces the response to a denied request. `answer` is absent if the limiter gave none. */
  readonly onDenied?: (
    request: Request,
    denial: Response,
    answer: ClientAnswer | undefined,
  ) => Awaitable<Response>
  /** Is called for each request that the limiter could not check. */
  readonly onUnavailable?: (request: Request, answer: FallbackAnswer) => unknown
}

/** What a `Request` does not say. */
export interface RequestContext {
  /** The address of the client, from the server or from a proxy that you trust. */
  readonly address?: string | null | undefined
  /** Replaces the option `count`, so that a function can read variables of the handler. */
  readonly count?: Count
  /** Keeps a serverless host running until tokens have returned, also if the client has left. */
  readonly waitUntil?: (work: Promise<unknown>) => void
}

const OPTIONS: OptionSpec<RateLimitOptions> = {
  client: undefined,
  node: undefined,
  rule: 'name a rule of the nodes',
  key: undefined,
  onMissingKey: undefined,
  onFailure: undefined,
  origins: undefined,
  cost: undefined,
  descriptors: undefined,
  limits: undefined,
  priority: undefined,
  maxWaitMs: undefined,
  usage: undefined,
  skip: undefined,
  count: undefined,
  onDenied: undefined,
  onUnavailable: undefined,
}

/**
 * Returns the client or node of the options.
 *
 * @throws Error for an unknown or missing option, an invalid value, or a rule that the node lacks.
 */
export function checkedLimiter(options: RateLimitOptions): Client {
  assertOptions('rateLimit', options, OPTIONS)
  for (const [name, check] of Object.entries(GUARD_OPTIONS)) {
    const value = options[name as keyof typeof GUARD_OPTIONS]
    if (value !== undefined) assertValue('rateLimit', name, value, check)
  }
  const limiter = limiterOf('rateLimit', options)
  assertRules('rateLimit', limiter, options)
  return limiter
}
