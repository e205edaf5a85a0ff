import type { BackendCheck, Recollection } from '../limiter/check.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import type { AnswerBuilder } from './answer-builder.ts'
import type { DecidingNode } from './decide-key.ts'
import { estimateKey } from './key-estimate.ts'
import type { RemoteDecisionCache } from './remote-decision-cache.ts'

/** What this node knows about a check without asking another node. Takes no tokens. */
export function recall(
  { replica, modifiers, leases }: DecidingNode,
  remoteDecisions: RemoteDecisionCache,
  answerBuilder: AnswerBuilder,
  state: RuleState,
  { key: text, cost }: BackendCheck,
  nowMs: number,
): Recollection {
  const { membership, regions } = replica
  if (membership.placement.members.length < 2) return undefined
  const key = state.hash(text)
  const owner = (state.isPerRegion ? regions : membership).placement.owner(key.hi)
  if (owner === undefined || owner === membership.self.id) {
    const { remaining } = estimateKey(replica, false, state, key, modifiers.percentOf(state), nowMs)
    return cost > 0 && (remaining ?? cost) < cost ? 'lacks_room' : undefined
  }
  const check = { action: 'check', state, key, cost, owner } as const
  if (cost > 0 && leases.has(state, key, nowMs)) return undefined
  const cached = remoteDecisions.recall(check, nowMs)
  if (typeof cached !== 'object') return cached
  return answerBuilder.build(check, cached.decision, 'cache', nowMs, undefined, cached.isInexact)
}
