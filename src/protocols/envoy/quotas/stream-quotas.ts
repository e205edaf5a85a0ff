import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENTS_MAX } from '../../../../cluster/resource-limits.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import { EnvoyAllotment, REPORT_MS } from '../../../core/node/allotments/envoy-allotment.ts'
import { BUCKET_IDLE_MS, EnvoyBucket } from '../../../core/node/allotments/envoy-bucket.ts'
import { slowestRate } from '../../../core/node/allotments/held-allotment.ts'
import type { Node } from '../../../core/node/node.ts'
import type { Quota, QuotaStreamView } from '../../../insight/allotments/cluster-quotas.ts'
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
import { type CountedKey, findBucketLimits } from './bucket-limits.ts'

export interface QuotaDependencies {
  readonly core: Pick<Node, 'limiter' | 'allotments' | 'modifiers'>
  readonly driver: Pick<Driver, 'book' | 'adjust' | 'timeMs' | 'flushSoon'>
  readonly metrics: Pick<QuotaMetrics, 'countRequests' | 'observeFollowed' | 'countDropped'>
  /** No request is refused. */
  readonly isShadow: boolean
}

/** A bucket of an Envoy to which limits apply. */
export interface LimitedBucket {
  readonly id: BucketId
  /** In the order of `bucket.allotments`. */
  readonly keys: readonly CountedKey[]
  readonly bucket: EnvoyBucket
  reportedMs: number
  /** Requests per second in the last report. */
  allowed: number
  denied: number
}

/** A bucket of an Envoy whose requests are all allowed, or all denied. */
interface BlanketBucket {
  readonly usedMs: number
  /**
   * If no limit applies: the domain and the names of the entries. Their values are left out,
   * because they may be secret.
   */
  readonly unlimited: string | undefined
}

/** How long the assignment of a `BlanketBucket` is valid. Each report renews it. */
const BLANKET_SECONDS = 30
/**
 * Reported requests are counted only if a limit takes at least this long to refill its burst. A
 * faster limit has refilled most of their tokens by the time the report arrives.
 */
const COUNTED_REFILL_MS_MIN = 30_000
const SECOND_MS = 1_000

/**
 * The stream of one Envoy. It finds the limits of each bucket, holds an allotment of them, and
 * assigns it to the Envoy.
 */
export class StreamQuotas implements QuotaSession, QuotaStreamView {
  readonly address: string
  readonly limited = new Map<string, LimitedBucket>()
  readonly #dependencies: QuotaDependencies
  readonly #stream: QuotaStream
  readonly #onClose: (closed: StreamQuotas) => void
  readonly #blanket = new Map<string, BlanketBucket>()
  readonly #granted = new Set<LimitedBucket>()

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
    this.#send(usages.flatMap((usage) => this.#onUsage(domain, usage, nowMs) ?? []))
    driver.flushSoon()
  }

  onClose(): void {
    for (const { bucket } of this.limited.values()) bucket.close()
    this.limited.clear()
    this.#granted.clear()
    this.#onClose(this)
  }

  list(): Quota[] {
    return [...this.limited.values()].flatMap(({ keys, bucket, allowed, denied }) => {
      const { rate, assignment, allotments } = bucket
      const burst = assignment?.limit.burst ?? 0
      return keys.flatMap(({ name: rule, key }, at) => {
        // A rule with limits per region has a second allotment, which is not listed.
        if (keys[at - 1]?.name === rule) return []
        const share = (allotments[at]?.grant?.share ?? 0) / WHOLE_SHARE
        return { rule, key, share, gateway: this.address, rate, burst, allowed, denied }
      })
    })
  }

  /** The kinds of buckets to which no limit applies. */
  unlimited(): string[] {
    return [...this.#blanket.values()].flatMap(({ unlimited }) => unlimited ?? [])
  }

  /** Renews the assignments that are due. */
  tick(): void {
    this.#assign(this.limited.values())
  }

  #onUsage(domain: string, usage: BucketUsage, nowMs: number): BucketAction | undefined {
    const { driver, isShadow } = this.#dependencies
    const { bucket: id } = usage
    const name = JSON.stringify([domain, id])
    const keys = isShadow ? 'allow' : findBucketLimits(driver.book, domain, id, nowMs)
    if (typeof keys === 'string') return this.#assignBlanket(name, domain, usage, keys, nowMs)
    this.#blanket.delete(name)
    const known = this.limited.get(name)
    const limited = known && this.#update(known, keys) ? known : this.#open(name, id, keys, nowMs)
    if (limited === undefined) return this.#drop(id)
    // Envoy rounds its times down to whole seconds.
    this.#record(limited, usage, known ? nowMs - known.reportedMs : usage.elapsedMs, nowMs)
    if (!limited.bucket.isIdle(nowMs)) return undefined
    this.#close(name)
    return { type: 'abandon', bucket: id }
  }

  #assignBlanket(
    name: string,
    domain: string,
    { bucket, allowed, denied }: BucketUsage,
    limit: 'allow' | 'deny',
    nowMs: number,
  ): BucketAction {
    this.#close(name)
    const known = this.#blanket.get(name)
    if (known === undefined && this.#blanket.size >= ALLOTMENTS_MAX) return this.#drop(bucket)
    const usedMs = allowed + denied > 0 ? nowMs : (known?.usedMs ?? nowMs)
    const unlimited = `domain ${domain} with ${bucket.map(({ key }) => key).join(', ')}`
    this.#blanket.set(name, { usedMs, unlimited: limit === 'allow' ? unlimited : undefined })
    if (nowMs - usedMs < BUCKET_IDLE_MS || limit === 'deny') {
      return { type: 'assign', bucket, forSeconds: BLANKET_SECONDS, limit }
    }
    this.#blanket.delete(name)
    return { type: 'abandon', bucket }
  }

  /** Drops a bucket for which there is no room. Envoy reports it again with its next request. */
  #drop(bucket: BucketId): BucketAction {
    this.#dependencies.metrics.countDropped()
    return { type: 'abandon', bucket }
  }

  #stateOf({ rule, limits }: CountedKey) {
    const { limiter } = this.#dependencies.core
    return limits === undefined ? limiter.rule(rule) : limiter.ruleWithLimits(rule, limits)
  }

  /** Gives the bucket the limits that its keys have now. False if it has other keys. */
  #update({ keys: former, bucket }: LimitedBucket, keys: readonly CountedKey[]): boolean {
    const isSame = ({ rule, key }: CountedKey, at: number) => {
      return rule === former[at]?.rule && key === former[at]?.key
    }
    const rules = keys.flatMap((counted) => this.#stateOf(counted)?.rule ?? [])
    if (rules.length !== former.length || !keys.every(isSame)) return false
    bucket.setRules(rules)
    return true
  }

  #open(name: string, id: BucketId, keys: readonly CountedKey[], nowMs: number) {
    this.#close(name)
    const { core, metrics } = this.#dependencies
    const allotments = keys.flatMap((counted) => {
      const state = this.#stateOf(counted)
      if (state === undefined) return []
      const onGrant = (followedMs: number | undefined) => {
        if (followedMs !== undefined) metrics.observeFollowed(followedMs / SECOND_MS)
        this.#assignSoon(name)
      }
      const place = {
        rule: state.rule,
        key: state.hash(counted.key),
        proxy: core.allotments.nextEnvoyNumber(),
      }
      const allotment = new EnvoyAllotment(place, onGrant, nowMs)
      return core.allotments.hold(allotment) ? [allotment] : []
    })
    const bucket = new EnvoyBucket(allotments, nowMs)
    if (allotments.length < keys.length) return void bucket.close()
    const limited = { id, keys, bucket, reportedMs: nowMs, allowed: 0, denied: 0 }
    this.limited.set(name, limited)
    return limited
  }

  #close(name: string): void {
    const limited = this.limited.get(name)
    if (limited === undefined) return
    limited.bucket.close()
    this.limited.delete(name)
    this.#granted.delete(limited)
  }

  /**
   * Records a usage report. Under slow limits the allowed requests also take tokens of the key, so
   * that other checks and later buckets of the key see them.
   */
  #record(limited: LimitedBucket, usage: BucketUsage, elapsedMs: number, nowMs: number): void {
    const { driver, metrics } = this.#dependencies
    const { allowed, denied } = usage
    limited.bucket.recordUsage(allowed + denied, elapsedMs, nowMs)
    limited.reportedMs = nowMs
    limited.allowed = (allowed * SECOND_MS) / (elapsedMs || REPORT_MS)
    limited.denied = (denied * SECOND_MS) / (elapsedMs || REPORT_MS)
    for (const name of new Set(limited.keys.map((key) => key.name))) {
      metrics.countRequests(name, allowed, denied)
    }
    const cost = Math.min(allowed, COUNT_MAX)
    for (const [at, { key }] of limited.keys.entries()) {
      const { name: rule, limits } = (limited.bucket.allotments[at] as EnvoyAllotment).rule
      const isSlow = limits.some((one) => one.burst / slowestRate([one]) >= COUNTED_REFILL_MS_MIN)
      if (isSlow && cost > 0) void driver.adjust('penalise', { rule, key, cost })
    }
  }

  /**
   * One frame brings the grants of many buckets. Waiting for a microtask sends their assignments
   * together.
   */
  #assignSoon(name: string): void {
    const limited = this.limited.get(name)
    if (limited === undefined || this.#granted.add(limited).size > 1) return
    queueMicrotask(() => {
      this.#assign(this.#granted)
      this.#granted.clear()
    })
  }

  #assign(buckets: Iterable<LimitedBucket>): void {
    const { core, driver } = this.#dependencies
    const nowMs = driver.timeMs()
    const percentOf = (allotment: EnvoyAllotment) => core.modifiers.percentOf(allotment)
    const actions: BucketAction[] = []
    for (const { id, bucket } of buckets) {
      const assignment = bucket.takeAssignment(percentOf, nowMs)
      if (assignment !== undefined) actions.push({ type: 'assign', bucket: id, ...assignment })
    }
    this.#send(actions)
  }

  #send(actions: readonly BucketAction[]): void {
    if (actions.length > 0) this.#stream.send(actions)
  }
}
