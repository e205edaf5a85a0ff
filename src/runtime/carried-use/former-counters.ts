import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import { hasCounts, raiseUse, spanMs, type Target } from './raise-use.ts'

/** Maximum number of keys of one counter that are known to be carried. Then they are compared again. */
const CARRIED_KEYS_MAX = 65_536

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
  /** A second comparison would take refunds back. */
  readonly carried: Set<string>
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
    this.#successions.set(target.rule.name, { formers: [...earlier, ...added], carried: new Set() })
  }

  /** Call it before each check and adjustment, so that the owner gets the use first. True if it may send. */
  carry(target: Target, nowMs: number): boolean {
    if (this.#successions.size === 0) return false
    const succession = this.#successions.get(target.rule)
    const { key } = target
    if (succession === undefined || typeof key !== 'string' || succession.carried.has(key))
      return false
    const sources = this.#sourcesOf(succession, key)
    if (sources.length === 0) return false
    if (succession.carried.size >= CARRIED_KEYS_MAX) succession.carried.clear()
    succession.carried.add(key)
    raiseUse(this.#node, target, sources, nowMs)
    return true
  }

  /** Otherwise the next node that gets a check would carry the use again. */
  reset({ rule, key }: Target, nowMs: number): void {
    const succession = this.#successions.get(rule)
    if (succession === undefined || typeof key !== 'string') return
    for (const { counter, hash } of this.#sourcesOf(succession, key)) {
      this.#node.execute('reset', { rule: counter.rule.name, key: hash, cost: 0 }, nowMs)
    }
  }

  #sourcesOf({ formers }: Succession, key: string) {
    const sources = formers.flatMap(({ name, hash }) => {
      const counter = this.#node.limiter.rule(name)
      return counter === undefined ? [] : [{ counter, hash: hash(key) }]
    })
    return sources.filter(hasCounts)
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
