import { beforeAll, describe, expect, test } from 'vitest'
import { environmentMissing } from '../../chaos/environment.ts'
import {
  ALGORITHMS,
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
  useDuringSplit,
  type Variant,
} from '../../support/limits/changed-limits.ts'
import { LIMIT_SOURCES, MARKER } from '../../support/limits/limit-sources.ts'
import { mainCases } from '../../support/main-cases.ts'
import { onNewNodes } from '../../support/processes/lasting-cluster.ts'

// Limits change on three real nodes: every source with every algorithm, new owners,
// killed clusters, and network splits.

const KEYS = TEMPORARY_USES.map(({ key }) => key)
const NAMES = ['n1', 'n2', 'n3'] as const
const SIGNALS = ['SIGKILL', 'SIGTERM'] as const

describe('a customer who has used 29 of 30 tokens and gets 3 in 60 s', () => {
  let answers: Answers
  beforeAll(async () => {
    answers = await onNewNodes(async (cluster) => {
      const [customers, seen] = await startCustomers(cluster, MAIN_VARIANTS, ({ algorithm }) => ({
        before: [limitOf(algorithm, 30, 'd')],
        after: [limitOf(algorithm, 3, '60s')],
      }))
      await getSmallerLimit(customers, seen, [70_000, 70_000], (pause) => {
        return pause === 0 ? seen.add(0) : Promise.resolve()
      })
      return seen
    })
  })

  test.each(MAIN_VARIANTS)('waits, and is then free: $source, $algorithm', (variant) => {
    const [, changed, ...later] = answers.of(variant)
    // A window of the clock or the calendar may end at any time.
    const isAligned = ['aligned', 'calendar'].includes(variant.algorithm)
    expect(changed).toMatchObject(isAligned ? { limit: 3 } : { limit: 3, remaining: 0 })
    const admitted = { allowed: true, limit: 3, remaining: 2 }
    expect(later).toMatchObject([admitted, admitted])
  })
})

describe.each(mainCases(2, ALGORITHMS))('limits of each source: %s', (algorithm) => {
  const variants = LIMIT_SOURCES.map((source) => ({ source, algorithm }))

  test('a temporary limit adds nothing to the day', async () => {
    await onNewNodes(async (cluster) => {
      const [customers, answers] = await startCustomers(cluster, variants, temporaryLimits, KEYS)
      await getTemporaryLimit(customers, answers)
      for (const [variant, use] of pairs(variants, TEMPORARY_USES)) {
        const seen = answers.of(variant, use.key).slice(-4)
        expect.soft(seen, `${variant.source} ${use.key}`).toMatchObject(answersTo(use))
      }
    })
  })

  test('what was used is still used when all nodes were killed', async () => {
    await onNewNodes(async (cluster) => {
      const [customers, answers] = await startCustomers(cluster, variants, halvedLimits)
      await useAroundRestart(customers, answers, async () => {
        await cluster.nextSnapshots()
        await cluster.restart('SIGKILL')
      })
      for (const variant of variants) {
        expect.soft(answers.of(variant), variant.source).toMatchObject(ANSWERS_AROUND_RESTART)
      }
    })
  })
})

test('what was used is still used if the rules file changes while no node runs', async () => {
  const inFile = ['rule', 'override', 'tier']
  const variants = pairs(inFile, ALGORITHMS).map(([source, algorithm]) => ({ source, algorithm }))
  await onNewNodes(async (cluster) => {
    const [customers, answers] = await startCustomers(cluster, variants, halvedLimits)
    await answers.add(7)
    await cluster.restart('SIGTERM', () => cluster.writeRules(customers.fileWith(true)))
    for (const cost of [0, 43, 1]) await answers.add(cost)
    for (const variant of variants) {
      const seen = answers.of(variant).slice(1)
      const expected = ANSWERS_AROUND_RESTART.slice(2)
      expect.soft(seen, `${variant.source} ${variant.algorithm}`).toMatchObject(expected)
    }
  })
})

describe.each(mainCases(1, SIGNALS))('each owner ends by %s', (signal) => {
  test('a customer with a smaller limit is admitted after each pause', async () => {
    const variants = MAIN_VARIANTS.filter(({ algorithm }) => algorithm !== 'calendar')
    await onNewNodes(async (cluster) => {
      const [customers, answers] = await startCustomers(cluster, variants, ({ algorithm }) => ({
        before: [limitOf(algorithm, 30, 'd')],
        after: [limitOf(algorithm, 3, '2s')],
      }))
      // The limit is free after 2 s and one slice of 256 ms.
      await getSmallerLimit(customers, answers, [2_300, 2_300, 2_300], (pause) => {
        return cluster.replaceOwner(NAMES[pause] as string, signal, MARKER)
      })
      const admitted = { allowed: true, limit: 3, remaining: 2 }
      for (const variant of variants) {
        const seen = answers.of(variant).slice(1)
        const name = `${variant.source} ${variant.algorithm}`
        expect.soft(seen, name).toMatchObject([admitted, admitted, admitted])
      }
    })
  })

  test('a temporary limit adds nothing to the day', async () => {
    await onNewNodes(async (cluster) => {
      const change = [cluster, MAIN_VARIANTS, temporaryLimits, KEYS] as const
      const [customers, answers] = await startCustomers(...change)
      await getTemporaryLimit(customers, answers, {
        changed: () => cluster.replaceOwner('n1', signal, MARKER),
        used: () => cluster.replaceOwner('n2', signal, MARKER),
        takenBack: () => cluster.replaceOwner('n3', signal, MARKER),
      })
      for (const [variant, use] of pairs(MAIN_VARIANTS, TEMPORARY_USES)) {
        const seen = answers.of(variant, use.key).slice(-4)
        const name = `${variant.source} ${variant.algorithm} ${use.key}`
        expect.soft(seen, name).toMatchObject(answersTo(use))
      }
    })
  })
})

const POLICIES = ['fair', 'share', 'open', 'closed'] as const
test.for(mainCases(1, POLICIES))(
  'a network split adds nothing to the day: %s',
  async (onPartition, { skip }) => {
    const missing = environmentMissing('proxied')
    skip(missing !== undefined, missing)
    await onNewNodes(async (cluster) => {
      const limits = (variant: Variant) => ({ ...temporaryLimits(variant), onPartition })
      const start = [cluster, MAIN_VARIANTS, limits, undefined, 'proxied'] as const
      const [customers, answers] = await startCustomers(...start)
      await useDuringSplit(cluster, customers, answers)
      for (const variant of MAIN_VARIANTS) {
        const seen = answers.of(variant).slice(-3)
        expect.soft(seen, `${variant.source} ${variant.algorithm}`).toMatchObject([
          { limit: 20, remaining: 3 },
          { allowed: true, limit: 20, remaining: 0 },
          { allowed: false, limit: 20, remaining: 0 },
        ])
      }
    })
  },
)

function pairs<A, B>(first: readonly A[], second: readonly B[]): readonly (readonly [A, B])[] {
  return first.flatMap((one) => second.map((other) => [one, other] as const))
}
