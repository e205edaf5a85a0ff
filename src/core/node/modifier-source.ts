import type { CheckModifiers } from '../../../cluster/message.ts'
import type { Adaptation, CheckRequest } from '../limiter/check.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { Limiter } from '../limiter/limiter.ts'
import type { Modifiers } from '../limiter/modifiers/modifiers.ts'
import { repeatLastSlot } from '../limiter/modifiers/slot-record.ts'
import { NO_ROW } from '../limiter/store/key-table.ts'
import { ruleOfLimitsName } from '../limiter/tables/limits-name.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { ruleOfSharedTable } from '../limiter/tables/shared-table.ts'
import type { LimitShare } from './limit-share.ts'

/**
 * Finds the modifiers of a check: what changes its decision besides its cost and its limits. There
 * are three: an adaptive limit that is lowered, a low priority, and waiting for a slot. Most checks
 * have none, and then the methods return undefined.
 */
export class ModifierSource {
  readonly #limiter: Limiter
  #adaptations: ReadonlyMap<string, Adaptation> = new Map()

  constructor(limiter: Limiter) {
    this.#limiter = limiter
  }

  /** Sets the present state of all adaptive limits, by the names of their counters. */
  adapt(adaptations: ReadonlyMap<string, Adaptation>): void {
    this.#adaptations = adaptations
    for (const { store } of this.#limiter.tables) {
      if (store.loweredLevels === undefined) continue
      const counter = ruleOfSharedTable(store.tableName) ?? store.tableName
      if ((adaptations.get(counter)?.percent ?? 100) === 100) store.discardLoweredLevels()
    }
  }

  adaptationOf({ rule }: Pick<RuleState, 'rule'>): Adaptation | undefined {
    const adaptations = this.#adaptations
    return adaptations.size === 0 ? undefined : adaptations.get(ruleOfLimitsName(rule.name))
  }

  /**
   * The modifiers that a client asks for. They are forwarded with the check. A low priority matters
   * only while the limit is lowered.
   */
  ofRequest(
    state: RuleState,
    { maxWaitMs, priority }: Pick<CheckRequest, 'maxWaitMs' | 'priority'>,
  ): CheckModifiers | undefined {
    const isLowPriority = priority === 'low' && this.percentOf(state) < 100
    return maxWaitMs === undefined && !isLowPriority ? undefined : { maxWaitMs, isLowPriority }
  }

  /**
   * All modifiers at the deciding node: those of the request (`asked`), the percentage of an
   * adaptive limit, and the slots that earlier checks of the key have reserved.
   */
  ofDecision(
    state: RuleState,
    { hi, lo }: KeyHash,
    asked: CheckModifiers | undefined,
    share: LimitShare,
  ): Modifiers | undefined {
    const { slots } = this.#limiter
    const percent = this.#adaptations.size === 0 ? 100 : this.percentOf(state)
    const hasSlots =
      slots !== undefined && slots.table.keyCount > 0 && slots.table.find(hi, lo) !== NO_ROW
    if (asked === undefined && percent === 100 && !hasSlots) return undefined
    const isLowPriority = asked?.isLowPriority === true
    return {
      percent,
      isLowPriority,
      maxWaitMs: asked?.maxWaitMs,
      slots,
      isUnsure: share.isRecent,
    }
  }

  /** Call it when a forwarded check with modifiers was decided: it may have reserved a slot. */
  repeatLastSlot(key: KeyHash, nowMs: number): void {
    const { slots } = this.#limiter
    if (slots !== undefined) repeatLastSlot(slots, key, nowMs)
  }

  /** How much of the limits applies, from 1 to 100. */
  percentOf(state: Pick<RuleState, 'rule'>): number {
    return this.adaptationOf(state)?.percent ?? 100
  }
}
