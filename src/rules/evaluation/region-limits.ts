import type {
  Adjustment,
  Answer,
  BackendCheck,
  CheckRequest,
  Rejection,
} from '../../core/limiter/check.ts'
import { type BackendResult, type LimiterBackend, mapResult } from './multi-rule-check.ts'

/**
 * Passes checks to `backend`. A rule may have limits per region and limits for all regions
 * together. Those of the region are checked first, so that a check that they refuse takes no tokens
 * that another region could have used.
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
        if (all.type === 'answer' && all.allowed) return combine(near, all)
        if (request.cost > 0) void this.#backend.adjust('undo', { ...inRegion, ageMs: 0 })
        return all
      })
    })
  }

  /** Returns the rejection that `check` would return. */
  validate(request: CheckRequest): Rejection | undefined {
    const inRegion = this.#inRegion(request)
    return this.#validate(request) ?? (inRegion && this.#validate(inRegion))
  }

  /** Adjusts the counter for all regions and that of this node's region, but no other region's. */
  adjust(action: Adjustment, request: CheckRequest): BackendResult {
    const inRegion = this.#inRegion(request)
    const adjusted = this.#backend.adjust(action, request)
    if (inRegion === undefined || ('type' in adjusted && adjusted.type === 'rejected'))
      return adjusted
    return mapResult(this.#backend.adjust(action, inRegion), (near) => {
      return mapResult(adjusted, (all) => {
        return near.type === 'answer' && all.type === 'answer' ? combine(near, all) : all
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

/**
 * Combines the answers of this region's counter (`near`) and of the counter for all regions. The
 * numbers come from the one with fewer tokens left. `decidedBy` and the consistency come from
 * `all`, unless only that answer is exact.
 */
function combine(near: Answer, all: Answer): Answer {
  const isNearLessExact = near.consistency !== 'exact' && all.consistency === 'exact'
  const { decidedBy, consistency, overshootBound, weight, owner } = isNearLessExact ? near : all
  const delays = [near.delayMs, all.delayMs].filter((ms) => ms !== undefined)
  const delayMs = delays.length === 0 ? undefined : Math.max(...delays)
  const decider = { decidedBy, consistency, overshootBound, weight, owner, delayMs }
  const tighter = near.remaining < all.remaining ? near : all
  return Object.assign(tighter, decider, all.adapt && { adapt: all.adapt })
}
