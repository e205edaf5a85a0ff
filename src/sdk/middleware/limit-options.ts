import type { HeaderFamily } from '../../protocols/http/rate-limit-headers.ts'
import type { LimitsInput } from '../../rules/evaluation/rule-answer.ts'
import type { FallbackAnswer } from '../client/answer.ts'
import type { Priority } from '../client/priority.ts'
import type {
  CostResult,
  DescriptorsResult,
  KeyResult,
  OfRequest,
} from '../guard/callback-results.ts'
import type { Origins } from '../guard/cors-headers.ts'

/** How the requests of an app are limited. The same for every framework. */
export interface LimitOptions<Request, Rule extends string = string> {
  /** The name of a rule. */
  readonly rule: Rule
  /**
   * Who is limited: a user, an API key or an address. An id counts as its text. A key that is empty
   * or longer than 256 bytes is replaced by its hash. `undefined`, `null` or `false`: the request has no key;
   * see `onMissingKey`. Without this option, it is the address that the framework gives as `request.ip`. All IPv6 addresses of a /64
   * share a key, also if the function returns `request.ip`.
   */
  readonly key: OfRequest<Request, KeyResult>
  /**
   * Tokens that a request takes. Default, also if the function returns undefined: the cost of the
   * rule.
   */
  readonly cost?: number | OfRequest<Request, CostResult>
  /** Names and values by which the rule can choose its tier and billing day. */
  readonly descriptors?: OfRequest<Request, DescriptorsResult>
  /**
   * The limits of the request's key, such as `[{ rate: '5000/m', burst: 500 }]`. The rule must allow
   * it with `limits_from_request`. Default, also if the function returns undefined or null: the
   * limits of the rule.
   */
  readonly limits?: LimitsInput | OfRequest<Request, LimitsInput>
  /**
   * How important the checks are while the node of the client is overloaded. Default: `normal`. A
   * lowered adaptive limit refuses `low` ones first.
   */
  readonly priority?: Priority
  /**
   * How long a request above the limit may wait for its turn, 0 to 60,000. Default: it is denied at
   * once. If its client disconnects meanwhile, it frees its place and is not handled. Requests wait in
   * the order of their arrival. While the limiter fails, none waits.
   */
  readonly maxWaitMs?: number
  /** How many requests may wait at a time. Further ones do not wait. Default: 1,000. */
  readonly maxWaiting?: number
  /** If true, `answerOf(request).usage` says what the key has used of each limit. */
  readonly usage?: boolean
  /** Returns a truthy value for requests that are not limited. */
  readonly skip?: (request: Request) => unknown
  /**
   * Addresses and networks whose requests are not limited, such as `10.0.0.0/8`. For other
   * conditions, use `skip`.
   */
  readonly allowList?: readonly string[]
  /**
   * What happens to a request without a key: denied with 400 (`deny`, the default), or not limited
   * (`skip`). With `deny`, a CORS preflight is checked under its address.
   */
  readonly onMissingKey?: 'deny' | 'skip'
  /** Whether requests pass (`open`) or get 503 (`closed`) if the limiter fails. Default: as the client or node. */
  readonly onFailure?: 'open' | 'closed'
  /** Origins whose scripts may read denials, if the CORS handler comes after the limit. */
  readonly origins?: Origins
  /**
   * Is called for each request that the limiter could not check. `answer.allowed` is whether the
   * request passes, according to `onFailure`.
   */
  readonly onUnavailable?: (request: Request, answer: FallbackAnswer) => void
  /**
   * For a trial beside another limiter: the status with which that one denies requests, such as 429.
   * Then Weir is asked after each response and has no effect on it.
   */
  readonly compare?: number
  /**
   * Header fields of the response. Default: those of the answer, as the rule sets them. Draft fields
   * cannot be added here if the answer lacks them (`legacy`, `none`).
   */
  readonly headers?: HeaderFamily
}

/**
 * One rule of the option `all`. What it does not set comes from the options beside `all`, whose
 * functions are called once for each such rule.
 */
export type StepOptions<Request, Rule extends string = string> = Pick<
  LimitOptions<Request, Rule>,
  'rule'
> &
  Partial<Pick<LimitOptions<Request>, 'key' | 'cost' | 'descriptors' | 'limits'>>

/** Options with several rules in place of one. */
export interface JointLimitOptions<Request, Rule extends string = string>
  extends Partial<Omit<LimitOptions<Request>, 'rule' | 'compare'>> {
  /** 1 to 8 rules with one verdict: a request takes its tokens under all of them, or none. */
  readonly all: readonly StepOptions<Request, Rule>[]
  readonly rule?: never
  readonly compare?: never
}

/** The functions of an app can be asynchronous. */
export type Awaitable<Value> = Value | Promise<Value>

/** Options with `rule` or `all`, whose `key` is optional. */
export type GuardOptions<Request> = Partial<LimitOptions<Request>> & {
  readonly all?: readonly StepOptions<Request>[]
}

/**
 * Which requests count, decided when the handler has ended:
 *
 * - `failed`: those with a status of 400 or more; `successful`: the others; `all`: the default.
 * - A function returns how many tokens the request has used, or else a truthy value if it counts. With
 *   `all` it can return the tokens by the name of the rule; the other rules keep their tokens, but
 *   their permits return. A plain number other than 0 fits only rules with the same cost.
 *
 * Until then, the request holds its tokens. If its client leaves before the response ends, a number
 * can only raise them, unless it comes in a promise. If a handler writes again after it was taken to
 * have ended, the function is called again, and the additional tokens are taken.
 */
export type Count<Request, Response> =
  'all' | 'failed' | 'successful' | ((request: Request, response: Response) => unknown)

/** Calls `next` with a value, at once if it is not a promise. */
export function whenKnown<Value, Result>(
  value: Value | PromiseLike<Value>,
  next: (value: Value) => Awaitable<Result>,
): Awaitable<Result> {
  return isPromise(value) ? Promise.resolve(value).then(next) : next(value)
}

/** Also recognises the promises of libraries. As a key, they would all be the same text. */
function isPromise<Value>(value: Value | PromiseLike<Value>): value is PromiseLike<Value> {
  return typeof (value as Partial<Promise<Value>> | null | undefined)?.then === 'function'
}
