import { limitFraction } from '../../../../cluster/partition/partition-policy.ts'
import type { Placement } from '../../../../cluster/ring/placement.ts'
import { type NodeId, sortedIndexOf } from '../../../../crdt/node-id.ts'
import type { BackendCheck } from '../../limiter/check.ts'
import type { Decision } from '../../limiter/decision.ts'
import { createRuleHasher, type KeyHash, keyId } from '../../limiter/key-hash.ts'
import { commonStates, farKeyDecision } from '../../limiter/overshoot/nearness.ts'
import { limitsName } from '../../limiter/tables/limits-name.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { asksForUsage } from '../account.ts'
import { limitShare } from '../limit-share.ts'
import type { CountedCheck } from '../pending-checks.ts'
import type { RemoteCheck } from '../remote-decision-cache.ts'
import { type OvershootDependencies, OvershootOwner } from './overshoot-owner.ts'
import { OvershootSync } from './overshoot-sync.ts'

type Candidate = Pick<CountedCheck, 'state' | 'key' | 'cost' | 'owner' | 'hasOwnLimits'>

/** With more keys in `#decidedLimits`, it begins again. Each of them then costs one more forward. */
const DECIDED_KEYS_MAX = 65_536

/**
 * Rules with `overshoot`: while a key is far from its limits, the asked node admits at once, and reports
 * that to the owner later. It never holds more unacknowledged tokens of a key than its cap, and the caps
 * of all nodes add up to the overshoot. docs/internals/proofs.md derives the bound from that.
 */
export class Overshoot {
  readonly owner: OvershootOwner
  readonly sync: OvershootSync
  readonly #dependencies: OvershootDependencies
  /** The names of the limits by which owners judge keys that they have not decided yet. */
  #commonLimits: ReadonlySet<string> = new Set()
  /**
   * By `keyId`: the other limits under which the owner has decided a key for this node, in this epoch. So
   * new limits of a key apply to its next check.
   */
  readonly #decidedLimits = new Map<number, string>()
  #knownChanges = 0
  /** By `keyId`: the last adjustment, while it is on its way. Checks follow it to the owner. */
  readonly #adjustments = new Map<number, CountedCheck>()

  constructor(dependencies: OvershootDependencies) {
    this.#dependencies = dependencies
    this.owner = new OvershootOwner(dependencies)
    this.sync = new OvershootSync(dependencies.replica, this.owner)
    this.onRulesChanged()
  }

  onRulesChanged(): void {
    const { limiter } = this.#dependencies
    const states = limiter.rules.flatMap(({ rule }) => {
      const tables = rule.overshoot && limiter.tablesOf(rule.name)
      return tables ? commonStates(tables) : []
    })
    this.#commonLimits = new Set(states.map(({ rule }) => rule.name))
    this.sync.rules = states.length === 0 ? undefined : fingerprintOf(states)
  }

  /** Undefined if the owner has to decide. */
  admit(check: CountedCheck): Decision | undefined {
    const { state, key, cost, owner, askedMs: admittedMs } = check
    if (check.modifiers !== undefined || !this.#mayAdmit(check, admittedMs)) return undefined
    const { sync } = this
    const billingDay = check.account?.billingDay
    sync.hold(owner, {
      rule: state.rule.name,
      key,
      cost,
      admittedMs,
      billingDay,
      epoch: sync.epoch,
      ruleWithLimits: state.nameWithLimits(),
    })
    return farKeyDecision(state, sync.heldTokens(keyId(key)), billingDay, admittedMs)
  }

  /** Whether `admit` would admit this request. */
  wouldAdmit(state: RuleState, key: KeyHash, request: BackendCheck, nowMs: number): boolean {
    const { cost, needsOwner, maxWaitMs } = request
    if (state.overshoot === 0 || needsOwner || maxWaitMs !== undefined || asksForUsage(request))
      return false
    const owner = this.#dependencies.replica.membership.placement.owner(key.hi)
    const hasOwnLimits = request.limits !== undefined
    return owner !== undefined && this.#mayAdmit({ state, key, cost, owner, hasOwnLimits }, nowMs)
  }

  #mayAdmit(check: Candidate, nowMs: number): boolean {
    const { state, key, cost, owner } = check
    if (state.overshoot === 0 || cost === 0) return false
    const { replica } = this.#dependencies
    const { placement, self } = replica.membership
    const id = keyId(key)
    this.sync.followChanges()
    return (
      this.sync.isPermitted(owner, id) &&
      this.sync.heldTokens(id) + cost <= capOf(self.id, check, placement) &&
      !this.#adjustments.has(id) &&
      this.#ownerKnowsLimits(check, id) &&
      limitFraction(limitShare(replica, state, self.id, nowMs).limit) === 1 &&
      replica.canDecide(nowMs, key.hi)
    )
  }

  #ownerKnowsLimits(check: Candidate, id: number): boolean {
    const decided = this.#presentDecidedLimits().get(id)
    return decided === undefined ? this.#hasCommonLimits(check) : decided === check.state.rule.name
  }

  /** Limits of a single key may equal those of the rule. The key may still bring use from another counter. */
  #hasCommonLimits({ state: { rule }, hasOwnLimits }: Candidate): boolean {
    return this.#commonLimits.has(rule.name) && (!hasOwnLimits || rule.tierLimits !== undefined)
  }

  onForward(check: CountedCheck): void {
    const { action, state, key } = check
    if (state.overshoot > 0 && action !== 'check') this.#adjustments.set(keyId(key), check)
  }

  /** A forward has its answer. The near keys of the decider have arrived before it. */
  onAnswer(check: CountedCheck, decider: NodeId): void {
    const { action, state, key, account } = check
    if (state.overshoot === 0) return
    if (this.#adjustments.get(keyId(key)) === check) this.#adjustments.delete(keyId(key))
    const owner = this.#dependencies.replica.membership.placement.owner(key.hi)
    if (action !== 'check' || decider !== owner || account?.usage === 'only') return
    const { name } = state.rule
    this.sync.followChanges()
    if (this.#hasCommonLimits(check)) this.#decidedLimits.delete(keyId(key))
    else this.#presentDecidedLimits().set(keyId(key), name)
  }

  #presentDecidedLimits(): Map<number, string> {
    const { changes } = this.sync
    if (changes !== this.#knownChanges || this.#decidedLimits.size > DECIDED_KEYS_MAX)
      this.#decidedLimits.clear()
    this.#knownChanges = changes
    return this.#decidedLimits
  }
}

/**
 * The tokens of a key that a node may hold. All members but the owner divide the overshoot, and the key
 * selects which of them get the remainder. With 5 tokens and 4 members, the caps are 2, 2 and 1.
 */
function capOf(
  node: NodeId,
  { state, key, owner }: Pick<RemoteCheck, 'state' | 'key' | 'owner'>,
  { members }: Placement,
): number {
  const [index, ownerIndex] = [sortedIndexOf(members, node), sortedIndexOf(members, owner)]
  if (members[index] !== node) return 0
  const holders = members.length - 1
  const rank = ((index > ownerIndex ? index - 1 : index) + (key.lo >>> 2)) % holders
  return Math.floor((state.overshoot + rank) / holders)
}

/** Equal for equal limits and overshoots, in any order. */
function fingerprintOf(states: readonly RuleState[]): number {
  return states.reduce((sum, { rule }) => {
    const hasher = createRuleHasher({ hi: 0, lo: 0 }, JSON.stringify(rule.overshoot))
    return (sum + hasher.hash(limitsName(rule.name, rule.limits)).hi) >>> 0
  }, 0)
}
