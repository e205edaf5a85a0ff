import { GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import type { CheckRequest, HashedCheckRequest } from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { RESET_RULE } from '../../core/limiter/settlement.ts'
import { reserve } from '../../core/limiter/store/key-table.ts'
import { hasCounts, type KeyInCounter, lacksUse } from '../../core/limiter/tables/raise-use.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import { canHaveOtherLimits, regionCounterName, ruleNameOf } from '../../rules/counter-name.ts'
import { allOf, type Flow, run } from '../../rules/evaluation/backend.ts'
import type { OwnLimits, RuleBook } from '../../rules/rule-book.ts'
import type { ClusterQueries } from '../cluster/cluster-queries.ts'
import { findFormerCounters } from './former-counters.ts'
import { hasKeys, IdleCounters } from './idle-counters.ts'
import { KeyOwners, type KeyOwnersHost, type Outcome } from './key-owners.ts'

/** A key, the counter that counts it now, and its limits there if they are its own. */
export type Target = Pick<CheckRequest, 'rule' | 'key' | 'limits' | 'timeoutMs'>

/** Maximum time for which a check waits for the owners of its former counts. */
const WAIT_MS_MAX = 250
const UPDATE_INTERVAL_MS = 1_000
/** Number of keys for which the node can remember that they are carried. A power of two. */
const MARKS = 2 ** 20
/** The mark of a key whose limits have changed. The marks of carried keys are odd. */
const CHANGED = 2

/**
 * What a key has used stays used when another counter of its rule begins to count it, for example when a
 * key of a tier gets an override. Each counter hashes a key differently, so only a check, which has the
 * text, can find the former counts. It raises the key's use to theirs before it is decided.
 *
 * The result depends only on stored counts, so it does not matter how the change has arrived. The marks
 * of carried keys only save work.
 */
export class CarriedUse {
  readonly #host: KeyOwnersHost & { readonly book: RuleBook }
  readonly #owners: KeyOwners
  readonly #idle: IdleCounters
  readonly #withOtherRegions = new Set<string>()
  readonly #running = new Map<string, Promise<boolean>>()
  #formers = new Map<string, readonly RuleState[]>()
  /** The counters of the node when `#formers` were found. */
  #counters: readonly RuleState[] | undefined
  #marks: Int32Array | undefined
  /** Part of each mark, so a new generation ends all marks. */
  #generation = 0
  /** Until this time, gossip may still bring the counts from before a change. */
  #unsureUntilMs = 0
  #nextUpdateMs = 0

  constructor(
    host: KeyOwnersHost & { readonly book: RuleBook },
    queries: ClusterQueries | undefined,
  ) {
    this.#host = host
    this.#owners = new KeyOwners(host, queries)
    this.#idle = new IdleCounters(host.core, () => host.book)
    this.#idle.update(host.book, host.timeMs())
  }

  /** Gives the node the rules of the host's new book. */
  changeRules(previous: RuleBook): void {
    const { book } = this.#host
    const [before = [], after = []] = [previous, book].map(({ coreRules }) => {
      return coreRules.filter(({ regions }) => regions === 'each').map(({ name }) => name)
    })
    for (const name of [...before, ...after])
      if (before.includes(name) !== after.includes(name))
        this.#withOtherRegions.add(ruleNameOf(name))
    this.#idle.update(book, this.#host.timeMs(), true)
    this.#forgetAll()
  }

  /** Call it when a peer has described itself. `hasOtherRules`: now, or until now. */
  onPeerDescribed(hasOtherRules: boolean): void {
    const known = this.#idle.ofPeers
    this.#idle.update(this.#host.book, this.#host.timeMs())
    this.#counters = undefined
    if (hasOtherRules || [...this.#idle.ofPeers].some((name) => !known.has(name))) this.#forgetAll()
  }

  /** Call it when keys have got, changed or lost limits of their own. */
  changeKeys(changes: Iterable<OwnLimits>): void {
    const { core, book } = this.#host
    for (const { rule, key, isExact } of changes) {
      if (!isExact) this.#forgetAll()
      for (const name of isExact ? [rule, ...book.countersOfTiers(rule)] : []) {
        const hash = core.limiter.rule(name)?.hash(key)
        if (hash !== undefined) this.#setMark(hash.hi, CHANGED)
      }
    }
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextUpdateMs) return
    this.#nextUpdateMs = nowMs + UPDATE_INTERVAL_MS
    this.#idle.update(this.#host.book, nowMs)
  }

  /** False for most rules. Each check asks this. */
  hasFormerCounters(counter: string): boolean {
    const { core } = this.#host
    if (this.#counters !== core.limiter.rules) {
      this.#counters = core.limiter.rules
      this.#formers = findFormerCounters(core, this.#host.book, this.#withOtherRegions)
    }
    return this.#formers.size > 0 && this.#formers.has(counter)
  }

  /** Call it before a key takes or returns tokens. The outcome is false if use may still be missing. */
  carry(target: Target, hasCost: boolean): Outcome {
    const sources = this.#uncarriedSources(target)
    if (sources.length === 0) return true
    const id = `${hasCost} ${target.rule} ${target.key}`
    const running = this.#running.get(id)
    if (running !== undefined) return running
    const outcome = run(this.#fetchAndRaise(target, sources, hasCost))
    if (!(outcome instanceof Promise)) return outcome
    const waiting = new Promise<boolean>((resolve) => {
      const waitMs = Math.min(WAIT_MS_MAX, (target.timeoutMs ?? Number.POSITIVE_INFINITY) / 2)
      const timer = setTimeout(resolve, waitMs, false)
      void outcome.then((isComplete) => {
        clearTimeout(timer)
        this.#running.delete(id)
        resolve(isComplete)
      })
    })
    this.#running.set(id, waiting)
    return waiting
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
    return { rule: most.counter.rule.name, key: most.hash, cost: 0 }
  }

  /** Returns tokens in the former counters, too. Otherwise the next node would carry them again. */
  returnCopies(action: 'reset' | 'refund' | 'undo', request: CheckRequest): void {
    const { core, book } = this.#host
    const sources = this.#sourcesOf(request, true)
    const limits = sources.length === 0 ? undefined : this.#keyOf(request)?.counter.rule.limits
    if (limits === undefined) return
    // Beside permits, a refund returns no tokens.
    if (action !== 'reset' && (limits.some(isPermit) || this.#tiersOf(request).length === 0)) return
    const nowMs = this.#host.timeMs()
    for (const source of sources) {
      // The counter for all regions gets the adjustment itself.
      if (
        book.regionCounters.get(source.counter.rule.name) === request.rule &&
        !source.counter.isPerRegion
      )
        continue
      const { counter, hash: key } = this.#withLimits(source, limits)
      // A reservation from before the reset must return nothing: see `KeyResets`.
      if (action === 'reset') core.execute('check', { rule: RESET_RULE.name, key, cost: 1 }, nowMs)
      const { cost, ageMs } = request
      const copy = { rule: counter.rule.name, key, cost, ageMs, needsOwner: true }
      core.execute(action, copy, nowMs)
    }
  }

  *#fetchAndRaise(
    target: Target,
    sources: readonly KeyInCounter[],
    hasCost: boolean,
  ): Flow<boolean> {
    const tiers = this.#tiersOf(target)
    const [key] = tiers
    if (key === undefined) return true
    const mark = this.#markOf(key)
    const fetch = (keys: readonly KeyInCounter[]) =>
      allOf(keys.map((one) => this.#owners.fetch(one)))
    // Most keys of a large cluster have no former counts. Then their tiers do not matter.
    const isKnown = sources.some(hasCounts)
    const outcomes = yield* fetch(isKnown ? [...sources, ...tiers] : sources)
    const counted = sources.filter(hasCounts)
    if (counted.length > 0) {
      if (!isKnown) outcomes.push(...(yield* fetch(tiers)))
      // Use goes to the tiers that the key has used. Without any, the first cost names its tier.
      const used = tiers.length === 1 ? tiers : tiers.filter(hasCounts)
      if (used.length === 0 && !hasCost) return outcomes.every(Boolean)
      const receivers = used.length === 0 ? [key] : used
      // If one tier has the use already, the key has entered the others later.
      if (receivers.every((one) => this.#lacksUse(one, counted)))
        outcomes.push(...(yield* allOf(receivers.map((one) => this.#owners.raise(one, counted)))))
    }
    const isComplete = outcomes.every(Boolean)
    if (isComplete) this.#setMark(key.hash.hi, mark)
    return isComplete
  }

  #uncarriedSources(target: Target): readonly KeyInCounter[] {
    const key = this.#marks && this.hasFormerCounters(target.rule) ? this.#keyOf(target) : undefined
    const mark = key && this.#marks?.[key.hash.hi & (MARKS - 1)]
    return key && mark === this.#markOf(key) ? [] : this.#sourcesOf(target, mark === CHANGED)
  }

  /** The key in the former counters in which it has counts, or may have some at other nodes. */
  #sourcesOf({ rule, key }: Target, mayBeNew: boolean): readonly KeyInCounter[] {
    if (!this.hasFormerCounters(rule) || typeof key !== 'string') return []
    const { limiter, replica } = this.#host.core
    const mayLackCounts =
      mayBeNew ||
      replica.membership.self.state === 'joining' ||
      replica.replicaSets.isPartial ||
      this.#host.timeMs() < this.#unsureUntilMs
    const sources: KeyInCounter[] = []
    for (const counter of this.#formers.get(rule) ?? []) {
      const { name, isIdle } = counter.rule
      // Other nodes are not asked for keys of another reach if nothing shows that there are any.
      const exists = limiter.rule(name) === counter || this.#withOtherRegions.has(name)
      const isAsked = mayLackCounts && exists && (!isIdle || this.#idle.ofPeers.has(name))
      const source = isAsked || hasKeys(counter) ? { counter, hash: counter.hash(key) } : undefined
      if (source !== undefined && (isAsked || hasCounts(source))) sources.push(source)
    }
    return sources
  }

  /**
   * Where the key can be counted now: in each tier, or in one counter. Empty if no use moves to `target`,
   * because it has only permits, or counts the checks that contain their limits beside the tiers.
   */
  #tiersOf(target: Target): readonly KeyInCounter[] {
    const { key } = target
    const name = ruleNameOf(target.rule)
    const each = this.#host.book
      .inEachTier(name, key, this.#host.timeMs())
      .flatMap(({ counter, limits }) => {
        return counter === undefined ? [] : [{ rule: counter, key, limits }]
      })
    const isPerRegion = target.rule === regionCounterName(name)
    const others = isPerRegion ? [] : each.filter(({ rule }) => rule !== target.rule)
    const [own, ...tiers] = [target, ...others].map((one) => this.#keyOf(one))
    if (!countsTokens(own) || (others.length > 0 && others.length === each.length)) return []
    return [own, ...tiers.filter(countsTokens)]
  }

  #keyOf({ rule, key, limits }: Target): KeyInCounter | undefined {
    const { limiter } = this.#host.core
    const counter = limits === undefined ? limiter.rule(rule) : limiter.ruleWithLimits(rule, limits)
    return counter && typeof key === 'string' ? { counter, hash: counter.hash(key) } : undefined
  }

  #withLimits({ counter, hash }: KeyInCounter, limits: readonly LimitPolicy[]): KeyInCounter {
    const { name } = counter.rule
    const other = canHaveOtherLimits(name) && this.#host.core.limiter.ruleWithLimits(name, limits)
    return { counter: other || counter, hash }
  }

  #lacksUse(key: KeyInCounter, sources: readonly KeyInCounter[]): boolean {
    return lacksUse(this.#host.core.limiter, key, sources, this.#host.timeMs())
  }

  #markOf({ hash }: KeyInCounter): number {
    return (hash.lo + 2 * this.#generation) | 1
  }

  #setMark(hashHi: number, mark: number): void {
    this.#marks ??= new Int32Array(reserve(MARKS * Int32Array.BYTES_PER_ELEMENT))
    this.#marks[hashHi & (MARKS - 1)] = mark
  }

  #forgetAll(): void {
    const { gossipIntervalMs = GOSSIP_INTERVAL_MS } = this.#host.core.replica.peerMetadata.own ?? {}
    this.#generation += 1
    this.#unsureUntilMs = this.#host.timeMs() + 2 * gossipIntervalMs
  }
}

function countsTokens(key: KeyInCounter | undefined): key is KeyInCounter {
  return key !== undefined && !key.counter.rule.limits.every(isPermit)
}

function isPermit({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'concurrency'
}
