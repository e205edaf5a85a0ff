import { comparisonStudy } from './comparison/comparison-study.ts'
import { overshootStudy } from './forecast/overshoot-forecast.ts'
import { partitionStudy } from './partition/partition-study.ts'
import { convergenceStudy } from './propagation/convergence-study.ts'
import { gossipStudy } from './propagation/gossip-study.ts'
import { scaleStudy } from './scale/scale-study.ts'
import type { Study } from './study.ts'

/** All studies, in the order of the list. */
export const STUDIES: readonly Study[] = [
  partitionStudy,
  convergenceStudy,
  overshootStudy,
  gossipStudy,
  scaleStudy,
  comparisonStudy,
]
