import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { type KeyTable, NO_ROW, reserve } from '../../core/limiter/store/key-table.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import {
  hasCounts,
  hasOwnerWithOtherRules,
  type KeyInCounter,
  raiseUse,
  rowsOf,
  spanMs,
  type Target,
} from './raise-use.ts'

/** A counter in which keys may have use that another one lacks. */
interface FormerCounter {
  readonly name: string
  readonly isPerRegion: boolean
  /** The counter may hash its keys in another way by now. */
  hash(key: string): KeyHash
  readonly untilMs: number
}

interface Succession {
  readonly formers: readonly FormerCounter[]
  /**
   * The keys that this node has carried, because a comparison takes much longer than a check. For each
   * row of a former table, it has a part of the key's hash: the row may have another key later.
   */
  readonly carried: WeakMap<KeyTable, Int32Array>
}

/**
 * Carries the use of keys that a change does not name. Each counter hashes a key differently, so a
 * node finds its former counts only when a check brings its text.
 */
export class FormerCounters {
  readonly #node: Node
  /** By the counter that counts the keys now. */
  readonly #successions = new Map<string, Succession>()

  constructor(node: Node) {
    this.#node = node
  }

  /** From now on, `target` also counts keys that the `sources` have counted. */
  add(target: RuleState, sources: readonly RuleState[], nowMs: number): void {
    if (sources.length === 0) return
    const added = sources.map((source): FormerCounter => {
      const { rule, isPerRegion } = source
      const limits = [rule, target.rule].flatMap((one) => [
        one.limits,
        ...(one.individualLimits ?? []),
      ])
      const forMs = limits.flat().reduce((most, limit) => Math.max(most, spanMs(limit)), 0)
      return {
        name: rule.name,
        isPerRegion,
        hash: (key) => source.hash(key),
        untilMs: nowMs + forMs,
      }
    })
    const earlier = (this.#successions.get(target.rule.name)?.formers ?? []).filter((former) => {
      return ![...added, { ...target.rule, isPerRegion: target.isPerRegion }].some(
        ({ name, isPerRegion }) => name === former.name && isPerRegion === former.isPerRegion,
      )
    })
    this.#successions.set(target.rule.name, {
      formers: [...earlier, ...added],
      carried: new WeakMap(),
    })
  }

  /** Call it before each check and adjustment, so that the owner gets the use first. True if it may send. */
  carry(target: Target, nowMs: number): boolean {
    if (this.#successions.size === 0) return false
    const succession = this.#successions.get(target.rule)
    const { key } = target
    if (succession === undefined || typeof key !== 'string' || !this.#isDue(succession, key))
      return false
    if (hasOwnerWithOtherRules(this.#node, target)) return false
    const sources = this.sourcesOf(target)
    for (const { store, row } of sources.flatMap(rowsOf)) {
      const { table } = store
      const marks =
        succession.carried.get(table) ??
        new Int32Array(reserve(table.rowsMax * Int32Array.BYTES_PER_ELEMENT))
      succession.carried.set(table, marks)
      marks[row] = markOf(table.lo(row))
    }
    raiseUse(this.#node, target, sources, nowMs)
    return true
  }

  /** Whether the key has former counts that this node has not carried. Each check asks this. */
  #isDue({ formers, carried }: Succession, key: string): boolean {
    let isCounted = false
    for (const former of formers) {
      const { hi, lo } = former.hash(key)
      for (const { table } of this.#node.limiter.rule(former.name)?.store.ruleTables ?? []) {
        const row = table.find(hi, lo)
        if (row === NO_ROW) continue
        if (carried.get(table)?.[row] === markOf(lo)) return false
        isCounted = true
      }
    }
    return isCounted
  }

  /** The key in those former counters in which it has counts. */
  sourcesOf({ rule, key }: Target): readonly KeyInCounter[] {
    const sources = this.#successions.get(rule)?.formers.flatMap(({ name, hash }) => {
      const counter = this.#node.limiter.rule(name)
      return counter === undefined ? [] : [{ counter, hash: hash(key) }]
    })
    return sources?.filter(hasCounts) ?? []
  }

  /** Forgets the counters whose use has expired. */
  sweep(nowMs: number): void {
    for (const [name, { formers, carried }] of this.#successions) {
      if (formers.every(({ untilMs }) => nowMs < untilMs)) continue
      const left = formers.filter(({ untilMs }) => nowMs < untilMs)
      if (left.length === 0) this.#successions.delete(name)
      else this.#successions.set(name, { formers: left, carried })
    }
  }
}

/** Never 0, which stands for no mark. */
function markOf(hashLo: number): number {
  return hashLo | 1
}
