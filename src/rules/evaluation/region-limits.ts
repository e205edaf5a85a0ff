import type { Adjustment, BackendCheck, CheckRequest, Rejection } from '../../limiter/check.ts'
import { type BackendResult, type LimiterBackend, mapResult } from './multi-rule-check.ts'

/**
 * Passes checks to `backend`. If a rule has limits per region besides others, they are asked first:
 * what they refuse then takes no tokens that another region could have used.
 */
export class RegionLimits implements LimiterBackend {
  readonly #backend: LimiterBackend
  readonly #counters: ReadonlyMap<string, string>
  readonly #validate: (request: CheckRequest) => Rejection | undefined

  /** `counters`: see `RuleBook.regionCounters`. */
  constructor(
    backend: LimiterBackend,
    counters: ReadonlyMap<string, string>,
    validate: (request: CheckRequest) => Rejection | undefined,
  ) {
    this.#backend = backend
    this.#counters = counters
    this.#validate = validate
  }

  check(request: BackendCheck): BackendResult {
    const inRegion = this.#inRegion(request)
    if (inRegion === undefined) return this.#backend.check(request)
    // A rejection must come at once, and before any token is taken.
    const rejection = this.#validate(request)
    if (rejection !== undefined) return rejection
    return mapResult(this.#backend.check(inRegion), (near) => {
      if (near.type === 'rejected' || !near.allowed) return near
      return mapResult(this.#backend.check(request), (all) => {
        if (all.type === 'answer' && all.allowed) return near.remaining < all.remaining ? near : all
        if (request.cost > 0) void this.#backend.adjust('undo', { ...inRegion, ageMs: 0 })
        return all
      })
    })
  }

  /** Also changes the counter of this node's region, and no other. */
  adjust(action: Adjustment, request: CheckRequest): BackendResult {
    const inRegion = this.#inRegion(request)
    const adjusted = this.#backend.adjust(action, request)
    if (inRegion === undefined || ('type' in adjusted && adjusted.type === 'rejected'))
      return adjusted
    return mapResult(this.#backend.adjust(action, inRegion), (near) => {
      return mapResult(adjusted, (all) => {
        const isTighter =
          near.type === 'answer' && all.type === 'answer' && near.remaining < all.remaining
        return isTighter ? near : all
      })
    })
  }

  #inRegion({
    rule: counter,
    key,
    cost,
    ageMs,
    timeoutMs,
  }: CheckRequest): CheckRequest | undefined {
    const rule = this.#counters.get(counter)
    return rule === undefined ? undefined : { rule, key, cost, ageMs, timeoutMs }
  }
}
