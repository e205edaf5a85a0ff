import type { Replica } from '../../../../cluster/replica.ts'
import type { Answer } from '../../limiter/check.ts'
import { inRegionBy } from '../answer-builder.ts'
import type { CountedCheck } from '../counted-check.ts'
import type { OwnerWay, OwnerWayDependencies } from '../owner/owner-way.ts'
import type { PendingAnswer } from '../pending-checks.ts'
import type { Way } from '../way.ts'
import type { Allotments } from './allotments.ts'

interface RegionWayDependencies extends Omit<OwnerWayDependencies, 'remoteDecisions'> {
  readonly replica: Replica
  readonly allotments: Allotments
  readonly ownerWay: Pick<OwnerWay, 'decideHere'>
}

/**
 * One node of each region is the holder of a key. With `regions: each` it decides by the region's own
 * counts, and with `regions: lease` by the region's allotment.
 */
export class RegionWay implements Way {
  readonly #dependencies: RegionWayDependencies
  readonly #next: Way

  constructor(dependencies: RegionWayDependencies, next: Way) {
    this.#dependencies = dependencies
    this.#next = next
  }

  answer(check: CountedCheck): Answer | PendingAnswer {
    const { replica, allotments, ownerWay, answerBuilder, pendingChecks } = this.#dependencies
    const { state, key, cost, owner, askedMs: nowMs } = check
    const isForAllotment = allotments.isForRegion(state, check) && replica.regions.isRemote(owner)
    if (!isForAllotment && !state.isPerRegion) return this.#next.answer(check)
    const holder = replica.isFull ? 'self' : replica.holder(key.hi, nowMs)
    const purpose = isForAllotment ? 'allotment' : 'counter'
    if (holder !== 'self') return pendingChecks.forward(holder, check, [], purpose)
    if (!isForAllotment)
      return ownerWay.decideHere(check, inRegionBy(replica.membership.self.id, check))
    const decision = allotments.decide(state, key, cost, nowMs)
    return decision
      ? answerBuilder.build(check, decision, 'region', nowMs)
      : this.#next.answer(check)
  }
}
