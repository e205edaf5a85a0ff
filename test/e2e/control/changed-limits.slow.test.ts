import { beforeAll, describe, expect, test } from 'vitest'
import {
  ANSWERS_AROUND_RESTART,
  type Answers,
  answersTo,
  getSmallerLimit,
  getTemporaryLimit,
  halvedLimits,
  limitOf,
  MAIN_VARIANTS,
  startCustomers,
  TEMPORARY_USES,
  temporaryLimits,
  useAroundRestart,
} from '../../support/limits/changed-limits.ts'
import { onNewNodes } from '../../support/processes/lasting-cluster.ts'

// Limits change on three real nodes. Each limit counts everything that a customer has used. All
// customers of a group are served at the same time; the tests compare what they were answered.

describe('a customer who has used 29 of 30 tokens and gets 3 in 2 s', () => {
  // A calendar has no window that is shorter than a minute.
  const variants = MAIN_VARIANTS.filter(({ algorithm }) => algorithm !== 'calendar')
  let answers: Answers
  beforeAll(async () => {
    answers = await onNewNodes(async (cluster) => {
      const [customers, seen] = await startCustomers(cluster, variants, ({ algorithm }) => ({
        before: [limitOf(algorithm, 30, 'd')],
        after: [limitOf(algorithm, 3, '2s')],
      }))
      await getSmallerLimit(customers, seen, [2_300, 6_000])
      return seen
    })
  })

  test.each(variants)('is admitted after each pause: $source, $algorithm', (variant) => {
    const admitted = { allowed: true, limit: 3, remaining: 2 }
    const used = { allowed: true, limit: 30, remaining: 1 }
    expect(answers.of(variant)).toMatchObject([used, admitted, admitted])
  })
})

describe('a customer with 5/s and 20/d who gets 50/s for a while', () => {
  let answers: Answers
  beforeAll(async () => {
    answers = await onNewNodes(async (cluster) => {
      const keys = TEMPORARY_USES.map(({ key }) => key)
      const [customers, seen] = await startCustomers(cluster, MAIN_VARIANTS, temporaryLimits, keys)
      await getTemporaryLimit(customers, seen)
      return seen
    })
  })

  test.each(MAIN_VARIANTS)('gets no more than 20 on this day: $source, $algorithm', (variant) => {
    for (const use of TEMPORARY_USES) {
      const seen = answers.of(variant, use.key)
      expect(seen.slice(0, -4).every(({ allowed }) => allowed)).toBe(true)
      expect(seen.slice(-4), use.key).toMatchObject(answersTo(use))
    }
  })
})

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
