import type { NodeId } from '../../../../crdt/node-id.ts'
import { createRuleHasher, type KeyHash, keyId } from '../../limiter/key-hash.ts'
import { commonStates } from '../../limiter/overshoot/nearness.ts'
import { limitsName } from '../../limiter/tables/limits-name.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { ruleOfSharedTable } from '../../limiter/tables/shared-table.ts'
import type { CountedCheck } from '../counted-check.ts'
import { ForwardCounts } from './forward-reasons.ts'
import { KeyLister } from './key-lister.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'
import { OvershootOwner } from './overshoot-owner.ts'
import type { OvershootPeer } from './overshoot-peer.ts'
import { OvershootSync } from './overshoot-sync.ts'

type Candidate = Pick<CountedCheck, 'state' | 'key' | 'hasOwnLimits'>

/** The other limits under which the owner has decided a key for this node. Its list covers them from then on. */
interface DecidedLimits {
  readonly name: string
  readonly epoch: number
  readonly listings: OvershootPeer['listings'] | undefined
}

const UNDECIDED: DecidedLimits = { name: '', epoch: 0, listings: undefined }

/** With more keys in `decidedLimits`, it begins again. Each of them then costs one more forward. */
const DECIDED_KEYS_MAX = 65_536

/**
 * What all rules with `overshoot` share; `OvershootWay` admits their checks. A node never holds more
 * unacknowledged tokens of a key than its cap, and the caps of all nodes add up to the overshoot.
 * docs/internals/proofs.md derives the bound from that.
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
  readonly decidedLimits = new Map<number, DecidedLimits>()
  /** By `keyId`: the last adjustment, while it is on its way. Checks follow it to the owner. */
  readonly adjustments = new Map<number, CountedCheck>()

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

  /** The cap for a key whose owner has not renewed its permission in the present epoch. */
  capAfterChange(check: Candidate, peer: OvershootPeer): number | undefined {
    return this.sync.seat.capOf(check, peer) ?? this.#capByFormerOwner(check, peer)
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

  ownerKnowsLimits(check: Candidate, { listings }: OvershootPeer): boolean {
    const { state, key } = check
    const decided = this.decidedLimits.get(keyId(key))
    if (decided === undefined) return this.#hasCommonLimits(check)
    const isKept =
      decided.listings === listings && this.sync.epochs.keptOwnerSince(decided.epoch, key.hi)
    return isKept && decided.name === state.rule.name
  }

  /** Whether owners judge keys by these limits before they have decided them. */
  isCommon({ rule }: RuleState): boolean {
    return this.#commonLimits.has(rule.name)
  }

  /** Limits of a single key may equal those of the rule. The key may still bring use from another counter. */
  #hasCommonLimits({ state, hasOwnLimits }: Candidate): boolean {
    return this.isCommon(state) && (!hasOwnLimits || state.rule.tierLimits !== undefined)
  }

  /** Another node has counted a key. If this node owns it, that was a fallback or a former owner. */
  onCounts(table: string, hi: number, lo: number): void {
    if (this.sync.rules === undefined || !ownsKey(this.#dependencies.replica, hi)) return
    const rule = ruleOfSharedTable(table) ?? table
    if (this.#commonLimits.has(rule)) this.lister.reviewSoon({ key: { hi, lo }, rule })
  }

  /** An adjustment is forwarded. */
  onAdjustment(check: CountedCheck): void {
    if (check.state.hasOvershoot) this.adjustments.set(keyId(check.key), check)
  }

  /** A forward has its answer. The near keys of the decider have arrived before it. */
  onAnswer(check: CountedCheck, decider: NodeId, nowMs: number): void {
    const { action, state, key, account } = check
    if (action !== 'check') {
      if (this.adjustments.get(keyId(key)) === check) this.adjustments.delete(keyId(key))
      return
    }
    const isCommon = this.#hasCommonLimits(check)
    if (isCommon && this.decidedLimits.size === 0) return
    const owner = this.#dependencies.replica.membership.placement.owner(key.hi)
    if (decider !== owner || account?.usage === 'only') return
    if (isCommon) {
      this.decidedLimits.delete(keyId(key))
      return
    }
    this.sync.followChanges(nowMs)
    const [epoch, listings] = [this.sync.epochs.present, this.sync.peer(decider)?.listings]
    this.#setDecidedLimits(key, { name: state.rule.name, epoch, listings })
  }

  /** The key brings use from another counter, which its listing lacks. So the owner decides its next check. */
  onCarriedUse(state: RuleState, key: KeyHash): void {
    if (state.hasOvershoot) this.#setDecidedLimits(key, UNDECIDED)
  }

  #setDecidedLimits(key: KeyHash, limits: DecidedLimits): void {
    if (this.decidedLimits.size >= DECIDED_KEYS_MAX) this.decidedLimits.clear()
    this.decidedLimits.set(keyId(key), limits)
  }
}

/** Equal for equal limits and overshoots, in any order. */
function fingerprintOf(states: readonly RuleState[]): number {
  return states.reduce((sum, { rule }) => {
    const hasher = createRuleHasher({ hi: 0, lo: 0 }, JSON.stringify(rule.overshoot))
    return (sum + hasher.hash(limitsName(rule.name, rule.limits)).hi) >>> 0
  }, 0)
}
