import type { Replica } from '../../../cluster/replica.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import type { Decision } from '../limiter/decision.ts'
import { admitDelayed } from '../limiter/fair/delayed-check.ts'
import { type KeyHash, keyId } from '../limiter/key-hash.ts'
import type { Limiter } from '../limiter/limiter.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { openAccount } from './account.ts'
import type { Allotments } from './allotments/allotments.ts'
import type { CountedCheck } from './counted-check.ts'
import { adoptRefusal, recordDecision } from './fair/fair-share.ts'
import type { HeardRefusals } from './fair/heard-refusals.ts'
import type { HeldLeases } from './leases/held-leases.ts'
import { adjustWithShare, decideWithShare, type LimitShare } from './limit-share.ts'
import type { ModifierSource } from './modifier-source.ts'
import type { Overshoot } from './overshoot/overshoot.ts'

type Check = CountedCheck | InFlightCheck

/** The parts of a node that take part in a decision. */
export interface DecidingNode {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly heardRefusals: HeardRefusals
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly overshoot: Overshoot
  readonly leases: HeldLeases
}

/** Decides as the owner of the key or in its place, for this node's client or for a peer. */
export function decideKey(
  node: DecidingNode,
  state: RuleState,
  key: KeyHash,
  check: Check,
  share: LimitShare,
  nowMs: number,
): Decision {
  const known = prepare(node, state, key, check, share, nowMs)
  if (known !== undefined) return known
  const decision = decide(node, state, key, check, share, nowMs)
  record(node, state, key, check, decision, share, nowMs)
  return decision
}

/** Brings the key up to date. Returns the decision if that is known without its limits. */
function prepare(
  { overshoot, heardRefusals, replica }: DecidingNode,
  state: RuleState,
  key: KeyHash,
  check: Check,
  share: LimitShare,
  nowMs: number,
): Decision | undefined {
  const { action, cost, account } = check
  if (state.hasOvershoot) {
    overshoot.sync.bookReportsOf(key, nowMs)
    overshoot.lister.formerLimits.record(state, key)
  }
  const unchanged = account && openAccount(state, key, check, account, nowMs)
  if (unchanged !== undefined) return unchanged
  if (state.isFair && action === 'check' && cost > 0) {
    const heard = heardRefusals.isEmpty ? undefined : heardRefusals
    const refusal = heard?.refusalOf(state, key, nowMs)
    if (refusal !== undefined && needsHeardRefusal(replica, key, nowMs)) return refusal
    const forMs = check.atLimitForMs ?? heard?.atLimitForMs(state, key, nowMs)
    if (forMs !== undefined) adoptRefusal(state, key, nowMs + forMs, share.limit, nowMs)
  } else if (action === 'reset' || action === 'refund') heardRefusals.remove(keyId(key))
  if (state.hasOvershoot) overshoot.owner.beforeDecision(state, key, action, cost, nowMs)
  return undefined
}

function decide(
  node: DecidingNode,
  state: RuleState,
  key: KeyHash,
  check: Check,
  share: LimitShare,
  nowMs: number,
): Decision {
  const { action, cost } = check
  const modifiers = node.modifiers.ofDecision(state, key, check.modifiers, share)
  if (action !== 'check') return adjustWithShare(state, action, key, check, share, nowMs, modifiers)
  const waitedMs = state.isFair && modifiers === undefined ? check.waitedMs : undefined
  const decision =
    node.allotments.decideAtOwner(state, key, check, share, nowMs) ??
    (waitedMs ? admitDelayed(state, key, cost, waitedMs, nowMs) : undefined) ??
    decideWithShare(state, key, cost, share, nowMs, modifiers)
  if (!state.hasOvershoot || decision.type === 'allowed') return decision
  const isPlain = cost > 0 && modifiers === undefined && share.limit.type === 'unpartitioned'
  return isPlain ? node.overshoot.owner.keepWord(state, key, cost, decision, nowMs) : decision
}

/** Tells the parts that keep something about the key. */
function record(
  { allotments, heardRefusals, overshoot }: DecidingNode,
  state: RuleState,
  key: KeyHash,
  check: Check,
  decision: Decision,
  share: LimitShare,
  nowMs: number,
): void {
  const { action, cost } = check
  if (action !== 'check') allotments.onAdjustment(state, key, check, nowMs)
  // An admission by the whole limit says nothing about a refusal or a recovery.
  const isPlain = action === 'check' && decision.type === 'allowed' && share.limit.type !== 'fair'
  if (state.isFair && !isPlain)
    recordDecision(heardRefusals.gossip, state, key, check, decision, share.limit, nowMs)
  if (!state.hasOvershoot) return
  overshoot.lister.afterDecision(state, key, cost, decision, nowMs)
  if (action === 'check' && cost > 0) overshoot.lister.giveWord(state, key, decision, nowMs)
}

/** A node that has never been in the ring may be refused for a clock by which all counts have expired. */
function needsHeardRefusal(
  { membership, replicaSets }: Replica,
  key: KeyHash,
  nowMs: number,
): boolean {
  return !membership.hasJoined(membership.self.id) || !replicaSets.hasCounts(key.hi, nowMs)
}
