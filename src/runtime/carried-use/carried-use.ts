import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { isPermit } from '../../core/limiter/adjustments/permits.ts'
import type { CheckRequest, HashedCheckRequest } from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import {
  hasCounts,
  type KeyInCounter,
  keyIn,
  lacksUse,
} from '../../core/limiter/tables/raise-use.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import { canHaveOtherLimits, regionCounterName, ruleNameOf } from '../../rules/book/counter-name.ts'
import type { OwnLimits, RuleBook } from '../../rules/book/rule-book.ts'
import { allOf, type Flow, run } from '../../rules/evaluation/backend.ts'
import type { ClusterQueries } from '../cluster/cluster-queries.ts'
import type { Turn } from '../ordering/turn.ts'
import {
  countsRequestsApart,
  type FormerCounter,
  findFormerCounters,
  rearrangedRules,
} from './former-counters.ts'
import { hasKeys, IdleCounters } from './idle-counters.ts'
import { KeyMarks } from './key-marks.ts'
import { KeyOwners, type KeyOwnersHost, type KeyRequest } from './key-owners.ts'

/** A key, the counter that counts it now, and its limits there if they are its own. */
export type Target = Pick<CheckRequest, 'rule' | 'key' | 'limits' | 'timeoutMs'>

/** A key in a former counter. */
type Source = KeyInCounter & Pick<FormerCounter, 'isCarriedOnce'>

const UPDATE_INTERVAL_MS = 1_000

/**
 * What a key has used stays used when another counter of its rule begins to count it, for example when a
 * key of a tier gets an override. Each counter hashes a key differently, so only a check, which has the
 * text, can find the former counts. It raises the key's use to theirs before it is decided.
 *
 * It goes by stored counts, so it does not matter how the change has arrived. The exceptions are former
 * counters that still count the same key: see `rearrangedRules`.
 */
export class CarriedUse {
  readonly #host: KeyOwnersHost & { readonly book: RuleBook }
  readonly #owners: KeyOwners
  readonly #idle: IdleCounters
  readonly #marks = new KeyMarks()
  readonly #rearranged = new Set<string>()
  readonly #running = new Map<string, Promise<boolean>>()
  #formers: ReadonlyMap<string, readonly FormerCounter[]> | undefined
  /** The counters of the node when `#formers` were found. */
  #counters: readonly RuleState[] | undefined
  /** Until this time, gossip may still bring the counts from before a change. */
  #unsureUntilMs = 0
  #nextUpdateMs = 0
  /** A key is not marked as carried if any key has changed while its counts were fetched. */
  #keyChanges = 0

  constructor(
    host: KeyOwnersHost & { readonly book: RuleBook },
    queries: ClusterQueries | undefined,
  ) {
    this.#host = host
    this.#owners = new KeyOwners(host, queries)
    this.#idle = new IdleCounters(host.core, () => host.book)
    this.#idle.update(host.book, host.timeMs())
    this.#markOverrides(host.book)
  }

  /** Gives the node the rules of the host's new book. */
  changeRules(previous: RuleBook): void {
    const { book } = this.#host
    for (const name of rearrangedRules(previous, book)) this.#rearranged.add(name)
    this.#idle.update(book, this.#host.timeMs(), true)
    const counted = new Set(this.#host.core.limiter.rules.map(({ rule }) => ruleNameOf(rule.name)))
    for (const name of this.#rearranged) if (!counted.has(name)) this.#rearranged.delete(name)
    this.forgetAll()
    this.#markOverrides(book)
  }

  /** Call it when a peer has described itself. `hasOtherRules` is also true if it had them before. */
  onPeerDescribed(hasOtherRules: boolean): void {
    const known = this.#idle.ofPeers
    this.#idle.update(this.#host.book, this.#host.timeMs())
    this.#counters = undefined
    if (hasOtherRules || [...this.#idle.ofPeers].some((name) => !known.has(name))) this.forgetAll()
  }

  /** Call it when keys have got, changed or lost limits of their own. */
  changeKeys(changes: Iterable<OwnLimits>): void {
    const { core, book } = this.#host
    for (const { rule, key, isExact } of changes) {
      this.#keyChanges += 1
      if (!isExact) this.forgetAll()
      for (const name of isExact ? [rule, ...book.countersOfTiers(rule)] : []) {
        const hash = core.limiter.rule(name)?.hash(key)
        if (hash !== undefined) this.#marks.set(hash, 'changed')
      }
    }
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextUpdateMs) return
    this.#nextUpdateMs = nowMs + UPDATE_INTERVAL_MS
    this.#idle.update(this.#host.book, nowMs)
  }

  /** Whether `carry` has work. Each check asks this. */
  isDue(target: Target): boolean {
    return this.#formersOf(target.rule) !== undefined && this.#uncarriedSources(target).length > 0
  }

  /** Call it before a key takes or returns tokens. If use may still be missing, the turn is degraded. */
  *carry(target: Target, hasCost: boolean, turn: Turn): Flow<void> {
    if (!this.isDue(target)) return
    const id = `${hasCost} ${target.rule} ${target.key}`
    // Only the first request of a key begins a fetch. A later one could read use that an earlier refund
    // is about to return. Sharing a running fetch reads nothing more, so that needs no turn.
    if (!this.#running.has(id)) yield* turn.waitUntilFirst()
    const sources = this.#uncarriedSources(target)
    if (sources.length === 0) return
    let outcome = this.#running.get(id) ?? run(this.#fetchAndRaise(target, sources, hasCost))
    if (outcome instanceof Promise) {
      this.#running.set(id, outcome)
      const fetched = outcome.then((isComplete) => {
        this.#running.delete(id)
        outcome = isComplete
      })
      const isInTime = yield* turn.waitForCarriedUse(fetched)
      // The copies at this node are better than nothing, if it has all keys.
      if (!isInTime && this.#hasAllKeys)
        this.#owners.raiseHere(this.#raisesOf(target, sources, hasCost) ?? [])
    }
    turn.isDegraded ||= outcome !== true
  }

  /**
   * If a key has former use but no tier yet: a check with cost 0 that applies the limits of `target` to
   * the former counter. It has the answer that the tier would give, and leaves no counts in the tier.
   */
  checkWithoutTier(target: Target): HashedCheckRequest | undefined {
    const sources = this.#uncarriedSources(target).filter(hasCounts)
    const key = sources.length === 0 ? undefined : this.#keyOf(target)
    const tiers = key === undefined ? [] : this.#tiersOf(target)
    if (key === undefined || tiers.length <= 1 || tiers.some(hasCounts)) return undefined
    const readable = sources.map((one) => this.#withLimits(one, key.counter.rule.limits))
    const most = readable.reduce((a, b) => (this.#lacksUse(a, [b]) ? b : a))
    if (!this.#lacksUse(key, [most])) return undefined
    return { rule: most.counter.nameWithLimits(), key: most.hash, cost: 0 }
  }

  /**
   * The same adjustment for each counter that may have a copy of the key's use. Without them, the next node
   * would carry returned tokens again. `hasMoved`: the request is for a former counter of the key.
   */
  copiesOf(request: CheckRequest, isReset: boolean, hasMoved: boolean): HashedCheckRequest[] {
    const { rule, cost, ageMs } = request
    const mark = this.#markOf(request)
    const withPeers = isReset || this.#mayLackCounts(mark === 'changed')
    const copies = hasMoved
      ? this.#targetsOf(request).flatMap((one) =>
          one.rule === rule ? [] : (this.#keyOf(one) ?? []),
        )
      : this.#sourcesOf(request, withPeers, isReset || mark !== undefined).filter(
          ({ isCarriedOnce }) => isReset || !isCarriedOnce,
        )
    const limits = copies.length === 0 ? undefined : this.#keyOf(request)?.counter.rule.limits
    if (limits === undefined || !(isReset || hasMoved || this.#tiersOf(request).length > 0))
      return []
    return copies.flatMap((copy) => {
      const { counter, hash: key } = hasMoved ? copy : this.#withLimits(copy, limits)
      // The counter for all regions gets the adjustment itself.
      const isBeside = this.#host.book.regionCounters.get(copy.counter.rule.name) === rule
      if (isBeside && !copy.counter.isPerRegion) return []
      // Beside permits, a refund returns no tokens.
      if (!isReset && (counter.hasPermits || limits.some(isPermit))) return []
      return { rule: counter.nameWithLimits(), key, cost, ageMs }
    })
  }

  *#fetchAndRaise(target: Target, sources: readonly Source[], hasCost: boolean): Flow<boolean> {
    const tiers = this.#tiersOf(target)
    const [key] = tiers
    if (key === undefined) return true
    const { generation } = this.#marks
    const keyChanges = this.#keyChanges
    const outcomes: boolean[] = []
    const ask = (requests: readonly KeyRequest[]) =>
      allOf(requests.map((one) => this.#owners.ask(one)))
    const fetch = (keys: readonly KeyInCounter[]) =>
      ask(keys.map((one) => ({ key: one, sources: [] })))
    // Usually another node has carried the key, and the copies at this node show it.
    const mayLackUse =
      this.#mayLackCounts(this.#marks.get(key.hash) === 'changed') || this.#hasJustExpired(target)
    if (mayLackUse || this.#raisesOf(target, sources, hasCost)?.length !== 0) {
      // Most keys of a large cluster have no former counts. Then their tiers do not matter.
      const isKnown = sources.some(hasCounts)
      outcomes.push(...(yield* fetch(isKnown ? [...sources, ...tiers] : sources)))
      if (!isKnown && sources.some(hasCounts)) outcomes.push(...(yield* fetch(tiers)))
      const raises = this.#raisesOf(target, sources, hasCost)
      if (raises === undefined) return outcomes.every(Boolean)
      outcomes.push(...(yield* ask(raises)))
    }
    const isComplete = outcomes.every(Boolean)
    if (isComplete && keyChanges === this.#keyChanges)
      this.#marks.set(key.hash, 'carried', generation)
    return isComplete
  }

  /**
   * Use goes to the tiers that the key has used. Without any, the first cost names its tier, and the result
   * is undefined until then.
   */
  #raisesOf(
    target: Target,
    formers: readonly Source[],
    hasCost: boolean,
  ): readonly KeyRequest[] | undefined {
    const tiers = this.#tiersOf(target)
    const isNew = !tiers.some(hasCounts) || this.#markOf(target) === 'changed'
    const sources = formers.filter((one) => hasCounts(one) && (isNew || !one.isCarriedOnce))
    if (sources.length === 0) return []
    const used = tiers.length === 1 ? tiers : tiers.filter(hasCounts)
    if (used.length === 0 && !hasCost) return undefined
    const receivers = used.length === 0 ? tiers.slice(0, 1) : used
    // If one tier has the use already, the key has entered the others later.
    const isMissing = receivers.every((key) => this.#lacksUse(key, sources))
    return isMissing ? receivers.map((key) => ({ key, sources })) : []
  }

  #formersOf(counter: string): readonly FormerCounter[] | undefined {
    if (this.#counters !== this.#host.core.limiter.rules) this.#findFormers()
    return this.#formers?.get(counter)
  }

  #findFormers(): void {
    const { core, book } = this.#host
    this.#counters = core.limiter.rules
    const formers = findFormerCounters(core, book, this.#idle, this.#rearranged)
    this.#formers = formers.size > 0 ? formers : undefined
  }

  #markOf(target: Target): ReturnType<KeyMarks['get']> {
    const key = this.#marks.isEmpty ? undefined : this.#keyOf(target)
    return key && this.#marks.get(key.hash)
  }

  #uncarriedSources(target: Target): readonly Source[] {
    const mark = this.#markOf(target)
    if (mark === 'carried') return []
    return this.#sourcesOf(target, this.#mayLackCounts(mark === 'changed'), mark === 'changed')
  }

  /** The key in the former counters in which it has counts. `withPeers`: or may have some at other nodes. */
  #sourcesOf(
    { rule, key }: Target,
    withPeers: boolean,
    withThoseBesideTiers: boolean,
  ): readonly Source[] {
    const sources: Source[] = []
    for (const { counter, isAtPeers, isBesideTiers, isCarriedOnce } of this.#formersOf(rule) ??
      []) {
      if (typeof key !== 'string' || (isBesideTiers && !withThoseBesideTiers)) continue
      const isAsked = withPeers && isAtPeers
      if (!(isAsked || hasKeys(counter))) continue
      const source = { ...keyIn(counter, counter.hash(key), this.#host.timeMs()), isCarriedOnce }
      if (isAsked || hasCounts(source)) sources.push(source)
    }
    return sources
  }

  get #hasAllKeys(): boolean {
    const { membership } = this.#host.core.replica
    return membership.self.state !== 'joining' && !membership.mode.isPartial
  }

  /** The time after which gossip has brought all counts. */
  get #gossipMs(): number {
    return 2 * (this.#host.core.replica.peerMetadata.own?.gossipIntervalMs ?? GOSSIP_INTERVAL_MS)
  }

  #mayLackCounts(hasChanged: boolean): boolean {
    return hasChanged || !this.#hasAllKeys || this.#host.timeMs() < this.#unsureUntilMs
  }

  #hasJustExpired(target: Target): boolean {
    return this.#targetsOf(target, this.#gossipMs)[0]?.rule !== this.#targetsOf(target)[0]?.rule
  }

  /** The counters of the key in each tier, or its only one. */
  #targetsOf({ rule, key }: Target, agoMs = 0): readonly Target[] {
    return this.#host.book
      .inEachTier(ruleNameOf(rule), key, this.#host.timeMs() - agoMs)
      .flatMap(({ counter, limits }) =>
        counter === undefined ? [] : { rule: counter, key, limits },
      )
      .filter((one, at, all) => one.rule !== all[at - 1]?.rule)
  }

  /**
   * Where the key can be counted now: in each tier, or in one counter. Empty if no use moves to `target`,
   * because it has only permits, or counts the checks that contain their limits beside the tiers.
   */
  #tiersOf(target: Target): readonly KeyInCounter[] {
    const each = this.#targetsOf(target)
    const isPerRegion = target.rule === regionCounterName(ruleNameOf(target.rule))
    const others = isPerRegion ? [] : each.filter(({ rule }) => rule !== target.rule)
    const [own, ...tiers] = [target, ...others].map((one) => this.#keyOf(one))
    if (!countsTokens(own) || (others.length > 0 && others.length === each.length)) return []
    return [own, ...tiers.filter(countsTokens)]
  }

  #keyOf({ rule, key, limits }: Target): KeyInCounter | undefined {
    const { limiter } = this.#host.core
    const counter = limits === undefined ? limiter.rule(rule) : limiter.ruleWithLimits(rule, limits)
    return counter && typeof key === 'string'
      ? keyIn(counter, counter.hash(key), this.#host.timeMs())
      : undefined
  }

  #withLimits({ counter, hash }: KeyInCounter, limits: readonly LimitPolicy[]): KeyInCounter {
    const { name } = counter.rule
    const other = canHaveOtherLimits(name) && this.#host.core.limiter.ruleWithLimits(name, limits)
    return { counter: other || counter, hash }
  }

  #lacksUse(key: KeyInCounter, sources: readonly KeyInCounter[]): boolean {
    return lacksUse(this.#host.core.limiter, key, sources, this.#host.timeMs())
  }

  /** Beside limits in requests, only the mark shows that use is that of an override which has ended. */
  #markOverrides(book: RuleBook): void {
    const rules = book.definitions.filter(countsRequestsApart).map(({ name }) => name)
    if (rules.length > 0)
      this.changeKeys(book.overridesCountedApart().filter(({ rule }) => rules.includes(rule)))
  }

  /** The next check of each key looks for former use again. */
  forgetAll(): void {
    this.#marks.generation += 1
    this.#unsureUntilMs = this.#host.timeMs() + this.#gossipMs
  }
}

function countsTokens(key: KeyInCounter | undefined): key is KeyInCounter {
  return key !== undefined && !key.counter.rule.limits.every(isPermit)
}
