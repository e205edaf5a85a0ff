import type { CheckModifiers } from '../../../cluster/message.ts'
import type { Adaptation, CheckRequest } from '../limiter/check.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { Limiter } from '../limiter/limiter.ts'
import type { Modifiers } from '../limiter/modifiers/modifiers.ts'
import { repeatLastSlot } from '../limiter/modifiers/slots.ts'
import { NO_ROW } from '../limiter/store/key-table.ts'
import { ruleOfLimitsName } from '../limiter/tables/limits-name.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import type { LimitShare } from './limit-share.ts'

/** Finds what decides a check besides its limits. Without adaptive limits and slots, this is nothing. */
export class ModifierSource {
  readonly #limiter: Limiter
  #adaptations: ReadonlyMap<string, Adaptation> = new Map()

  constructor(limiter: Limiter) {
    this.#limiter = limiter
  }

  /** `adaptations`: of all core rules with adaptive limits, by their names. */
  adapt(adaptations: ReadonlyMap<string, Adaptation>): void {
    this.#adaptations = adaptations
  }

  adaptationOf({ rule }: Pick<RuleState, 'rule'>): Adaptation | undefined {
    const adaptations = this.#adaptations
    return adaptations.size === 0 ? undefined : adaptations.get(ruleOfLimitsName(rule.name))
  }

  /** What the deciding node must know of a client's request. */
  ofRequest(
    state: RuleState,
    { maxWaitMs, priority }: Pick<CheckRequest, 'maxWaitMs' | 'priority'>,
  ): CheckModifiers | undefined {
    const isLowPriority = priority === 'low' && this.percentOf(state) < 100
    return maxWaitMs === undefined && !isLowPriority ? undefined : { maxWaitMs, isLowPriority }
  }

  ofDecision(
    state: RuleState,
    { hi, lo }: KeyHash,
    asked: CheckModifiers | undefined,
    share: LimitShare,
  ): Modifiers | undefined {
    const { slots } = this.#limiter
    const percent = this.percentOf(state)
    const hasSlots =
      slots !== undefined && slots.table.keyCount > 0 && slots.table.find(hi, lo) !== NO_ROW
    if ((asked === undefined && percent === 100 && !hasSlots) || state.isLocalMode) return undefined
    const isLowPriority = asked?.isLowPriority === true
    return {
      percent,
      isLowPriority,
      maxWaitMs: asked?.maxWaitMs,
      slots,
      isUnsure: share.isRecent,
    }
  }

  /** Call it when another node has decided a check with modifiers. */
  repeatLastSlot(key: KeyHash, nowMs: number): void {
    const { slots } = this.#limiter
    if (slots !== undefined) repeatLastSlot(slots, key, nowMs)
  }

  percentOf(state: Pick<RuleState, 'rule'>): number {
    return this.adaptationOf(state)?.percent ?? 100
  }
}
