import { errorAt, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { Pacer } from '../../base/pacer.ts'
import { SHARED_TABLES_MAX } from '../../core/limiter/check-validation.ts'
import { sharedTableOf } from '../../rules/book/shared-counter.ts'
import { countsTiersTogether, type LimitSet } from '../../rules/definition.ts'
import { isOfOneKey, isSingleKey } from './limit-entry.ts'
import type { ManagedLimits } from './managed-limits.ts'

/** The tables of one rule that are known to be in use. */
interface UsedTables {
  readonly names: Set<string>
  /** Whether `names` has all tables of the rule. */
  isComplete: boolean
}

/**
 * Checks that a rule does not need too many key tables. Keys with limits of their own share a table
 * if their limits have the same period, and a rule can have `SHARED_TABLES_MAX` tables. There can
 * be a million keys, so their limits are read only if many of them differ, and only until one is
 * found that uses the wanted table.
 *
 * Use one object for each change or import: it remembers the limits that it has accepted.
 */
export class SharedTables {
  readonly #limits: ManagedLimits
  /** By rule. */
  readonly #used = new Map<string, UsedTables>()

  constructor(limits: ManagedLimits) {
    this.#limits = limits
  }

  /**
   * Returns why a single key cannot have these limits in addition to those that are stored or were
   * accepted. `id`: that of the key, whose former limits do not count.
   */
  async findError(rule: string, limits: LimitSet, id: string): Promise<UnlocatedError | undefined> {
    const name = sharedTableOf(limits)
    if (name === '') return undefined
    const used = this.#used.get(rule) ?? { names: new Set(), isComplete: false }
    this.#used.set(rule, used)
    const { names } = used
    if (names.has(name)) return undefined
    if (!used.isComplete && !this.#hasRoom(rule, used)) await this.#read(rule, used, name, id)
    if (names.size >= SHARED_TABLES_MAX && !names.has(name)) {
      const message = `keys of rule ${quote(rule)} already have limits with ${names.size} different periods or refill times, and no more are possible: use the limits of another key, or remove some first`
      return errorAt('too_many_tables', ['limits'], 'value', message)
    }
    names.add(name)
    return undefined
  }

  /** Whether there are so few different limits that each can have a table. */
  #hasRoom(rule: string, { names }: UsedTables): boolean {
    const { file } = this.#limits
    const inRules = file.definition.overrides.length + this.#limitsOfTiers(rule).length
    const different = inRules + this.#limits.differentLimits(rule)
    return names.size + different < SHARED_TABLES_MAX
  }

  /** Adds the tables that keys need at present, until it finds the wanted one. */
  async #read(rule: string, used: UsedTables, wanted: string, exceptId: string): Promise<void> {
    const pacer = new Pacer('urgent')
    for (const limits of this.#limitsOfKeys(rule, exceptId)) {
      const name = limits === undefined ? '' : sharedTableOf(limits)
      if (name !== '') used.names.add(name)
      if (name === wanted) return
      if (pacer.isPauseDue) await pacer.pause()
    }
    used.isComplete = true
  }

  /** The limits of all single keys of a rule, and undefined for everything else. */
  *#limitsOfKeys(rule: string, exceptId: string): Generator<LimitSet | undefined, void> {
    const { store, file } = this.#limits
    yield* this.#limitsOfTiers(rule)
    for (const override of file.definition.overrides) {
      yield override.rule === rule ? override.limits : undefined
    }
    if (this.#limits.differentLimits(rule) === 0) return
    const start = `{"rule":${JSON.stringify(rule)},`
    for (const { id, value } of store.list()) {
      yield id !== exceptId && value?.startsWith(start) ? this.#limitsIn(value) : undefined
    }
  }

  /** Tiers that count together use the same tables. */
  #limitsOfTiers(rule: string): readonly LimitSet[] {
    const { rules, tiers } = this.#limits.book.definition
    const isTogether = rules.some((one) => one.name === rule && countsTiersTogether(one))
    return isTogether ? tiers.map(({ limits }) => limits) : []
  }

  /** Undefined if the entry is not about a single key, or has expired. */
  #limitsIn(value: string): LimitSet | undefined {
    const entry = this.#limits.presentEntry(value)
    if (entry === undefined || !isOfOneKey(entry) || this.#limits.isExpired(entry)) return undefined
    const limits = this.#limits.compile(entry.limits)
    if (limits === undefined) return undefined
    return isSingleKey(this.#limits.rule(entry.rule), entry, limits) ? limits : undefined
  }
}
