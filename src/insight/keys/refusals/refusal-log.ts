import { createHmac } from 'node:crypto'
import type { Logger } from 'pino'
import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'
import type { Timeline } from '../../../telemetry/timeline/timeline.ts'
import { traceIdOf } from './refusal.ts'
import { RefusalHistory } from './refusal-history.ts'

export interface RefusalLogOptions {
  readonly log: Logger
  readonly timeline: Pick<Timeline, 'observe' | 'lastsSinceMs'>
  readonly nodeName: string
  readonly hashOf: (rule: string, key: string) => string
  /** Present if strangers can compute `hashOf`. The log then has other hashes than the stored files. */
  readonly logSecret?: Uint8Array | undefined
  /** Whether other nodes and operators may see the texts of keys. */
  readonly showsKeys: boolean
  /** Whether the log has the texts of keys, or only their hashes. */
  readonly logsKeys: boolean
  readonly nowMs: () => number
}

/** What the log needs of an answer. */
export type Refused = Pick<RuleAnswer, 'rule' | 'reason' | 'limit' | 'retryAfterMs' | 'owner'>

/** Logs who is refused, without a line for every refusal. */
export class RefusalLog {
  readonly history: RefusalHistory
  readonly #options: RefusalLogOptions
  readonly #sampler = new RefusalSampler()

  constructor(options: RefusalLogOptions) {
    this.#options = options
    this.history = new RefusalHistory(options.nowMs())
  }

  /** `key`: empty if the request has no value for it. `traceparent`: see `RuleCheck`. */
  add(key: string, refusal: Refused, traceparent: string | undefined): void {
    const { rule, reason, limit, retryAfterMs, owner } = refusal
    if (!this.#sampler.select(rule, key)) return
    const { log, timeline, nodeName: node, hashOf, showsKeys, logsKeys, nowMs } = this.#options
    const hash = key === '' ? undefined : this.hashOf(rule, key)
    const text = key === '' ? undefined : key
    const trace = traceIdOf(traceparent)
    timeline.observe(
      'refused',
      subjectOf(rule, logsKeys ? text : text && hashOf(rule, key)),
      nowMs(),
    )
    log.info({
      event: 'refused',
      rule,
      key: logsKeys ? text : undefined,
      key_hash: hash,
      reason,
      limit,
      retryAfterMs,
      owner,
      trace_id: trace,
    })
    this.history.add({
      time: new Date(nowMs()).toISOString(),
      node,
      rule,
      key: showsKeys ? text : undefined,
      key_hash: hash,
      reason,
      limit,
      retryAfterMs,
      owner,
      trace_id: trace,
    })
  }

  /** What the log has of a key. */
  hashOf(rule: string, key: string): string {
    const { hashOf, logSecret } = this.#options
    const stored = hashOf(rule, key)
    if (logSecret === undefined) return stored
    const salted = createHmac('sha256', logSecret).update(`weir log ${stored}`)
    return salted.digest('base64url').slice(0, stored.length)
  }

  /** When the present refusals of a key began, also before a restart. */
  refusedSinceMs(rule: string, key: string): number | undefined {
    const { timeline, hashOf, logsKeys } = this.#options
    return timeline.lastsSinceMs('refused', subjectOf(rule, logsKeys ? key : hashOf(rule, key)))
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    const suppressed = this.#sampler.tick(nowMs)
    if (suppressed === undefined) return
    const { repeated, excess } = suppressed
    this.#options.log.info({ event: 'refusals_suppressed', repeated, excess })
  }
}

function subjectOf(rule: string, key: string | undefined): string {
  return key === undefined ? `rule ${rule}` : `key ${key} of rule ${rule}`
}

/** A key is logged at most once in this time. */
export const KEY_INTERVAL_MS = 60_000
/** Refusals that a node logs in a second. */
export const REFUSALS_PER_SECOND = 10
const SECOND_MS = 1_000

/** The refusals of one minute that were not logged. */
interface Suppressed {
  /** Those of keys that were logged already. */
  readonly repeated: number
  /** Those above `REFUSALS_PER_SECOND`. */
  readonly excess: number
}

/**
 * Selects the refusals that are logged. What it remembers is bounded by the number of refusals that
 * it selects in an interval.
 */
class RefusalSampler {
  /** For each rule, when its keys were logged. */
  readonly #logged = new Map<string, Map<string, number>>()
  #nowMs = 0
  #secondMs = 0
  #minuteMs = 0
  #left = REFUSALS_PER_SECOND
  #repeated = 0
  #excess = 0

  select(rule: string, key: string): boolean {
    if (this.#logged.get(rule)?.has(key)) {
      this.#repeated += 1
      return false
    }
    if (this.#left === 0) {
      this.#excess += 1
      return false
    }
    this.#left -= 1
    const keys = this.#logged.get(rule) ?? new Map<string, number>()
    this.#logged.set(rule, keys.set(key, this.#nowMs))
    return true
  }

  /** Call it at every tick. Returns once a minute what was not selected, if there is anything. */
  tick(nowMs: number): Suppressed | undefined {
    this.#nowMs = nowMs
    if (nowMs - this.#secondMs < SECOND_MS) return undefined
    this.#secondMs = nowMs
    this.#left = REFUSALS_PER_SECOND
    this.#forget(nowMs - KEY_INTERVAL_MS)
    if (nowMs - this.#minuteMs < KEY_INTERVAL_MS) return undefined
    this.#minuteMs = nowMs
    const suppressed = { repeated: this.#repeated, excess: this.#excess }
    this.#repeated = 0
    this.#excess = 0
    return suppressed.repeated + suppressed.excess > 0 ? suppressed : undefined
  }

  #forget(beforeMs: number): void {
    for (const [rule, keys] of this.#logged) {
      for (const [key, loggedMs] of keys) {
        // The keys are in the order of their times.
        if (loggedMs > beforeMs) break
        keys.delete(key)
      }
      if (keys.size === 0) this.#logged.delete(rule)
    }
  }
}
