import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { withInternalRules } from '../../../src/core/limiter/adjustments/settlement.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { propertyRuns } from '../../support/property-runs.ts'

// A question is a check with cost 0.

const BURST_MIN = 4
const ALGORITHMS = [
  { type: 'token-bucket' },
  { type: 'leaky-bucket' },
  { type: 'sliding-window' },
  { type: 'concurrency' },
  { type: 'fixed-window', opens: 'aligned' },
  { type: 'fixed-window', opens: 'first-hit' },
] as const

const anyLimit = fc
  .tuple(
    fc.constantFrom(...ALGORITHMS),
    fc.integer({ min: BURST_MIN, max: 12 }),
    fc.constantFrom(500, 2_000, 3_600_000),
  )
  .map(([algorithm, count, periodMs]): LimitPolicy => {
    return { rate: { count, periodMs }, burst: count, algorithm }
  })
const anyLimits = fc.array(anyLimit, { minLength: 1, maxLength: 3 })
const anySteps = fc.array(
  fc.record({
    action: fc.constantFrom('check', 'check', 'check', 'slot', 'refund', 'penalise', 'reset'),
    cost: fc.integer({ min: 1, max: BURST_MIN }),
    afterMs: fc.constantFrom(0, 0, 30, 400),
  }),
  { minLength: 8, maxLength: 20 },
)
type Steps = typeof anySteps extends fc.Arbitrary<infer Value> ? Value : never

function clusterWith(nodes: number, rule: Omit<Rule, 'name'>, percent = 100) {
  const cluster = settledCluster({ nodes, rules: withInternalRules([{ name: 'demo', ...rule }]) })
  for (const id of cluster.ids) cluster.node(id).modifiers.adapt(new Map([['demo', { percent }]]))
  const key = cluster.keyOwnedBy(cluster.ids[0] as NodeId)
  const asked = cluster.ids.at(-1) as NodeId
  const check = (cost: number, maxWaitMs?: number) => cluster.check(asked, { key, cost, maxWaitMs })
  return { cluster, key, asked, check }
}

/** `beforeStep` runs before and after the time passes. Returns the answers to the steps. */
function play(
  setup: ReturnType<typeof clusterWith>,
  steps: Steps,
  beforeStep: () => unknown = () => undefined,
): Answer[] {
  const { cluster, key, asked, check } = setup
  return steps.map(({ action, cost, afterMs }) => {
    beforeStep()
    cluster.advance(afterMs)
    beforeStep()
    if (action === 'check' || action === 'slot')
      return check(cost, action === 'slot' ? 5_000 : undefined)
    return cluster.adjust(asked, action, { key, cost })
  })
}

test('questions change no later answer', async () => {
  const anyPercent = fc.constantFrom(100, 100, 50)
  const property = fc.property(anyLimits, anyPercent, anySteps, (limits, percent, steps) => {
    const plain = clusterWith(1, { limits }, percent)
    const asking = clusterWith(1, { limits }, percent)
    expect(play(asking, steps, () => asking.check(0))).toEqual(play(plain, steps))
  })
  await fc.assert(property, { numRuns: propertyRuns(100) })
})

test('a question has the fewest tokens of all limits, and is refused only for a debt', async () => {
  const property = fc.property(anyLimits, anySteps, (limits, steps) => {
    const setup = clusterWith(1, { limits })
    const state = setup.cluster.node(setup.asked).limiter.rule('demo')
    play(setup, steps, () => {
      const { allowed, remaining } = setup.check(0)
      const used = state?.useOf(state.hash(setup.key), setup.cluster.nowMs) ?? []
      const left = Math.min(...limits.map(({ burst }, index) => burst - (used[index] as number)))
      expect({ allowed, remaining }).toEqual({ allowed: left >= 0, remaining: Math.max(0, left) })
    })
  })
  await fc.assert(property, { numRuns: propertyRuns(100) })
})

const bucket = (count: number, periodMs: number) => ({ rate: { count, periodMs }, burst: count })
const TWO_LIMITS = [bucket(200, 1_000), bucket(300, 3_600_000)]

test.for([
  ['leases', { leases: true }, 100, 'lease'],
  ['a lowered limit', {}, 30, 'owner'],
] as const)('with %s, the tokens that a question reports can be taken', (row) => {
  const [, more, percent, decidedBy] = row
  const { cluster, check } = clusterWith(3, { limits: TWO_LIMITS, ...more }, percent)
  cluster.advance(2_000)
  const deciders = new Set<string>()
  let refusals = 0
  for (let step = 0; step < 200; step++) {
    const cost = 1 + (step % 3)
    const { allowed, remaining } = check(0)
    const answer = check(cost)
    if (allowed && remaining >= cost) expect(answer.allowed).toBe(true)
    if (!answer.allowed) refusals++
    deciders.add(answer.decidedBy)
    cluster.advance(2)
  }
  expect(refusals).toBeGreaterThan(0)
  expect(deciders).toContain(decidedBy)
})
