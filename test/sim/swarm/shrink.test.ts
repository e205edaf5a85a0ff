import { describe, expect, test } from 'vitest'
import type { Fault } from '../../../sim/engine/faults/fault.ts'
import type { Correction } from '../../../sim/engine/workload/corrections.ts'
import type { LimitChange } from '../../../sim/engine/workload/individual-limits.ts'
import type { Flow } from '../../../sim/engine/workload/workload.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import { minimise, shrink } from '../../../sim/swarm/shrink.ts'
import { SETTLEMENT_RULE } from '../../../src/core/limiter/adjustments/settlement.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

describe('minimising a list of causes', () => {
  const causes = Array.from({ length: 40 }, (_, index) => index)

  test.each([[[7]], [[3, 31]], [[0, 13, 39]], [[10, 11, 12, 13, 14]]])('returns %j', (needed) => {
    const fails = (some: readonly number[]) => needed.every((cause) => some.includes(cause))
    expect(minimise(causes, fails)).toEqual(needed)
  })

  test('returns nothing if no cause is needed, and everything if all are', () => {
    expect(minimise(causes, () => true)).toEqual([])
    expect(minimise(causes, (some) => some.length === 40)).toBe(causes)
    expect(minimise([], () => true)).toEqual([])
  })

  test('returns causes that fail only together', () => {
    const fails = (some: readonly number[]) => some.filter((cause) => cause % 2 === 0).length >= 3
    expect(minimise(causes, fails)).toHaveLength(3)
  })
})

describe('shrinking an experiment', () => {
  const drawn = drawExperiment(12)

  test('keeps only the fault, the flow and the time that the failure needs', () => {
    const [needed] = drawn.faults.filter(({ type }) => type === 'pause' || type === 'kill')
    if (needed === undefined) throw new Error('the seed should draw a pause or a kill')
    const rule = drawn.workload[0]?.rule
    const smallest = shrink(
      drawn,
      ({ faults, workload, safetyMs }) =>
        faults.some(({ type }) => type === needed.type) &&
        workload.some((flow) => flow.rule === rule) &&
        safetyMs >= 2_000,
    )
    expect(smallest.faults.map(({ type }) => type)).toEqual([needed.type])
    expect(smallest.workload).toHaveLength(1)
    expect(smallest.rules.map(({ name }) => name)).toEqual([rule])
    expect(smallest.safetyMs).toBeLessThan(2_500)
    expect(smallest.network).toEqual({})
    expect(smallest.clockOffsetsMs).toBeUndefined()
  })

  test('keeps only the correction that the failure needs, with the rule for settlements', () => {
    const flow = drawn.workload[0] as Flow
    const corrections: Correction[] = [
      { type: 'refund', oneIn: 2, afterMs: { min: 0, max: 20 } },
      { type: 'settle', oneIn: 9, afterMs: { min: 0, max: 20 }, lapsesMs: 2_500 },
    ]
    const correcting = {
      ...drawn,
      rules: [...drawn.rules, SETTLEMENT_RULE],
      workload: [{ ...flow, corrections }],
    }
    const having = (type: Correction['type']) =>
      shrink(correcting, ({ workload }) =>
        workload.some((one) => one.corrections?.some((correction) => correction.type === type)),
      )
    expect(having('refund').workload[0]?.corrections).toEqual([corrections[0]])
    expect(having('refund').rules).not.toContainEqual(SETTLEMENT_RULE)
    expect(having('settle').workload[0]?.corrections).toEqual([corrections[1]])
    expect(having('settle').rules).toContainEqual(SETTLEMENT_RULE)
  })

  test('keeps only the change of limits that the failure needs', () => {
    const changes = [1_000, 2_000, 3_000].map((atMs): LimitChange => {
      return { atMs, rule: 'rule-1', key: `key-${atMs}`, limits: 'blocked' }
    })
    const smallest = shrink({ ...drawn, limitChanges: changes }, ({ limitChanges = [] }) =>
      limitChanges.some(({ key }) => key === 'key-2000'),
    )
    expect(smallest.limitChanges?.map(({ key }) => key)).toEqual(['key-2000'])
  })

  test('never returns an experiment that does not fail', () => {
    const fails = ({ faults, nodes }: typeof drawn) => faults.length % 2 === 1 || nodes === 5
    expect(fails(shrink(drawn, fails))).toBe(true)
  })

  test('stops after the maximum of runs, and returns the smallest one so far', () => {
    let tries = 0
    shrink(
      drawn,
      () => {
        tries += 1
        return tries % 3 === 0
      },
      25,
    )
    expect(tries).toBe(25)
  })

  test('returns the experiment unchanged if nothing can be removed', () => {
    expect(shrink(drawn, (smaller) => smaller === drawn)).toBe(drawn)
  })
})

test('shrinking keeps the rules that faults and changes of limits name', () => {
  const drawn = drawExperiment(12)
  const rules = ['a', 'b', 'c'].map((name) => ({ ...(drawn.rules[0] as Rule), name }))
  const flow = { ...(drawn.workload[0] as Flow), rule: 'c' }
  const crash = { atMs: 1, type: 'targeted-crash', node: 'n1', rule: 'a', key: 'k' } as const
  const change: LimitChange = { atMs: 1, rule: 'b', key: 'k', limits: 'blocked' }
  const smallest = shrink(
    {
      ...drawn,
      rules,
      workload: [flow],
      faults: [{ ...crash, checks: 1 } as Fault],
      limitChanges: [change],
    },
    ({ faults, limitChanges = [] }) => faults.length + limitChanges.length === 2,
  )
  expect(smallest.rules.map(({ name }) => name)).toEqual(['a', 'b'])
})
