import type { DescriptorEntry } from './protocol.ts'

/**
 * The messages of `envoy.service.rate_limit_quota.v3.RateLimitQuotaService`, as far as Weir uses
 * them. An Envoy reports its usage on a stream, and enforces the limits that it is assigned.
 */

/** The name of a bucket. In a report, it has at least one entry, and they are sorted by key. */
export type BucketId = readonly DescriptorEntry[]

/** The requests of one bucket since its previous report. */
export interface BucketUsage {
  readonly bucket: BucketId
  /** Envoy rounds it down to whole seconds. It is 0 in the first report of a bucket. */
  readonly elapsedMs: number
  readonly allowed: number
  readonly denied: number
}

export interface UsageReport {
  /** Never empty. A message without a domain has that of the first message of its stream. */
  readonly domain: string
  readonly usages: readonly BucketUsage[]
}

/**
 * Envoy refills continuously, at `tokensPerFill / fillSeconds`. All numbers are sent as whole
 * numbers below 2^32: they are rounded down.
 */
export interface TokenBucket {
  readonly burst: number
  readonly tokensPerFill: number
  /** At least 1: Envoy does not limit with less. It ignores a change of only this number. */
  readonly fillSeconds: number
}

/**
 * `abandon`: Envoy forgets the bucket until its next request. `assign`: it enforces `limit` for
 * `forSeconds`, rounded down, after it has read the action.
 */
export type BucketAction =
  | { readonly type: 'abandon'; readonly bucket: BucketId }
  | {
      readonly type: 'assign'
      readonly bucket: BucketId
      readonly forSeconds: number
      readonly limit: TokenBucket | 'allow' | 'deny'
    }

/** The stream of one Envoy. */
export interface QuotaStream {
  /** `host:port` of the client, with an IPv6 host in brackets. `local` on a Unix socket. */
  readonly address: string
  /**
   * Sends the actions in their order. Envoy confirms nothing. Does nothing after the stream has
   * closed, and never calls `onClose` before it returns.
   */
  send(actions: readonly BucketAction[]): void
}

/** Receives the events of one stream. If `onReport` throws, the stream ends. */
export interface QuotaSession {
  onReport(report: UsageReport): void
  /** Called once when the stream closes, for any reason. Envoy keeps its assignments. */
  onClose(): void
}

/** Assigns limits to Envoys. */
export interface QuotaService {
  /** Called for each new stream, before its first report. */
  open(stream: QuotaStream): QuotaSession
}
