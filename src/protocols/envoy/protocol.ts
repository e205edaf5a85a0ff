import type { MetadataFields } from '../../rules/envoy/descriptor-tree.ts'
import type { Priority } from '../../rules/priority.ts'

/**
 * The messages of `envoy.service.ratelimit.v3.RateLimitService`, as far as Weir uses them. Field
 * names follow the protocol.
 */

/** The units of a limit, with their numbers in the protocol. */
export const RATE_LIMIT_UNITS = {
  UNKNOWN: 0,
  SECOND: 1,
  MINUTE: 2,
  HOUR: 3,
  DAY: 4,
  MONTH: 5,
  YEAR: 6,
  WEEK: 7,
} as const
export type RateLimitUnit = keyof typeof RATE_LIMIT_UNITS

export interface DescriptorEntry {
  readonly key: string
  readonly value: string
}

/** A limit in a call. */
export interface RequestedLimit {
  readonly requestsPerUnit: number
  readonly unit: RateLimitUnit
  /** The number of units in the period. Absent: 1. */
  readonly unitMultiplier?: number | undefined
}

export interface Descriptor {
  readonly entries: readonly DescriptorEntry[]
  /** A limit that replaces the configured one. */
  readonly limit?: RequestedLimit | undefined
  /** Absent: that of the request. 0 only asks. */
  readonly hitsAddend?: number | undefined
  /** Whether the hits are given back. */
  readonly isNegativeHits?: boolean | undefined
}

export interface RateLimitRequest {
  readonly domain: string
  readonly descriptors: readonly Descriptor[]
  /** 0 means 1. */
  readonly hitsAddend: number
}

export type RateLimitCode = 'OK' | 'OVER_LIMIT'

export interface DescriptorStatus {
  readonly code: RateLimitCode
  /** Absent if no limit applies. */
  readonly currentLimit?: (RequestedLimit & { readonly name?: string }) | undefined
  readonly limitRemaining: number
  readonly durationUntilResetMs?: number | undefined
}

export interface ResponseHeader {
  readonly key: string
  readonly value: string
}

export interface RateLimitResponse {
  readonly overallCode: RateLimitCode
  /** One for each descriptor, in their order. */
  readonly statuses: readonly DescriptorStatus[]
  readonly responseHeadersToAdd: readonly ResponseHeader[]
  readonly dynamicMetadata?: MetadataFields | undefined
}

/** Why a call has no answer. The names are those of gRPC. */
export interface RateLimitError {
  readonly error: 'UNKNOWN' | 'INTERNAL' | 'INVALID_ARGUMENT' | 'UNAVAILABLE'
  readonly message: string
}

/** Answers the calls of Envoy. */
export interface RateLimitService {
  /**
   * `timeoutMs`: how long Envoy waits for this answer. Absent: it did not say. `priority`: whether
   * the call is answered while the node is overloaded. Default: `normal`.
   */
  shouldRateLimit(
    request: RateLimitRequest,
    timeoutMs?: number,
    priority?: Priority,
  ): RateLimitResponse | RateLimitError | Promise<RateLimitResponse | RateLimitError>
  /** Whether health checks get SERVING. */
  readonly isServing: boolean
}
