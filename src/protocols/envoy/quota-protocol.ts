import type { QuotaAction, QuotaUsage } from '../../core/node/allotments/envoy-quota.ts'
import type { DescriptorEntry } from './protocol.ts'

/**
 * The messages of `envoy.service.rate_limit_quota.v3.RateLimitQuotaService`, as far as Weir uses
 * them. An Envoy reports its usage on a stream, and enforces the limits that it is assigned.
 */

/** The name of a bucket. In a report, it has at least one entry, and they are sorted by key. */
export type BucketId = readonly DescriptorEntry[]

export interface BucketUsage extends QuotaUsage {
  readonly bucket: BucketId
}

export interface UsageReport {
  /** Never empty. A message without a domain has that of the first message of its stream. */
  readonly domain: string
  readonly usages: readonly BucketUsage[]
}

export type { TokenBucket } from '../../core/node/allotments/envoy-bucket.ts'

export type BucketAction = QuotaAction & { readonly bucket: BucketId }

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
