import type { LimitsInput } from '../limits-input.ts'
import type { Priority } from '../priority.ts'
import { canonicalMethod } from './http-method.ts'

/**
 * The facts of a request that rules use. A missing value is undefined, which differs from an empty
 * one. Header names are in lower case.
 */
export interface RequestFacts {
  readonly method?: string | undefined
  /** Can have a query, which is ignored. */
  readonly path?: string | undefined
  /**
   * As in the `Host` header, optionally with a port. Proxies can add their own hosts after a comma.
   */
  readonly host?: string | undefined
  /** The address of the client, in any common notation. */
  readonly ip?: string | undefined
  /** The domain of a descriptor of Envoy. Only rules that select descriptors apply to it. */
  readonly domain?: string | undefined
  /** The keys of a descriptor of Envoy in their order. */
  readonly descriptorKeys?: readonly string[] | undefined
  /** Whether their order means nothing, as in a bucket of Envoy's quota protocol. */
  readonly hasUnorderedKeys?: boolean | undefined
  /**
   * The same request with another method and path, if headers contradict each other. The client may
   * have added one of them, so the rules for all apply.
   */
  readonly alternatives?: readonly RequestFacts[] | undefined
  /** The limits for its keys under all rules that accept limits; see `RuleCheck.limits`. */
  readonly limits?: LimitsInput | undefined
  /** See `CheckRequest.timeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** See `CheckRequest.maxWaitMs`. */
  readonly maxWaitMs?: number | undefined
  /** See `RuleCheck.wait`. */
  readonly wait?: boolean | undefined
  /** See `RuleCheck.usage`. */
  readonly usage?: boolean | undefined
  /** See `RuleCheck.signal`. */
  readonly signal?: AbortSignal | undefined
  /** See `CheckRequest.priority`. */
  readonly priority?: Priority | undefined
  /** See `RuleCheck.traceparent`. */
  readonly traceparent?: string | undefined
  /** See `RuleCheck.compare`. */
  readonly compare?: 'allowed' | 'denied' | undefined
  header(name: string): string | undefined
  query(name: string): string | undefined
  cookie(name: string): string | undefined
  descriptor(name: string): string | undefined
}

const noValue = (): undefined => undefined

/** The facts of a request of which only the descriptors are known. */
export function factsFromDescriptors(
  descriptor: (name: string) => string | undefined,
): RequestFacts {
  return { header: noValue, query: noValue, cookie: noValue, descriptor }
}

/**
 * Whether a browser asks if it may send the actual request (CORS). It never adds an API key or a
 * cookie to this question, nor a body.
 */
export function isPreflight({ method, header }: Pick<RequestFacts, 'method' | 'header'>): boolean {
  return (
    canonicalMethod(method ?? '') === 'OPTIONS' &&
    header('origin') !== undefined &&
    header('access-control-request-method') !== undefined &&
    !Number(header('content-length')) &&
    !header('transfer-encoding')
  )
}

/** Middleware counts preflights under keys that begin with one of these. */
export const PREFLIGHT_PREFIXES = { keyed: 'preflight:', keyless: 'preflight-keyless:' } as const

export function isPreflightKey(key: string): boolean {
  return key.startsWith(PREFLIGHT_PREFIXES.keyed) || key.startsWith(PREFLIGHT_PREFIXES.keyless)
}
