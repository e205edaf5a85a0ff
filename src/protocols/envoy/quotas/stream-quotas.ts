import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_RENEWAL_MS,
  ALLOTMENTS_MAX,
} from '../../../../cluster/regions/resource-limits.ts'
import { hasRawBytes } from '../../../base/byte-text.ts'
import { REPORT_MS } from '../../../core/node/allotments/envoy-allotment.ts'
import { EnvoyQuota, type QuotaNode } from '../../../core/node/allotments/envoy-quota.ts'
import type { Quota, QuotaStreamView } from '../../../insight/allotments/cluster-quotas.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import type { Driver } from '../../../runtime/driver.ts'
import type { QuotaMetrics } from '../../../telemetry/metrics/quota-metrics.ts'
import type {
  BucketAction,
  BucketId,
  BucketUsage,
  QuotaSession,
  QuotaStream,
  UsageReport,
} from '../quota-protocol.ts'
import { type BucketLimits, findBucketLimits } from './bucket-limits.ts'
import { observeRequests, type RequestObservers } from './reported-requests.ts'
import { describeRawBytes, findUnsupported } from './unsupported.ts'

export interface QuotaDependencies extends RequestObservers {
  readonly core: QuotaNode
  readonly driver: Pick<Driver, 'book' | 'timeMs' | 'flushSoon' | 'carryUse'>
  readonly metrics: Pick<QuotaMetrics, 'countRequests' | 'observeFollowed' | 'countDropped'>
  /** No request is refused. */
  readonly isShadow: boolean
  /** Called at each report for each feature that does not work with quotas. Default: nothing. */
  readonly warn?: ((warning: string) => void) | undefined
}

/** A bucket that the Envoy has reported. */
interface KnownBucket {
  readonly name: string
  readonly domain: string
  readonly id: BucketId
  readonly quota: EnvoyQuota
  /** Its limits, and when and in which book they were found. */
  found: BucketLimits
  foundMs: number
  /** The keys get their use from former counters. An update before that would be too large. */
  carrying?: Promise<unknown> | undefined
  book: RuleBook
  warnings: readonly string[]
  /** Requests per second in the last report. */
  allowed: number
  denied: number
}

const SECOND_MS = 1_000

/** The stream of one Envoy. It finds the limits of each bucket, and sends what its quota assigns. */
export class StreamQuotas implements QuotaSession, QuotaStreamView {
  readonly address: string
  readonly #dependencies: QuotaDependencies
  readonly #stream: QuotaStream
  readonly #onClose: (closed: StreamQuotas) => void
  readonly #buckets = new Map<string, KnownBucket>()
  readonly #issued = new Set<KnownBucket>()
  /** About the last bucket that is not UTF-8. Envoy keeps such a bucket until it ends. */
  #rawBytesWarning: string | undefined

  constructor(
    stream: QuotaStream,
    dependencies: QuotaDependencies,
    onClose: (closed: StreamQuotas) => void,
  ) {
    this.address = stream.address
    this.#stream = stream
    this.#dependencies = dependencies
    this.#onClose = onClose
  }

  onReport({ domain, usages }: UsageReport): void {
    const { driver } = this.#dependencies
    const nowMs = driver.timeMs()
    this.#send(usages.flatMap((usage) => this.#onUsage(domain, usage, nowMs)))
    driver.flushSoon()
  }

  onClose(): void {
    const nowMs = this.#dependencies.driver.timeMs()
    for (const { quota } of this.#buckets.values()) quota.close(nowMs)
    this.#buckets.clear()
    this.#issued.clear()
    this.#onClose(this)
  }

  list(): Quota[] {
    return [...this.#buckets.values()].flatMap(({ found, quota, allowed, denied }) => {
      const [{ limits: keys }, { bucket }] = [found, quota]
      if (bucket === undefined || typeof keys === 'string') return []
      return keys.flatMap(({ name: rule, key }, at) => {
        // A rule with limits per region has a second allotment, which is not listed.
        if (keys[at - 1]?.name === rule) return []
        const share = (bucket.allotments[at]?.update?.share ?? 0) / WHOLE_SHARE
        return { rule, key, share, gateway: this.address, ...bucket.assigned, allowed, denied }
      })
    })
  }

  /** The kinds of buckets to which no limit applies. Their values may be secret. */
  unlimited(): string[] {
    return [...this.#buckets.values()].flatMap(({ found, domain, id }) => {
      if (found.limits !== 'allow') return []
      return `domain ${domain} with ${id.map(({ key }) => key).join(', ')}`
    })
  }

  warnings(): string[] {
    const ofRules = [...this.#buckets.values()].flatMap(({ warnings }) => warnings)
    return ofRules.concat(this.#rawBytesWarning ?? [])
  }

  /**
   * Renews the assignments that are due. Limits can also change within a book: those of single keys
   * are set at run time, and overrides expire. So they are looked up for each renewal.
   */
  tick(): void {
    const { driver } = this.#dependencies
    const nowMs = driver.timeMs()
    for (const known of this.#buckets.values()) {
      const isOld = Math.abs(nowMs - known.foundMs) >= ALLOTMENT_RENEWAL_MS
      if (isOld || known.book !== driver.book) this.#findLimits(known, nowMs)
    }
    this.#assign(this.#buckets.values())
  }

  #onUsage(domain: string, usage: BucketUsage, nowMs: number): BucketAction[] {
    const { bucket: id } = usage
    const raw = id.find(({ value }) => hasRawBytes(value))
    if (raw !== undefined) {
      // An action repeats the id. Envoy cannot read such a message, and would close the stream.
      this.#rawBytesWarning = describeRawBytes(domain, raw.key)
      this.#dependencies.warn?.(this.#rawBytesWarning)
      return []
    }
    const name = JSON.stringify([domain, id])
    const known = this.#buckets.get(name) ?? this.#open(name, domain, id, nowMs)
    if (known === undefined) {
      // Envoy reports the bucket again with its next request.
      this.#dependencies.metrics.countDropped()
      return [{ type: 'abandon', bucket: id }]
    }
    this.#findLimits(known, nowMs)
    if (known.carrying === undefined) return this.#recordUsage(known, usage, nowMs)
    this.#afterCarrying(known, (laterMs) => this.#send(this.#recordUsage(known, usage, laterMs)))
    return []
  }

  #recordUsage(known: KnownBucket, usage: BucketUsage, nowMs: number): BucketAction[] {
    const { quota } = known
    const { allowed, denied } = usage
    const elapsedMs = quota.recordUsage(usage, nowMs) || REPORT_MS
    known.allowed = (allowed * SECOND_MS) / elapsedMs
    known.denied = (denied * SECOND_MS) / elapsedMs
    observeRequests(this.#dependencies, known.found, quota.bucket, usage, nowMs)
    known.warnings = findUnsupported(known.found, quota.bucket)
    for (const warning of known.warnings) this.#dependencies.warn?.(warning)
    return this.#takeActions(known, nowMs)
  }

  /** Undefined if the stream has too many buckets. */
  #open(name: string, domain: string, id: BucketId, nowMs: number): KnownBucket | undefined {
    if (this.#buckets.size >= ALLOTMENTS_MAX) return undefined
    const { core, driver, metrics } = this.#dependencies
    const onUpdate = (followedMs: number | undefined) => {
      if (followedMs !== undefined) metrics.observeFollowed(followedMs / SECOND_MS)
      this.#assignSoon(known)
    }
    const known: KnownBucket = {
      name,
      domain,
      id,
      quota: new EnvoyQuota(core, { onUpdate }, nowMs),
      found: { limits: 'allow', matched: [], shadowed: [] },
      foundMs: nowMs,
      book: driver.book,
      warnings: [],
      allowed: 0,
      denied: 0,
    }
    this.#buckets.set(name, known)
    return known
  }

  #findLimits(known: KnownBucket, nowMs: number): void {
    const { driver, isShadow } = this.#dependencies
    known.book = driver.book
    known.foundMs = nowMs
    known.found = findBucketLimits(driver.book, known.domain, known.id, isShadow, nowMs)
    const { limits } = known.found
    const outcomes = typeof limits === 'string' ? [] : limits.map((key) => driver.carryUse(key))
    known.carrying = outcomes.some((one) => one instanceof Promise)
      ? Promise.all(outcomes)
      : undefined
    if (known.carrying === undefined) known.quota.setLimits(limits, nowMs)
    else this.#afterCarrying(known, (laterMs) => known.quota.setLimits(known.found.limits, laterMs))
  }

  #afterCarrying(known: KnownBucket, act: (nowMs: number) => void): void {
    const { driver } = this.#dependencies
    void known.carrying?.then(() => {
      if (this.#buckets.get(known.name) === known) act(driver.timeMs())
      driver.flushSoon()
    })
  }

  /**
   * One frame brings the updates of many buckets. Waiting for a microtask sends their assignments
   * together.
   */
  #assignSoon(known: KnownBucket): void {
    if (this.#issued.add(known).size > 1) return
    queueMicrotask(() => {
      this.#assign(this.#issued)
      this.#issued.clear()
    })
  }

  #assign(buckets: Iterable<KnownBucket>): void {
    const nowMs = this.#dependencies.driver.timeMs()
    const actions: BucketAction[] = []
    for (const known of buckets) actions.push(...this.#takeActions(known, nowMs))
    this.#send(actions)
  }

  #takeActions(known: KnownBucket, nowMs: number): BucketAction[] {
    const { name, id, quota } = known
    // The last updates of a bucket can arrive after its end.
    if (this.#buckets.get(name) !== known) return []
    const actions = quota.takeActions(nowMs)
    if (quota.end !== undefined) this.#buckets.delete(name)
    if (quota.end === 'dropped') this.#dependencies.metrics.countDropped()
    return actions.map((action) => ({ bucket: id, ...action }))
  }

  #send(actions: readonly BucketAction[]): void {
    if (actions.length > 0) this.#stream.send(actions)
  }
}
