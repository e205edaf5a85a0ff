import type { KeyRef } from '../../../crdt/counts.ts'
import { type Actor, type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import { type Slicing, sliceAt } from '../../../crdt/sliced-counter.ts'
import type { KeyHash } from '../../../src/core/limiter/key-hash.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { ruleOfLimitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import {
  type Admission,
  type Booking,
  isAdmittedCheck,
  keyHashHex,
} from '../../engine/admission-ledger.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { Simulation } from '../../engine/simulation.ts'
import { ruleOvershoot } from './documented-bounds.ts'
import { type DecidedLimits, KeyMeters } from './key-meters.ts'
import type { Change } from './meter.ts'

/** What one process of a node took of one key, in order: admissions and penalties. */
export interface ReferenceActor extends Actor {
  /** By the node's own clock, in milliseconds. */
  readonly timesMs: number[]
  /** In tokens. */
  readonly costs: number[]
  /** Indexes of those entries that may exceed the limit: penalties, drains and slots. */
  readonly penalties: Set<number>
  /** Tokens that clients asked this node to refund. */
  refundedTokens: number
}

/**
 * The true history of one key, from the ledger. The meters are ideal meters of all admissions. Their
 * clock has whole milliseconds, as nodes have.
 */
export class ReferenceKey extends KeyMeters {
  readonly rule: string
  /** The key's hash in hex. */
  readonly hashHex: string
  /** The rule and the hash, for reports. */
  readonly name: string
  readonly hash: KeyHash
  readonly #actors: ReferenceActor[] = []
  /** The last time at which the key got other limits. */
  limitsChangedMs = Number.NEGATIVE_INFINITY
  /**
   * The last refund while the decider knew of more usage than counts contain: penalties, or leased
   * tokens that do not drain yet. The refund may then be smaller in the counts.
   */
  inexactRefundMs = Number.NEGATIVE_INFINITY
  readonly #bookings: Booking[] = []
  /** The last drain. */
  drainedMs = Number.NEGATIVE_INFINITY
  /** Meters with only the use since `fromMs`: see `allowances.ts`. */
  recent: { readonly fromMs: number; readonly use: KeyMeters } = {
    fromMs: Number.NEGATIVE_INFINITY,
    use: this,
  }
  readonly #firstRule: Rule
  readonly #nodes: number
  #hasLeases = false
  readonly #refunds: { readonly atMs: number; readonly cost: number }[] = []

  constructor(rule: Rule, name: string, nodes = 1) {
    super(rule)
    this.#firstRule = rule
    this.#nodes = nodes
    this.rule = rule.name
    this.hashHex = name
    this.name = `${rule.name}/${name}`
    this.hash = {
      hi: Number.parseInt(name.slice(0, 8), 16),
      lo: Number.parseInt(name.slice(8), 16),
    }
  }

  restartRecent(fromMs: number): void {
    const use = new KeyMeters(this.#firstRule)
    use.change(this, fromMs)
    this.recent = { fromMs, use }
  }

  override use(type: Change, atMs: number, cost: number): void {
    super.use(type, atMs, cost)
    if (this.recent.use !== this) this.recent.use.use(type, atMs, cost)
  }

  override change(limits: DecidedLimits, atMs: number): void {
    super.change(limits, atMs)
    if (this.recent.use !== this) this.recent.use.change(limits, atMs)
  }

  override reset(): void {
    super.reset()
    if (this.recent.use !== this) this.recent.use.reset()
  }

  /** The tokens that the key may get above its present limits in a healthy cluster. */
  get overshoot(): number {
    return ruleOvershoot(this.#firstRule, this.policies, this.#nodes)
  }

  get hasRefunds(): boolean {
    return this.#refunds.length > 0
  }

  /**
   * Whether the counts of the present limits may lack some of what the key has used, because other
   * tables of the rule have it.
   */
  get mayCountElsewhere(): boolean {
    return this.limitsChangedMs > Number.NEGATIVE_INFINITY
  }

  /** A node decides the key by these limits. */
  claim(entry: Admission): void {
    if (this.hasLimitsOf(entry)) return
    this.change(entry, Math.floor(entry.atMs))
    this.limitsChangedMs = entry.atMs
  }

  /** A node has changed the key's rule, perhaps to change it back before the key is used. */
  onRuleChange(atMs: number): void {
    this.limitsChangedMs = atMs
    this.#loseExactLevel(atMs)
  }

  /** The level may have been found exact earlier in the same millisecond. */
  #loseExactLevel(atMs: number): void {
    this.inexactSinceMs = Math.floor(atMs) + 1
  }

  /** Tokens that all nodes together have taken in these slices. */
  takenIn(slicing: Slicing, from: number, to: number): number {
    const perSlice = this.#actors.flatMap((actor) => tokensBySlice(actor, slicing, from, to))
    return perSlice.reduce((sum, tokens) => sum + tokens, 0)
  }

  /** Tokens refunded since this time of the simulation. */
  refundedSince(fromMs: number): number {
    let tokens = 0
    for (let at = this.#refunds.length - 1; at >= 0; at--) {
      const { atMs, cost } = this.#refunds[at] as { atMs: number; cost: number }
      if (atMs < fromMs) break
      tokens += cost
    }
    return tokens
  }

  /** Records an entry of the ledger. `self` is the actor, and `ownMs` the time by its clock. */
  apply(entry: Admission, self: Actor, ownMs: number): void {
    const { atMs, cost } = entry
    const wholeMs = Math.floor(atMs)
    if (entry.lease?.type === 'spent' || entry.isAtOnce) {
      // Another node counts it: the one that has issued the lease, or that books the report.
      this.use('admitted', wholeMs, cost)
      return
    }
    const actor = this.actor(self) ?? this.#addActor(self)
    if (entry.action === 'reset') {
      this.reset()
      this.#refunds.push({ atMs, cost: Number.POSITIVE_INFINITY })
      actor.refundedTokens = Number.POSITIVE_INFINITY
      return
    }
    if (entry.action === 'drain') {
      // Each limit loses what its decider had left, which the ledger does not know. The meters stay
      // too low, and counts may contain up to a burst.
      this.#loseExactLevel(atMs)
      this.drainedMs = atMs
      actor.penalties.add(actor.costs.length)
      actor.timesMs.push(ownMs)
      actor.costs.push(Math.max(...this.policies.map(({ burst }) => burst)))
      return
    }
    if (entry.action === 'refund') {
      const mayBeInexact = this.#hasLeases || this.drainedMs > Number.NEGATIVE_INFINITY
      if (mayBeInexact || this.#hasPenaltiesInUse(wholeMs)) this.inexactRefundMs = atMs
      this.use(entry.isUndo ? 'undo' : 'refund', wholeMs, cost)
      this.#refunds.push({ atMs, cost })
      actor.refundedTokens += cost
      return
    }
    const isIssued = entry.lease?.type === 'issued'
    this.#hasLeases ||= isIssued
    const isPenalty = !isIssued && !isAdmittedCheck(entry)
    if (!isIssued) this.use(isPenalty ? 'penalty' : 'admitted', wholeMs, cost)
    if (isPenalty || this.slotMs(entry) > 0) actor.penalties.add(actor.costs.length)
    actor.timesMs.push(ownMs)
    actor.costs.push(cost)
  }

  /** Inserts a report among the events of `self`. An earlier refund or penalty may leave less to count. */
  book(booking: Booking, self: Actor): void {
    const { timesMs, costs, penalties } = this.actor(self) ?? this.#addActor(self)
    const at = timesMs.findLastIndex((timeMs) => timeMs <= booking.admittedMs) + 1
    for (let later = timesMs.length - 1; later >= at; later--)
      if (penalties.delete(later)) penalties.add(later + 1)
    timesMs.splice(at, 0, booking.admittedMs)
    costs.splice(at, 0, booking.cost)
    if (this.hasRefunds || penalties.size > 0) penalties.add(at)
    this.#bookings.push(booking)
  }

  get hasBookings(): boolean {
    return this.#bookings.length > 0
  }

  /** The tokens of the reports whose time of admission `isIncluded` accepts. */
  bookedFor(isIncluded: (admittedMs: number) => boolean): number {
    return this.#bookings.reduce((sum, one) => sum + (isIncluded(one.admittedMs) ? one.cost : 0), 0)
  }

  #hasPenaltiesInUse(atMs: number): boolean {
    return this.meters.some((meter) => meter.levelAt(atMs) > meter.admittedAt(atMs))
  }

  /** The process to which an actor belongs. Undefined if it never changed the key. */
  actor({ node, incarnation }: Actor): ReferenceActor | undefined {
    const startMs = startOfIncarnation(incarnation)
    return this.#actors.findLast((actor) => {
      return actor.node === node && startOfIncarnation(actor.incarnation) === startMs
    })
  }

  #addActor({ node, incarnation }: Actor): ReferenceActor {
    const penalties = new Set<number>()
    const actor = { node, incarnation, timesMs: [], costs: [], penalties, refundedTokens: 0 }
    this.#actors.push(actor)
    return actor
  }
}

/**
 * The true state of all keys, with which oracles compare the nodes. All oracles of a simulation
 * share one model. It is updated before they see an admission.
 */
export class ReferenceModel {
  /** Keys of rules that clients use, in the order of their first admission. */
  readonly keys: ReferenceKey[] = []
  readonly #world: Simulation
  readonly #rules: ReadonlyMap<string, Rule>
  readonly #byHashHex = new Map<string, Map<string, ReferenceKey>>()
  readonly #byText = new Map<string, Map<string, ReferenceKey>>()

  constructor(world: Simulation, rules: readonly Rule[]) {
    this.#world = world
    this.#rules = new Map(rules.map((rule) => [rule.name, rule]))
    const onEntry = (entry: Admission) => this.#apply(entry)
    world.addObserver({
      onAdmission: onEntry,
      onLeaseIssued: onEntry,
      onAdjustment: onEntry,
      onClaim: onEntry,
      onBooking: (booking) =>
        this.keyOf(booking).book(booking, currentActorOf(world, booking.node)),
      onRuleChange: (_, { name }) => {
        for (const key of this.#byHashHex.get(name)?.values() ?? []) key.onRuleChange(world.nowMs)
      },
    })
  }

  /** The key of an entry of the ledger. */
  keyOf({ rule, key }: Admission): ReferenceKey {
    return this.#findByHashHex(rule, key) ?? this.#addKey(rule, key)
  }

  /** Finds a key by its text. Undefined while nothing of it was admitted. */
  findByText(rule: string, text: string): ReferenceKey | undefined {
    const existing = this.#byText.get(rule)?.get(text)
    if (existing !== undefined) return existing
    const key = this.#findByHashHex(rule, this.#world.keyHashHex(rule, text))
    if (key === undefined) return undefined
    getOrCreate(this.#byText, rule, () => new Map()).set(text, key)
    return key
  }

  #findByHashHex(rule: string, name: string): ReferenceKey | undefined {
    return this.#byHashHex.get(rule)?.get(name)
  }

  /** `rule` may contain limits of the key, as in forwarded checks. */
  findByHash({ rule, hashHi, hashLo }: KeyRef): ReferenceKey | undefined {
    return this.#findByHashHex(ruleOfLimitsName(rule), keyHashHex(hashHi, hashLo))
  }

  #apply(entry: Admission): void {
    const { node } = entry
    const key = this.keyOf(entry)
    if (entry.action === 'claim') key.claim(entry)
    else key.apply(entry, currentActorOf(this.#world, node), this.#world.host(node).nowMs)
  }

  #addKey(ruleName: string, name: string): ReferenceKey {
    const rule = this.#rules.get(ruleName)
    const key = new ReferenceKey(
      rule ?? { name: ruleName, limits: [] },
      name,
      this.#world.nodeIds.length,
    )
    getOrCreate(this.#byHashHex, ruleName, () => new Map()).set(name, key)
    if (rule?.isInternal !== true) this.keys.push(key)
    return key
  }
}

/** Tokens that an actor took in each slice from `from` to `to`. An actor's times never decrease. */
export function tokensBySlice(
  actor: ReferenceActor | undefined,
  slicing: Slicing,
  from: number,
  to: number,
  onlyPenalties = false,
): number[] {
  const tokens = new Array<number>(Math.max(0, to - from + 1)).fill(0)
  if (actor === undefined) return tokens
  for (let at = actor.timesMs.length - 1; at >= 0; at--) {
    const slice = sliceAt(slicing, actor.timesMs[at] as number)
    if (slice < from) break
    if (slice <= to && (!onlyPenalties || actor.penalties.has(at)))
      tokens[slice - from] = (tokens[slice - from] as number) + (actor.costs[at] as number)
  }
  return tokens
}

/** The tokens of penalties in each slice. Counts may contain fewer. */
export function penaltiesBySlice(
  actor: ReferenceActor | undefined,
  slicing: Slicing,
  from: number,
  to: number,
): number[] {
  return tokensBySlice(actor, slicing, from, to, true)
}

/** The actor of a node's current process. */
export function currentActorOf(world: Simulation, node: NodeId): Actor {
  return { node, incarnation: world.host(node).node.replica.membership.self.incarnation }
}
