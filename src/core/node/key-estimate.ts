import type { Replica } from '../../../cluster/replica.ts'
import type { KeyEstimate } from '../limiter/check.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'

/** `isPrepaid`: this node can admit without the owner. `percent`: how much of an adaptive limit applies. */
export function estimateKey(
  replica: Replica,
  isPrepaid: boolean,
  state: RuleState,
  hash: KeyHash,
  percent: number,
  nowMs: number,
): KeyEstimate {
  const { replicaSets, membership } = replica
  const decider = isPrepaid ? 'prepaid' : deciderOf(replica, state, hash)
  const hasCounts =
    decider === 'self' ||
    !membership.mode.isPartial ||
    replicaSets.replicas(hash.hi).includes(membership.self.id)
  if (!hasCounts) return { hash, remaining: undefined, decider }
  const used = state.exactUseOf(hash, nowMs)
  const left = state.rule.limits.map(
    ({ burst }, at) => (burst * percent) / 100 - (used[at] as number),
  )
  return { hash, remaining: Math.min(...left), decider }
}

function deciderOf(
  { membership, regions }: Replica,
  state: RuleState,
  { hi }: KeyHash,
): KeyEstimate['decider'] {
  const { id } = membership.self
  const owner = (state.isPerRegion ? regions : membership).placement.owner(hi) ?? id
  if (owner === id) return 'self'
  if (!regions.isRemote(owner)) return 'peer'
  return state.hasAllotments ? 'prepaid' : 'distant'
}
