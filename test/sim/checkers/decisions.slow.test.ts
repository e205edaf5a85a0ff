import { afterEach, describe, expect, test, vi } from 'vitest'
import { healthyExactness } from '../../../sim/checkers/limits/healthy-exactness.ts'
import { noStarvation } from '../../../sim/checkers/limits/no-starvation.ts'
import { rateAfterRecovery } from '../../../sim/checkers/limits/rate-after-recovery.ts'
import { demoRule } from '../../../sim/scenarios/scenario.ts'
import type { Decision } from '../../../src/core/limiter/decision.ts'
import { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { FLOOD, stage } from './stage.ts'

afterEach(() => vi.restoreAllMocks())

/** Changes every later decision of every node. */
function changeDecisions(change: (decision: Decision) => Decision): void {
  const decide = RuleState.prototype.decide
  vi.spyOn(RuleState.prototype, 'decide').mockImplementation(function (this: RuleState, ...args) {
    return change(decide.apply(this, args))
  })
}

function refused({ limit, remaining, resetMs }: Decision): Decision {
  return {
    type: 'refused',
    limit,
    remaining,
    resetMs,
    retryAfterMs: 10,
    reason: 'over_limit',
  }
}

test('the exactness oracle reports wrong refusals again when the cluster is steady (2)', () => {
  const workload = [
    { ...FLOOD, untilMs: 50 },
    { ...FLOOD, fromMs: 12_000 },
  ]
  const scene = stage(healthyExactness, { faults: [{ atMs: 10, type: 'heal' }], workload })
  scene.run(12_050)
  changeDecisions(refused)
  scene.run(20)
  expect(scene.found).not.toEqual([])
})

describe('the starvation oracle (15)', () => {
  test('reports a cluster that stops admitting', () => {
    const scene = stage(noStarvation)
    scene.run(100)
    changeDecisions(refused)
    scene.run(8_000)
    expect(scene.found).toEqual([])
    scene.run(4_000)
    expect(scene.found[0]).toMatch(/admitted nothing of demo/)
  })

  test.each([
    ['share', 1],
    ['closed', 0],
  ] as const)('reports a side that admits nothing under %s %i times', (onPartition, times) => {
    const scene = stage(noStarvation, {
      rules: [demoRule(onPartition)],
      faults: [{ atMs: 100, type: 'split', sides: [[n1], [n2, n3]] }],
    })
    scene.run(200)
    const ruleState = scene.ruleOf(n1)
    const decide = ruleState.decide.bind(ruleState)
    vi.spyOn(ruleState, 'decide').mockImplementation((...args) => refused(decide(...args)))
    scene.run(14_000)
    expect(scene.found.filter((what) => what.startsWith('n1 admitted'))).toHaveLength(times)
  })
})

describe('the recovery rate oracle (16)', () => {
  test('reports a cluster that admits half of its rate', () => {
    const scene = stage(rateAfterRecovery)
    scene.run(4_100)
    expect(scene.found).toEqual([])
    let calls = 0
    changeDecisions((decision) => {
      calls += 1
      return calls % 2 === 0 ? decision : refused(decision)
    })
    scene.run(4_000)
    expect(scene.found[0]).toMatch(/were admitted in 2000 ms instead of 200/)
  })
})
