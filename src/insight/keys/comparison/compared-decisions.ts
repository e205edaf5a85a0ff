import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'
import type { Pair, PairCounts } from '../../../telemetry/metrics/comparison-metrics.ts'

/** The fields of an answer that explain a difference. */
export type ComparedAnswer = Pick<
  RuleAnswer,
  'rule' | 'allowed' | 'reason' | 'shadowed' | 'limit' | 'remaining'
>

export function noPairs(): PairCounts {
  return { bothAllow: 0, bothDeny: 0, onlyWeirDenies: 0, onlyOtherDenies: 0 }
}

/** `weirDenies` is also true if a rule in shadow mode would refuse the check. */
export function pairOf(weirDenies: boolean, otherDenies: boolean): Pair {
  if (weirDenies) return otherDenies ? 'bothDeny' : 'onlyWeirDenies'
  return otherDenies ? 'onlyOtherDenies' : 'bothAllow'
}
