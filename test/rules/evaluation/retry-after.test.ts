import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Answer, CheckRequest, CounterAdjustment } from '../../../src/core/limiter/check.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { CounterEvaluator } from '../../support/core/counter-evaluator.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

const LIMITS = [
  { rate: '6/m', burst: 6 },
  { rate: '6/m', burst: 10 },
  { rate: '6/m', algorithm: 'leaky-bucket' },
  { rate: '6/m', algorithm: 'sliding-window' },
  { rate: '6/m', algorithm: 'fixed-window' },
  { rate: '6/m', algorithm: 'fixed-window', opens: 'first-hit' },
  { rate: '6/minute' },
  { algorithm: 'concurrency', count: 6, expires: '1m' },
]

const rule = fc.record(
  {
    limits: fc.uniqueArray(fc.constantFrom(...LIMITS), { minLength: 1, maxLength: 2 }),
    drain_on_deny: fc.boolean(),
    block: fc.constantFrom('3s', '20s', '10m'),
  },
  { requiredKeys: ['limits'] },
)
const steps = fc.array(
  fc.record({ cost: fc.integer({ min: 1, max: 6 }), afterMs: fc.constantFrom(0, 7, 2_500, 9_000) }),
  { minLength: 2, maxLength: 12 },
)

/** Returns a node after these checks, and its last answer. Every call gives the same state. */
function play(fields: object, checks: readonly { cost: number; afterMs: number }[]) {
  const node = new MemoryNode(parseRulesValue([{ name: 'a', ...fields }]))
  let answer: RuleAnswer | undefined
  for (const { cost, afterMs } of checks) {
    node.nowMs += afterMs
    answer = node.check({ rule: 'a', key: 'k', cost }) as RuleAnswer
  }
  return answer as RuleAnswer
}

test('every refusal has the exact time after which the same check is allowed', async () => {
  await fc.assert(
    fc.property(rule, steps, (fields, checks) => {
      const { allowed, retryAfterMs } = play(fields, checks)
      fc.pre(!allowed)
      const { cost } = checks.at(-1) as { cost: number }
      const retryAt = (afterMs: number) => play(fields, [...checks, { cost, afterMs }]).allowed
      expect([retryAt(retryAfterMs - 1), retryAt(retryAfterMs)]).toEqual([false, true])
    }),
    { numRuns: sampledRuns(300) },
  )
})

test.each([
  ['20s', 48_000],
  ['10m', 600_000],
])('also if another node decides: a block of %s', async (block, retryAfterMs) => {
  const node = new MemoryNode(
    parseRulesValue([
      { name: 'a', limits: [{ rate: '5/m' }] },
      {
        name: 'blocks',
        limits: [{ rate: `1/${block}`, algorithm: 'fixed-window', opens: 'first-hit' }],
      },
    ]),
  )
  /** Decides in the order in which it is asked. */
  const remote = {
    check: async (request: CheckRequest) => node.check({ ...request, limits: undefined }) as Answer,
    adjust: async (action: CounterAdjustment, { rule, key, cost }: CheckRequest) => {
      if (action !== 'drain') return node.adjust(action, { rule, key, cost }) as Answer
      const { remaining } = node.check({ rule, key, cost: 0 }) as Answer
      return node.check({ rule, key, cost: remaining }) as Answer
    },
  }
  const checks = new CounterEvaluator(remote, new Map([['a', { drains: true, block: 'blocks' }]]))
  await checks.check({ rule: 'a', key: 'k', cost: 2 })
  const refusal = { allowed: false, remaining: 0, retryAfterMs }
  expect(await checks.check({ rule: 'a', key: 'k', cost: 4 })).toMatchObject(refusal)
  expect(await checks.check({ rule: 'a', key: 'k', cost: 4 })).toMatchObject(refusal)
})
