import type { CheckRequest } from '../../limiter/check.ts'
import { adjustLowered } from '../../limiter/modifiers/lowered-limits.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { markAllotted } from '../fair/fair-share.ts'
import type { Node } from '../node.ts'
import { EnvoyAllotment, type EnvoyAllotmentEvents, REPORT_MS } from './envoy-allotment.ts'
import { type Assignment, EnvoyBucket } from './envoy-bucket.ts'

/** A key whose limits apply to a bucket. `rule` is the name of its counter. */
export type QuotaKey = Pick<CheckRequest, 'rule' | 'key' | 'limits'>

/** The keys of a bucket, or what happens to all its requests. */
export type QuotaLimits<Key = QuotaKey> = readonly Key[] | 'allow' | 'deny'

/** The requests of one bucket since its previous report. */
export interface QuotaUsage {
  /** Envoy rounds it down to whole seconds. It is 0 in the first report of a bucket. */
  readonly elapsedMs: number
  readonly allowed: number
  readonly denied: number
}

/** `abandon`: Envoy forgets the bucket and its unreported requests, until its next request. */
export type QuotaAction = Assignment | { readonly type: 'abandon' }

export interface QuotaEvents extends Pick<EnvoyAllotmentEvents, 'onUpdate'> {
  /** This node has counted reported requests under this counter. */
  onCount?(counter: string, tokens: number): void
}

export type QuotaNode = Pick<Node, 'limiter' | 'allotments' | 'modifiers'>

/** A bucket without requests is forgotten after this time, unless its key has used much. */
export const BUCKET_IDLE_MS = 30_000
/** How long `allow` and `deny` are valid. Each report renews them. */
const BLANKET_SECONDS = 30
const ABANDON: readonly QuotaAction[] = [{ type: 'abandon' }]

/**
 * The quota of one Envoy for one bucket id. It holds an allotment of each key of the bucket, and
 * turns them into actions for the Envoy. It follows the limits that its keys have, and ends with a
 * reset.
 */
export class EnvoyQuota {
  /** Undefined unless the limits are keys. */
  bucket: EnvoyBucket | undefined
  /** `dropped`: the node has no room for it. The owner of an ended quota removes it. */
  end: 'idle' | 'dropped' | undefined
  readonly #node: QuotaNode
  readonly #events: QuotaEvents
  #limits: QuotaLimits = 'allow'
  #isBlanketDue = false
  /**
   * What the requests of the next report count for: the bucket, a closed one whose key was blocked
   * since, or nothing, if the key was unlimited for some of the time.
   */
  #countedBy: EnvoyBucket | 'bucket' | 'nothing' = 'bucket'
  #reportedMs: number | undefined
  #usedMs: number
  /** When the Envoy was asked to forget the bucket because of a reset, until it reports again. */
  #resetMs: number | undefined

  /** Call `takeActions` after `onUpdate`, after each report, and at each tick. */
  constructor(node: QuotaNode, events: QuotaEvents, nowMs: number) {
    this.#node = node
    this.#events = events
    this.#usedMs = nowMs
  }

  /** Gives the quota the limits that its bucket has at present. */
  setLimits(limits: QuotaLimits, nowMs: number): void {
    const [former, { bucket }] = [this.#limits, this]
    this.#limits = limits
    if (typeof limits === 'string') {
      this.#isBlanketDue ||= limits !== former
      if (bucket !== undefined) this.#countedBy = limits === 'deny' ? bucket : 'nothing'
      this.close(nowMs)
      return
    }
    const states = limits.flatMap((key) => this.#stateOf(key) ?? [])
    if (bucket !== undefined && states.length === limits.length && haveSameKeys(former, limits)) {
      for (const [at, one] of bucket.allotments.entries())
        one.setRule(states[at] as RuleState, nowMs)
      return
    }
    if (former === 'allow' && this.#reportedMs !== undefined) this.#countedBy = 'nothing'
    this.close(nowMs)
    this.#open(limits, typeof bucket?.limit === 'object', nowMs)
  }

  /** Returns the time that the report covers. */
  recordUsage({ allowed, denied, elapsedMs: roundedMs }: QuotaUsage, nowMs: number): number {
    const elapsedMs = this.#reportedMs === undefined ? roundedMs : nowMs - this.#reportedMs
    // The first report of a bucket covers no time. Any other one was sent before the reset arrived.
    const isBeforeReset = this.#resetMs !== undefined && roundedMs > 0
    const countedBy = isBeforeReset ? 'nothing' : this.#countedBy
    if (typeof countedBy === 'object') countedBy.recordUsage(allowed, 0, 0, nowMs)
    const counted = countedBy === 'bucket' ? allowed : 0
    this.bucket?.recordUsage(counted, allowed + denied, elapsedMs, nowMs)
    this.#countedBy = 'bucket'
    this.#resetMs = undefined
    this.#reportedMs = nowMs
    this.#isBlanketDue = true
    if (allowed + denied > 0) this.#usedMs = nowMs
    else if (this.#isIdle(nowMs)) this.end ??= 'idle'
    return elapsedMs
  }

  takeActions(nowMs: number): readonly QuotaAction[] {
    const { bucket } = this
    if (this.#resetMs !== undefined) {
      // The allotments wait for the next request, so that the new bucket has its share at once.
      if (nowMs - this.#resetMs >= REPORT_MS) this.end ??= 'idle'
      if (this.end !== undefined) this.close(nowMs)
      return []
    }
    if (this.end !== undefined) {
      this.close(nowMs)
      return ABANDON
    }
    if (bucket === undefined) return this.#takeBlanket()
    if (!bucket.allotments.some(({ isReset }) => isReset)) return bucket.takeAssignments(nowMs)
    for (const allotment of bucket.allotments) allotment.isReset = false
    bucket.forget()
    this.#resetMs = nowMs
    return ABANDON
  }

  /** Returns the allotments. */
  close(nowMs: number): void {
    this.bucket?.close(nowMs)
    this.bucket = undefined
  }

  #takeBlanket(): readonly QuotaAction[] {
    const limit = this.#limits
    if (!this.#isBlanketDue || typeof limit !== 'string') return []
    this.#isBlanketDue = false
    return [{ type: 'assign', forSeconds: BLANKET_SECONDS, limit }]
  }

  /**
   * Whether the Envoy may forget the bucket. A new bucket would start full, so the key must have
   * refilled half of its burst first.
   */
  #isIdle(nowMs: number): boolean {
    if (nowMs - this.#usedMs < BUCKET_IDLE_MS || this.#limits === 'deny') return false
    return this.bucket?.allotments.every(({ left, burst }) => left >= burst / 2) ?? true
  }

  #stateOf({ rule, limits }: QuotaKey): RuleState | undefined {
    const { limiter } = this.#node
    return limits === undefined ? limiter.rule(rule) : limiter.ruleWithLimits(rule, limits)
  }

  #open(keys: readonly QuotaKey[], isRunning: boolean, nowMs: number): void {
    const { allotments: holder, limiter, modifiers } = this.#node
    const events: EnvoyAllotmentEvents = {
      onUpdate: this.#events.onUpdate,
      percentOf: (allotment) => modifiers.percentOf(allotment),
      // Like the holder of a region, this node counts by itself. Its next report has the counts.
      count: ({ rule, key, percent }, cost, atMs) => {
        const state = limiter.rule(rule.name)
        if (state === undefined) return
        markAllotted(state, key, atMs)
        adjustLowered(state, 'penalise', key, { cost }, percent, atMs)
        this.#events.onCount?.(rule.name, cost)
      },
    }
    const allotments = keys.flatMap((one) => {
      const state = this.#stateOf(one)
      if (state === undefined) return []
      const place = { rule: state.rule, key: state.hash(one.key), proxy: holder.nextEnvoyNumber() }
      const allotment = new EnvoyAllotment(place, events, nowMs)
      return holder.hold(allotment) ? [allotment] : []
    })
    // Only a counted limit says how full the new bucket is.
    const startsAgain = isRunning && allotments.some(({ isCounted }) => isCounted)
    this.bucket = new EnvoyBucket(allotments, startsAgain)
    if (allotments.length < keys.length) this.end = 'dropped'
  }
}

function haveSameKeys(former: QuotaLimits, keys: readonly QuotaKey[]): boolean {
  if (typeof former === 'string' || former.length !== keys.length) return false
  return keys.every(({ rule, key }, at) => rule === former[at]?.rule && key === former[at]?.key)
}
