import { afterEach, describe, expect, test, vi } from 'vitest'
import { ORACLES } from '../../../sim/checkers/all.ts'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import type { LimitChange } from '../../../sim/engine/workload/individual-limits.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import { RuleTables } from '../../../src/core/limiter/tables/rule-tables.ts'
import { FIRST_HIT, limitBy, policyOf, SLIDING } from '../../support/core/policies.ts'
import { EXPERIMENT, FLOOD } from './stage.ts'

afterEach(() => vi.restoreAllMocks())

const bucket = (count: number, burst = count) => policyOf(count, 1_000, burst)

/** The hot key gets the next limits every two seconds. */
function experimentOf(...limits: readonly LimitChange['limits'][]): Experiment {
  const safetyMs = limits.length * 2_000
  return {
    ...EXPERIMENT,
    rules: EXPERIMENT.rules.map((rule) => ({ ...rule, acceptsLimits: true })),
    workload: [{ ...FLOOD, untilMs: safetyMs }],
    limitChanges: limits.map((one, turn) => {
      return { atMs: turn * 2_000, rule: 'demo', key: 'hot', limits: one }
    }),
    safetyMs,
  }
}

describe('a key whose limits change in a healthy cluster', () => {
  test.each<[string, readonly LimitChange['limits'][]]>([
    ['to more and fewer tokens', ['rule', [bucket(300)], [bucket(20)], [bucket(25, 50)]]],
    ['between algorithms', [[limitBy(SLIDING, 50, 1_000)], [bucket(80)], [bucket(9), bucket(80)]]],
    ['of a window', [[limitBy(FIRST_HIT, 200, 5_000)], [limitBy(FIRST_HIT, 300, 5_000)], 'rule']],
    ['to 0 and back', [[bucket(50)], 'blocked', [bucket(50)]]],
  ])('%s violates no invariant', (_, limits) => {
    const { result } = runWithBound(experimentOf(...limits), ORACLES)
    expect(result.violations).toEqual([])
    expect(result.keys[0]?.admitted).toBeGreaterThan(100)
  })

  test('must not get its tokens in use back', () => {
    vi.spyOn(RuleTables.prototype, 'claim').mockImplementation((store) => store)
    const { result } = runWithBound(experimentOf([bucket(100)], [bucket(10, 100)]), ORACLES)
    expect(result.violations.map(({ oracle }) => oracle)).toContain('bounded overshoot')
  })

  test('must be decided by the new limits', () => {
    const { state } = RuleTables.prototype
    let first: ReturnType<typeof state>
    vi.spyOn(RuleTables.prototype, 'state').mockImplementation(function (this: RuleTables, limits) {
      first ??= state.call(this, limits)
      return first
    })
    const { result } = runWithBound(experimentOf([bucket(100)], [bucket(10)]), ORACLES)
    expect(result.violations.map(({ oracle }) => oracle)).toContain('bounded overshoot')
  })
})
