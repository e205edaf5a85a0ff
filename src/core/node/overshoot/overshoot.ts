import { limitFraction } from '../../../../cluster/partition/partition-policy.ts'
import { PEER_REPORTS_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { BackendCheck } from '../../limiter/check.ts'
import type { Decision } from '../../limiter/decision.ts'
import { createRuleHasher, type KeyHash, keyId } from '../../limiter/key-hash.ts'
import {
  bringsUnlistedUse,
  decisionAt,
  type KeyLevel,
  type LevelSource,
  levelAfter,
  levelByCounts,
  levelSourceOf,
  periodEndMs,
  shownLimit,
  UNUSED,
} from '../../limiter/overshoot/key-level.ts'
import {
  commonStates,
  isNearWindowByCounts,
  mostUsedTokens,
} from '../../limiter/overshoot/nearness.ts'
import { limitsName } from '../../limiter/tables/limits-name.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { ruleOfSharedTable } from '../../limiter/tables/shared-table.ts'
import { asksForUsage } from '../account.ts'
import type { CountedCheck } from '../counted-check.ts'
import { limitShare } from '../limit-share.ts'
import { otherNodes } from './caps.ts'
import { ForwardCounts, type ForwardReason } from './forward-reasons.ts'
import { KeyLister } from './key-lister.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'
import { OvershootOwner } from './overshoot-owner.ts'
import type { OvershootPeer } from './overshoot-peer.ts'
import { OvershootSync } from './overshoot-sync.ts'

type Candidate = Pick<CountedCheck, 'state' | 'key' | 'cost' | 'owner' | 'hasOwnLimits' | 'account'>

/** The other limits under which the owner has decided a key for this node. Its list covers them from then on. */
interface DecidedLimits {
  readonly name: string
  readonly epoch: number
  readonly listings: OvershootPeer['listings'] | undefined
}

/** With more keys in `#decidedLimits`, it begins again. Each of them then costs one more forward. */
const DECIDED_KEYS_MAX = 65_536
/** A cluster that has become small needs this time to copy all counts to all nodes. */
const COPYING_MS = 10_000

/**
 * Rules with `overshoot`: while a key is far from its limits, the asked node admits at once, and reports
 * that to the owner later. It never holds more unacknowledged tokens of a key than its cap, and the caps
 * of all nodes add up to the overshoot. docs/internals/proofs.md derives the bound from that.
 */
export class Overshoot {
  readonly lister: KeyLister
  readonly owner: OvershootOwner
  readonly sync: OvershootSync
  readonly forwards = new ForwardCounts()
  readonly #dependencies: OvershootDependencies
  /** The names of the limits by which owners judge keys that they have not decided yet. */
  #commonLimits: ReadonlySet<string> = new Set()
  /** By `keyId`. So new limits of a key apply to its next check. */
  readonly #decidedLimits = new Map<number, DecidedLimits>()
  /** By `keyId`: the last adjustment, while it is on its way. Checks follow it to the owner. */
  readonly #adjustments = new Map<number, CountedCheck>()

  constructor(dependencies: OvershootDependencies, gossipIntervalMs: number) {
    this.#dependencies = dependencies
    this.lister = new KeyLister(dependencies, gossipIntervalMs)
    this.owner = new OvershootOwner(dependencies, this.lister)
    this.sync = new OvershootSync(dependencies, this.owner, this.lister)
    this.onRulesChanged()
  }

  onRulesChanged(): void {
    const { limiter } = this.#dependencies
    const states = limiter.rules.flatMap(({ rule }) => {
      const tables = rule.overshoot && limiter.tablesOf(rule.name)
      return tables ? commonStates(tables) : []
    })
    this.#commonLimits = new Set(states.map(({ rule }) => rule.name))
    const rules = states.length === 0 ? undefined : fingerprintOf(states)
    if (rules !== this.sync.rules) this.lister.discardList()
    // A rule may have got headers, so that its busy keys need levels.
    else this.lister.isScanDue = true
    this.sync.rules = rules
    this.sync.hasTotals = states.some(
      ({ overshootLimits }) => !Number.isFinite(overshootLimits.perNode),
    )
  }

  /** For a rule with `overshoot`. Undefined if the owner has to decide. */
  admit(check: CountedCheck, needsOwner = false): Decision | undefined {
    const { action, state, key, cost, owner, askedMs: admittedMs } = check
    if (action !== 'check' || check.account?.usage === 'only') return undefined
    const isForOwner = needsOwner || check.modifiers !== undefined || !state.hasOvershoot
    const decision = isForOwner ? 'request' : this.#decide(check, admittedMs)
    if (typeof decision === 'string') {
      this.forwards.add(state.rule.name, decision)
      return undefined
    }
    this.sync.hold(owner, {
      rule: state.rule.name,
      key,
      cost,
      admittedMs,
      billingDay: check.account?.billingDay,
      epoch: this.sync.epochs.present,
      overshoot: state.overshootLimits,
      ruleWithLimits: state.nameWithLimits(),
    })
    return decision
  }

  /** Whether `admit` would admit this request. */
  wouldAdmit(state: RuleState, key: KeyHash, request: BackendCheck, nowMs: number): boolean {
    const { cost, needsOwner, maxWaitMs, account } = request
    if (!state.hasOvershoot || needsOwner || maxWaitMs !== undefined) return false
    const owner = this.#dependencies.replica.membership.placement.owner(key.hi)
    if (owner === undefined) return false
    const hasOwnLimits = request.limits !== undefined
    return (
      typeof this.#decide({ state, key, cost, owner, hasOwnLimits, account }, nowMs) !== 'string'
    )
  }

  /** Returns the admission, or why the owner has to decide. Takes no tokens. */
  #decide(check: Candidate, nowMs: number): Decision | ForwardReason {
    const { state, key, cost, owner } = check
    const [{ replica }, { sync }] = [this.#dependencies, this]
    const { membership } = replica
    const id = keyId(key)
    if (cost === 0 || asksForUsage(check) || this.#adjustments.has(id)) return 'request'
    const hasAllCounts = !membership.mode.wasPartialSince(nowMs - COPYING_MS)
    const source = levelSourceOf(state, hasAllCounts)
    if (source === 'owner' && !state.rule.hasNoHeaders) return 'headers'
    const share = limitShare(replica, state, membership.self.id, nowMs)
    if (limitFraction(share.limit) < 1) return 'partition'

    sync.followChanges(nowMs)
    const peer = sync.peer(owner)
    if (peer?.extent === 'overflow') return 'overflow'
    if (peer === undefined || peer.extent === 'none') return 'change'
    const cap = sync.seat.capOf(check, peer) ?? this.#capByFormerOwner(check, peer)
    if (cap === undefined || !replica.canDecide(nowMs, key.hi)) return 'change'

    const listing = peer.listings.get(id)
    if (listing === 'near' || this.lister.rumours.isListedAfter(id, peer.heardMs))
      return 'near_limit'
    if (cap === 0) return 'no_cap'
    const tokens = (sync.held.of(id)?.tokens ?? 0) + cost
    if (tokens > cap || peer.outgoing.size >= PEER_REPORTS_MAX) return 'cap'
    const hasOtherLimits = listing !== undefined && listing.limitsId !== state.limitsId
    if (hasOtherLimits || !this.#ownerKnowsLimits(check, peer)) return 'key_limits'
    if (source === 'list' && listing === undefined && bringsUnlistedUse(state, key, nowMs))
      return 'key_limits'
    const decision = decisionAt(state, this.#levelAfter(check, source, listing, nowMs), nowMs)
    const isNear =
      decision.remaining < 0 ||
      (hasAllCounts && isNearWindowByCounts(state, key, otherNodes(membership), nowMs))
    return isNear ? 'near_limit' : decision
  }

  /** See `FormerLists`. `peer` is the present owner, whose levels may still lack counts. */
  #capByFormerOwner(check: Candidate, peer: OvershootPeer): number | undefined {
    const { epochs, formerLists, seat } = this.sync
    const id = keyId(check.key)
    const formerOwner = epochs.formerOwnerSince(peer.listEpoch, check.key.hi)
    const permission = formerOwner && formerLists.permission(formerOwner, id)
    if (!permission || peer.listings.has(id)) return undefined
    // A joiner may have owned the key in between.
    if (permission.listEpoch < epochs.lastJoin) return undefined
    if (this.lister.rumours.isListedAfter(id, permission.heardMs)) return undefined
    return seat.capOf(check, permission, formerOwner)
  }

  /** The key's level by its source, with the tokens that this node holds and those of the check. */
  #levelAfter(
    { state, key, cost, account }: Candidate,
    source: LevelSource,
    listed: KeyLevel | undefined,
    nowMs: number,
  ): KeyLevel {
    const [limit, day] = [shownLimit(state), account?.billingDay]
    const held = this.sync.held.of(keyId(key))
    if (source === 'owner')
      return levelAfter(
        limit,
        UNUSED,
        mostUsedTokens(state, (held?.tokens ?? 0) + cost),
        day,
        nowMs,
      )
    let level = source === 'counts' ? levelByCounts(state, key, day, nowMs) : (listed ?? UNUSED)
    if (held && (limit.drainPerMs > 0 || nowMs < periodEndMs(limit, day, held.sinceMs)))
      level = levelAfter(limit, level, held.tokens, day, held.sinceMs)
    return levelAfter(limit, level, cost, day, nowMs)
  }

  #ownerKnowsLimits(check: Candidate, { listings }: OvershootPeer): boolean {
    const { state, key } = check
    const decided = this.#decidedLimits.get(keyId(key))
    if (decided === undefined) return this.#hasCommonLimits(check)
    const isKept =
      decided.listings === listings && this.sync.epochs.keptOwnerSince(decided.epoch, key.hi)
    return isKept && decided.name === state.rule.name
  }

  /** Limits of a single key may equal those of the rule. The key may still bring use from another counter. */
  #hasCommonLimits({ state: { rule }, hasOwnLimits }: Candidate): boolean {
    return this.#commonLimits.has(rule.name) && (!hasOwnLimits || rule.tierLimits !== undefined)
  }

  /** Another node has counted a key. If this node owns it, that was a fallback or a former owner. */
  onCounts(table: string, hi: number, lo: number): void {
    if (this.sync.rules === undefined || !ownsKey(this.#dependencies.replica, hi)) return
    const rule = ruleOfSharedTable(table) ?? table
    if (this.#commonLimits.has(rule)) this.lister.reviewSoon({ key: { hi, lo }, rule })
  }

  onForward(check: CountedCheck): void {
    const { action, state, key } = check
    if (state.hasOvershoot && action !== 'check') this.#adjustments.set(keyId(key), check)
  }

  /** A forward has its answer. The near keys of the decider have arrived before it. */
  onAnswer(check: CountedCheck, decider: NodeId, nowMs: number): void {
    const { action, state, key, account } = check
    if (!state.hasOvershoot) return
    if (this.#adjustments.get(keyId(key)) === check) this.#adjustments.delete(keyId(key))
    const owner = this.#dependencies.replica.membership.placement.owner(key.hi)
    if (action !== 'check' || decider !== owner || account?.usage === 'only') return
    if (this.#hasCommonLimits(check)) {
      this.#decidedLimits.delete(keyId(key))
      return
    }
    if (this.#decidedLimits.size >= DECIDED_KEYS_MAX) this.#decidedLimits.clear()
    this.sync.followChanges(nowMs)
    const [epoch, listings] = [this.sync.epochs.present, this.sync.peer(decider)?.listings]
    this.#decidedLimits.set(keyId(key), { name: state.rule.name, epoch, listings })
  }
}

/** Equal for equal limits and overshoots, in any order. */
function fingerprintOf(states: readonly RuleState[]): number {
  return states.reduce((sum, { rule }) => {
    const hasher = createRuleHasher({ hi: 0, lo: 0 }, JSON.stringify(rule.overshoot))
    return (sum + hasher.hash(limitsName(rule.name, rule.limits)).hi) >>> 0
  }, 0)
}
