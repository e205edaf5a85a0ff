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
import { adjustWithShare, decideWithShare, type LimitShare } from './limit-share.ts'
import type { ModifierSource } from './modifier-source.ts'
import type { Overshoot } from './overshoot/overshoot.ts'

/** The parts of a node that take part in a decision. */
export interface DecidingNode {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly heardRefusals: HeardRefusals
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly overshoot: Overshoot
}

/** Decides as the owner of the key or in its place, for this node's client or for a peer. */
export function decideKey(
  node: DecidingNode,
  state: RuleState,
  key: KeyHash,
  check: CountedCheck | InFlightCheck,
  share: LimitShare,
  nowMs: number,
): Decision {
  const { action, cost, account } = check
  const overshoot = state.hasOvershoot ? node.overshoot : undefined
  overshoot?.lister.formerLimits.record(state, key)
  const unchanged = account && openAccount(state, key, check, account, nowMs)
  if (unchanged !== undefined) return unchanged
  if (state.isFair && action === 'check' && cost > 0) {
    const refusal = node.heardRefusals.refusalOf(state, key, nowMs)
    if (refusal !== undefined && !node.replica.replicaSets.hasCounts(key.hi, nowMs)) return refusal
    const forMs = check.atLimitForMs ?? node.heardRefusals.atLimitForMs(state, key, nowMs)
    if (forMs !== undefined) adoptRefusal(state, key, nowMs + forMs, share.limit, nowMs)
  } else if (action === 'reset' || action === 'refund') node.heardRefusals.remove(keyId(key))
  const modifiers = node.modifiers.ofDecision(state, key, check.modifiers, share)
  overshoot?.owner.beforeDecision(state, key, action, cost, nowMs)
  const waitedMs = state.isFair && modifiers === undefined ? check.waitedMs : undefined
  const usual =
    action === 'check'
      ? (node.allotments.decideAtOwner(state, key, check, share, nowMs) ??
        (waitedMs ? admitDelayed(state, key, cost, waitedMs, nowMs) : undefined) ??
        decideWithShare(state, key, cost, share, nowMs, modifiers))
      : adjustWithShare(state, action, key, check, share, nowMs, modifiers)
  const takesTokens = action === 'check' && cost > 0
  const isPlain = takesTokens && modifiers === undefined && share.limit.type === 'unpartitioned'
  const decision =
    overshoot && isPlain ? overshoot.owner.keepWord(state, key, cost, usual, nowMs) : usual
  if (action !== 'check') node.allotments.onAdjustment(state, key, check, nowMs)
  if (state.isFair)
    recordDecision(node.heardRefusals.gossip, state, key, check, decision, share.limit, nowMs)
  overshoot?.lister.afterDecision(state, key, cost, decision, nowMs)
  if (takesTokens) overshoot?.lister.giveWord(state, key, decision, nowMs)
  return decision
}
