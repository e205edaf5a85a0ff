import type { Replica } from '../../../../cluster/replica.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import type { Allotments } from '../allotments/allotments.ts'
import type { HeardRefusals } from '../fair/heard-refusals.ts'

/** The parts of a node that rules with `overshoot` use. */
export interface OvershootDependencies {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly allotments: Allotments
  readonly heardRefusals: HeardRefusals
}

export function ownsKey({ membership }: Replica, hashHi: number): boolean {
  return membership.placement.owner(hashHi) === membership.self.id
}
