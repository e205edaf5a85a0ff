import { beforeAll, describe, expect, test } from 'vitest'
import {
  ANSWERS_AROUND_RESTART,
  type Answers,
  halvedLimits,
  MAIN_VARIANTS,
  startCustomers,
  useAroundRestart,
} from '../../support/limits/changed-limits.ts'
import { onNewNodes } from '../../support/processes/lasting-cluster.ts'

// Limits change on three real nodes. Each limit counts everything that a customer has used. All
// customers of a group are served at the same time; the tests compare what they were answered.

describe('a customer who has used 7 of 50 tokens when all nodes restart', () => {
  const others = MAIN_VARIANTS.filter(({ source }) => source === 'run-time-key').slice(1)
  const variants = [...MAIN_VARIANTS, ...others.map((one) => ({ ...one, source: 'rollout' }))]
  let answers: Answers
  beforeAll(async () => {
    answers = await onNewNodes(async (cluster) => {
      const [customers, seen] = await startCustomers(cluster, variants, halvedLimits)
      await useAroundRestart(customers, seen, () => cluster.restart('SIGTERM'))
      return seen
    })
  })

  test.each(variants)('has 43 left: $source, $algorithm', (variant) => {
    expect(answers.of(variant)).toMatchObject(ANSWERS_AROUND_RESTART)
  })
})
