import type { Rule } from '../../core/limiter/policy.ts'
import { withInternalRules } from '../../core/limiter/settlement.ts'
import { limitsName } from '../../core/limiter/tables/limits-name.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import {
  isOverrideCounter,
  isTierCounter,
  overrideCounterName,
  regionCounterName,
  ruleNameOf,
} from '../../rules/counter-name.ts'
import { isTiered } from '../../rules/definition.ts'
import type { OwnLimits, RuleBook } from '../../rules/rule-book.ts'
import { FormerCounters } from './former-counters.ts'
import { hasKeys, idleCounterOfPeer, idleCounters } from './idle-counters.ts'
import {
  carryUse,
  findKey,
  findRest,
  flushCounts,
  hasCounts,
  hasOwnerWithOtherRules,
  type KeyInCounter,
  ownerOf,
  type Target,
} from './raise-use.ts'
import { targetsOf, tiersInUse, usedLater } from './tiers-in-use.ts'

/** Maximum number of limits that are followed until they expire. Further ones carry nothing back. */
const EXPIRIES_MAX = 100_000
/** The first run-time limits of a key create a counter. Other nodes usually have it after this time. */
const NEW_COUNTER_MS = 100
/** How long a change waits for an owner that has another rules file. */
const WAIT_MS_MAX = 300_000
/** Maximum number of debts that wait for the tier of their key. Further keys start empty, without debt. */
const DEBTS_MAX = 1_000
const DEBTS_INTERVAL_MS = 1_000
/** Maximum number of suspended keys that are remembered. Further keys may get their use in more tiers. */
const SUSPENDED_MAX = 100_000

/**
 * What a key has used stays used when another counter of its rule begins to count it. That happens
 * when
 *
 * - the rule gains or loses its tiers, or limits per region;
 * - a key of a rule with tiers gets or loses limits of its own, with which it has no tier;
 * - a key in local mode gets or loses an override, which has a counter of its own;
 * - the rule of a key with an override gains or loses the local mode.
 *
 * The names of counters determine the owners of keys, so they are the same as in release 0.3.0. If a
 * change names the key, its former owner carries the use at once. `FormerCounters` does it for others.
 */
export class CarriedUse {
  readonly formers: FormerCounters
  readonly #node: Node
  /** By rule and key. */
  readonly #expiries = new Map<string, OwnLimits & { readonly expiresMs: number }>()
  #nextExpiryMs = Number.POSITIVE_INFINITY
  /** Changes that wait until the owner of their key has its counter. */
  readonly #waiting: { readonly change: OwnLimits; readonly sinceMs: number }[] = []
  /** Keys whose debt waits until a check has named their tier. */
  readonly #debts = new Map<string, OwnLimits>()
  #nextDebtsMs = 0
  /** Unlimited or blocked keys that have use in several counters. */
  readonly #suspended = new Set<string>()
  /** Until this time, other nodes may lack a new counter although they seem to have the same rules. */
  #newCounterUntilMs = Number.NEGATIVE_INFINITY
  #isJoining = true

  constructor(node: Node, book: RuleBook, nowMs: number) {
    this.#node = node
    this.formers = new FormerCounters(node)
    this.#acceptIdleCounters(book)
    for (const override of book.overridesCountedApart()) this.#followExpiry(override, nowMs)
  }

  /** Whether use waits for the owner of its key. The node must not sleep meanwhile. */
  get isWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Gives the node the rules of `book`. */
  changeRules(previous: RuleBook, book: RuleBook, nowMs: number): void {
    const before = this.#countersByRule(previous.coreRules)
    // A rule that is off, unlimited or blocked has only idle counters.
    const idle = this.#countersByRule(this.#node.limiter.rules.map(({ rule }) => rule))
    this.#changeCounters(previous, book, nowMs)
    if (this.#isJoining) this.#acceptIdleCounters(book)
    // Peers report the version of their file. From the next tick on, it is compared with the new one.
    const untilMs = nowMs + (book.version === previous.version ? NEW_COUNTER_MS : 1)
    for (const [rule, after] of this.#countersByRule(book.coreRules)) {
      if ([previous, book].every((one) => countsRequestsApart(one, rule))) continue
      const former = before.get(rule) ?? idle.get(rule) ?? []
      const lost = former.filter((one) => !after.some((other) => isSameCounter(one, other)))
      for (const target of after) {
        const isNew = !former.some((one) => isSameCounter(one, target))
        if (isNew) this.#newCounterUntilMs = Math.max(this.#newCounterUntilMs, untilMs)
        // A counter for all regions already has the use of each.
        const sources = isNew
          ? former.filter((one) => lost.includes(one) || one.rule.name !== regionCounterName(rule))
          : lost.filter((one) => one.isPerRegion === target.isPerRegion)
        this.formers.add(target, this.#possibleSources(target, sources), nowMs)
      }
    }
    if (previous.definition.overrides === book.definition.overrides) return
    const gone = new Map(previous.overridesCountedApart().map((one) => [idOf(one), one]))
    const [wereLocal, areLocal] = [localRulesOf(previous), localRulesOf(book)]
    const changed = book.overridesCountedApart().filter((override) => {
      const former = gone.get(idOf(override))
      gone.delete(idOf(override))
      const hasOtherCounter = wereLocal.has(override.rule) !== areLocal.has(override.rule)
      return former === undefined || hasOtherCounter || !isSameOverride(former, override)
    })
    const removed = [...gone.values()].map((override) => ({ ...override, expiresMs: undefined }))
    this.changeKeys(book, [...changed, ...removed], nowMs)
  }

  /** Call it when keys have got, changed or lost limits of their own. */
  changeKeys(book: RuleBook, changes: Iterable<OwnLimits>, nowMs: number): void {
    const withUnknownKeys = new Set<string>()
    for (const change of changes) {
      if (change.isExact) this.#carryKey(book, change, nowMs)
      else withUnknownKeys.add(change.rule)
      this.#followExpiry(change, nowMs)
    }
    if (withUnknownKeys.size === 0) return
    for (const [rule, all] of this.#countersByRule(book.coreRules)) {
      if (!withUnknownKeys.has(rule)) continue
      const counters = all.filter(({ rule: { name } }) => name !== regionCounterName(rule))
      for (const target of counters) {
        this.formers.add(target, this.#possibleSources(target, counters), nowMs)
      }
    }
  }

  tick(book: RuleBook, nowMs: number): void {
    if (this.#isJoining && this.#node.replica.membership.self.state !== 'joining')
      this.#onJoined(book, nowMs)
    this.formers.sweep(nowMs)
    for (const { change, sinceMs } of this.#waiting.splice(0))
      this.#carryKey(book, change, nowMs, sinceMs)
    if (this.#debts.size > 0 && nowMs >= this.#nextDebtsMs) {
      this.#nextDebtsMs = nowMs + DEBTS_INTERVAL_MS
      for (const change of [...this.#debts.values()]) this.#carryKey(book, change, nowMs)
    }
    if (nowMs < this.#nextExpiryMs) return
    const expired: OwnLimits[] = []
    this.#nextExpiryMs = Number.POSITIVE_INFINITY
    for (const limits of this.#expiries.values()) {
      if (limits.expiresMs <= nowMs) expired.push(limits)
      else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, limits.expiresMs)
    }
    this.changeKeys(book, expired, nowMs)
  }

  #changeCounters(previous: RuleBook, book: RuleBook, nowMs: number): void {
    const { limiter, replica } = this.#node
    const idle = idleCounters(limiter, previous, book, replica.membership.self.state === 'joining')
    this.#node.changeRules(withInternalRules([...book.coreRules, ...idle]), nowMs)
  }

  #acceptIdleCounters(book: RuleBook): void {
    const { limiter } = this.#node
    limiter.findIdleRule = (name) => idleCounterOfPeer(limiter, book, name)
  }

  /**
   * The node has the counts of its peers, but has missed their changes. So any use without a tier, or
   * under an idle override, may be that of a key which has lost its own limits and was not checked since.
   */
  #onJoined(book: RuleBook, nowMs: number): void {
    this.#isJoining = false
    const { limiter } = this.#node
    limiter.findIdleRule = undefined
    const overrides = limiter.rules.filter(
      ({ rule }) => rule.isIdle && isOverrideCounter(rule.name),
    )
    const counters = this.#countersByRule(book.coreRules)
    for (const override of overrides) {
      const names = counters.get(ruleNameOf(override.rule.name))?.map(({ rule }) => rule.name)
      this.#addFormers(names ?? [], [override], nowMs)
    }
    let hasUnneeded = false
    for (const { name } of book.definitions) {
      const own = limiter.rule(name)
      const tiers = book.countersOfTiers(name).filter(isTierCounter)
      if (own === undefined || tiers.length === 0 || countsRequestsApart(book, name)) continue
      if (hasKeys(own)) this.#addFormers(tiers, [own], nowMs)
      else hasUnneeded ||= !book.coreRules.some((rule) => rule.name === name)
    }
    if (hasUnneeded) this.#changeCounters(book, book, nowMs)
  }

  #followExpiry(limits: OwnLimits, nowMs: number): void {
    const { expiresMs = nowMs } = limits
    this.#expiries.delete(idOf(limits))
    if (expiresMs <= nowMs || this.#expiries.size >= EXPIRIES_MAX) return
    this.#expiries.set(idOf(limits), { ...limits, expiresMs })
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresMs)
  }

  #carryKey(book: RuleBook, change: OwnLimits, nowMs: number, sinceMs = nowMs): void {
    const { rule, key } = change
    const node = this.#node
    const hasWaited = this.#debts.delete(idOf(change))
    const tiers = book.countersOfTiers(rule)
    const all = [...new Set([...tiers, rule, overrideCounterName(rule, key)])].flatMap(
      (name) => findKey(node, name, key) ?? [],
    )
    const counted = all.filter(hasCounts)
    // Any node may need them now or at the next change: they also show which tiers the key has used.
    for (const one of counted) flushCounts(one)
    // The counts of a key that returns to its tiers may still be on their way.
    if (counted.length === 0 && (tiers.length <= 1 || countsRequestsApart(book, rule))) return
    const targets = targetsOf(book, rule, key, nowMs)
    const isOf = (name: string) => (one: KeyInCounter) => one.counter.rule.name === name
    const formers = all.filter((one) => !targets.some((target) => isOf(target.rule)(one)))
    const sources = formers.filter(hasCounts)
    const isOwner = sources.some((source) => this.#owns(source))
    const known = targets.length > 1 ? tiersInUse(node, targets) : targets
    const wasSuspended = this.#suspended.delete(idOf(change))
    const isSuspended = targets.length === 0 && sources.length > 1
    if (isSuspended && this.#suspended.size < SUSPENDED_MAX) this.#suspended.add(idOf(change))
    // Its tiers have got the use of the sources before the suspension, and later ones start unused.
    if (wasSuspended && known.length > 1 && usedLater(node, known, sources, nowMs)) return
    if (known.length === 0) {
      if (!hasWaited) this.#awaitTier(targets, formers, nowMs)
      const owes = isOwner && targets.some((one) => findRest(node, one, sources, nowMs) > 0)
      if (owes && this.#debts.size < DEBTS_MAX) this.#debts.set(idOf(change), change)
      return
    }
    if (!isOwner) return
    const mayLackCounter =
      nowMs < this.#newCounterUntilMs ||
      targets.some((target) => hasOwnerWithOtherRules(node, target))
    const isAlone = node.replica.membership.placement.members.length <= 1
    if (mayLackCounter && !isAlone && nowMs < sinceMs + WAIT_MS_MAX) {
      this.#waiting.push({ change, sinceMs })
      return
    }
    const addsRest = this.#owns(sources[0] as KeyInCounter)
    for (const target of known) carryUse(node, target, sources, addsRest, nowMs)
  }

  /** The first check with a cost names the tier, and carries the use there. Any node may get it. */
  #awaitTier(tiers: readonly Target[], sources: readonly KeyInCounter[], nowMs: number): void {
    const counters = sources.map(({ counter }) => counter)
    const names = tiers.map(({ rule }) => rule)
    this.#addFormers(names, counters, nowMs)
  }

  #addFormers(targets: readonly string[], counters: readonly RuleState[], nowMs: number): void {
    for (const name of targets) {
      const target = this.#node.limiter.rule(name)
      if (target !== undefined)
        this.formers.add(target, this.#possibleSources(target, counters), nowMs)
    }
  }

  #owns(key: KeyInCounter): boolean {
    return ownerOf(this.#node, key) === this.#node.replica.membership.self.id
  }

  /** Those of the `counters` whose use also belongs into `target`. */
  #possibleSources(target: RuleState, counters: readonly RuleState[]): readonly RuleState[] {
    const { name } = target.rule
    const others = counters.filter((source) => {
      const areAlike = [isTierCounter, isOverrideCounter].some(
        (is) => is(name) && is(source.rule.name),
      )
      return !areAlike && !isSameCounter(source, target)
    })
    const ofSameReach = others.filter(({ isPerRegion }) => isPerRegion === target.isPerRegion)
    if (ofSameReach.length > 0) return ofSameReach
    // The counts for all regions do not say in which region a token was used.
    const { regions, membership } = this.#node.replica
    const hasRegions = membership.otherActiveMembers().some((id) => regions.isRemote(id))
    return target.isPerRegion && hasRegions ? [] : others
  }

  #countersByRule(coreRules: readonly Rule[]): Map<string, RuleState[]> {
    const counters = new Map<string, RuleState[]>()
    for (const { name } of coreRules) {
      const state = this.#node.limiter.rule(name)
      const rule = ruleNameOf(name)
      // The counters of blocks begin with `~`, and do not count use.
      if (state === undefined || rule.startsWith('~')) continue
      counters.set(rule, [...(counters.get(rule) ?? []), state])
    }
    return counters
  }
}

/** Checks with limits have no tier, and count beside those without. Such a rule keeps its counters. */
function countsRequestsApart({ definitions }: RuleBook, name: string): boolean {
  const rule = definitions.find((one) => one.name === name)
  return rule?.limitsFromRequest !== undefined && isTiered(rule.limits)
}

function localRulesOf({ definitions }: RuleBook): ReadonlySet<string> {
  return new Set(definitions.filter(({ local }) => local).map(({ name }) => name))
}

function isSameCounter(one: RuleState, other: RuleState): boolean {
  return one.rule.name === other.rule.name && one.isPerRegion === other.isPerRegion
}

function isSameOverride(one: OwnLimits, other: OwnLimits): boolean {
  const nameOf = ({ limits }: OwnLimits) =>
    typeof limits === 'object' ? limitsName('', limits) : limits
  return one.expiresMs === other.expiresMs && nameOf(one) === nameOf(other)
}

function idOf({ rule, key }: OwnLimits): string {
  return `${rule} ${key}`
}
