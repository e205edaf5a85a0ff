import { expect, test } from 'vitest'
import { honestCustomersUnder } from '../../../sim/checkers/limits/honest-customers.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { drawHonestExperiment } from '../../../sim/swarm/draw-fair.ts'
import type { OnPartition } from '../../../src/core/limiter/policy.ts'

function refusesUnder(onPartition: OnPartition, seed: number, nodes: number): boolean {
  const drawn = drawHonestExperiment(seed, nodes, 24_000)
  const experiment = { ...drawn, rules: drawn.rules.map((rule) => ({ ...rule, onPartition })) }
  return runExperiment(experiment, [honestCustomersUnder(onPartition)]).violations.length > 0
}

test.for([
  { nodes: 3, seeds: [1, 2, 3, 4, 5, 6, 7, 8, 1_112] },
  { nodes: 12, seeds: [9, 10, 11, 12] },
])(
  'faults of $nodes nodes refuse honest customers under share, and not under fair',
  ({ nodes, seeds }) => {
    expect(seeds.filter((seed) => refusesUnder('fair', seed, nodes))).toEqual([])
    expect(seeds.some((seed) => refusesUnder('share', seed, nodes))).toBe(true)
  },
)
