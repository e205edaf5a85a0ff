import { isTiered } from '../../rules/definition.ts'
import { withDefinition } from '../managed/entry-validation.ts'
import { entryText, type Target } from '../managed/limit-entry.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import type { ConditionalChange } from '../store/entry-store.ts'
import { limitsEntryOf, rolloutId } from './rollout-entries.ts'
import { parseRollout, type Rollout } from './trial/rollout.ts'

/** Reads the entries of rollouts. */
export class RolloutRecords {
  readonly #limits: ManagedLimits

  constructor(limits: ManagedLimits) {
    this.#limits = limits
  }

  get(id: string): Rollout | undefined {
    return parseRollout(this.#limits.store.get(id)?.value)
  }

  /** The last rollout of each rule and tier. */
  *list(): Generator<readonly [id: string, rollout: Rollout], void> {
    const { rules, tiers } = this.#limits.book.definition
    const targets: Target[] = [
      ...rules.map(({ name }): Target => ({ kind: 'rule', name })),
      ...tiers.map(({ name }): Target => ({ kind: 'tier', name })),
    ]
    for (const id of targets.map(rolloutId)) {
      const rollout = this.get(id)
      if (rollout !== undefined) yield [id, rollout]
    }
  }

  /** The rules whose checks have the limits. */
  rulesOf({ kind, name }: Target) {
    return this.#limits.book.definitions.filter((rule) => {
      return kind === 'rule' ? rule.name === name : isTiered(rule.limits)
    })
  }

  /**
   * The write that applies the new limits to all keys. It has no effect if an operator changes these
   * limits first.
   */
  promotionOf(rollout: Rollout, limitsId: string): ConditionalChange {
    const change = limitsEntryOf(rollout)
    const entry = 'rule' in change ? withDefinition(change, this.#limits) : change
    const replaces = this.#limits.store.get(limitsId)?.stamp ?? null
    return { id: limitsId, value: entryText(entry), replaces }
  }
}
