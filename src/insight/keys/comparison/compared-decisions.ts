import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'

/** What Weir and the other limiter decided about the same checks. */
export const PAIRS = ['bothAllow', 'bothDeny', 'onlyWeirDenies', 'onlyOtherDenies'] as const
export type Pair = (typeof PAIRS)[number]
export type PairCounts = Record<Pair, number>

/** The parts of an answer that explain a difference. */
export type ComparedAnswer = Pick<
  RuleAnswer,
  'rule' | 'allowed' | 'reason' | 'shadowed' | 'limit' | 'remaining'
>

export function noPairs(): PairCounts {
  return { bothAllow: 0, bothDeny: 0, onlyWeirDenies: 0, onlyOtherDenies: 0 }
}

/** `weirDenies` also if a rule in shadow mode would refuse the check. */
export function pairOf(weirDenies: boolean, otherDenies: boolean): Pair {
  if (weirDenies) return otherDenies ? 'bothDeny' : 'onlyWeirDenies'
  return otherDenies ? 'onlyOtherDenies' : 'bothAllow'
}
