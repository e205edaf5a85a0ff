import { describe, expect, test } from 'vitest'
import { findExperimentErrors } from '../../../sim/command/experiment-errors.ts'
import { type Experiment, keyHashHexOf, nodesOf } from '../../../sim/engine/experiment.ts'
import { individualPolicies } from '../../../sim/engine/workload/individual-limits.ts'
import { restoreExperiment } from '../../../sim/engine/workload/repeating-calendar.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import { overshootBoundOf } from '../../../sim/swarm/overshoot-bound.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'

/** The recorded seeds, 100 others in a row, and 100 that mix many faults and features. */
const SEEDS = Array.from({ length: 300 }, (_, index) => (index < 200 ? index + 1 : 4 * index))
const drawn = SEEDS.map((seed) => drawExperiment(seed))

describe('a random experiment', () => {
  test('is equal for equal seeds', () => {
    for (const seed of [1, 2, 3]) expect(drawExperiment(seed)).toEqual(drawExperiment(seed))
    expect(drawExperiment(1)).not.toEqual(drawExperiment(2))
  })

  test('can be serialised', () => {
    for (const experiment of drawn) {
      expect(JSON.parse(JSON.stringify(experiment))).toEqual(experiment)
    }
  })

  test('has the requested size', () => {
    const small = drawExperiment(1, { nodes: 3, safetyMs: 5_000 })
    expect(nodesOf(small)).toHaveLength(3)
    expect(small.safetyMs).toBe(5_000)
    const ends = [...small.faults.map(({ atMs }) => atMs), ...small.workload.map((f) => f.untilMs)]
    expect(Math.max(...ends)).toBeLessThanOrEqual(5_000)
  })

  test('has faults in order of time, only of existing nodes', () => {
    for (const { faults, nodes } of drawn) {
      const times = faults.map(({ atMs }) => atMs)
      expect(times).toEqual([...times].sort((a, b) => a - b))
      const named = JSON.stringify(faults).match(/"n\d+"/g) ?? []
      expect(nodesOf({ nodes }).map((id) => `"${id}"`)).toEqual(expect.arrayContaining(named))
    }
  })

  test('usually leaves at least two nodes alive', () => {
    const lonely = drawn.filter(({ faults, nodes }) => leastAlive(faults, nodes) < 2)
    expect(lonely.length).toBeLessThan(drawn.length / 20)
  })

  test('has valid costs and existing rules', () => {
    for (const { rules, workload } of drawn) {
      for (const flow of workload) {
        const limits = rules.find(({ name }) => name === flow.rule)?.limits ?? []
        expect(flow.cost?.max ?? 1).toBeLessThanOrEqual(
          Math.min(...limits.map(({ burst }) => burst)),
        )
      }
    }
  })

  test('has every kind of fault, flow and policy with some seed', () => {
    const kinds = (of: (one: (typeof drawn)[number]) => readonly string[]) =>
      new Set(drawn.flatMap(of)).size
    expect(kinds(({ faults }) => faults.map(({ type }) => type))).toBe(15)
    expect(
      kinds(({ faults }) => faults.flatMap((f) => (f.type === 'byzantine' ? f.lie : []))),
    ).toBe(3)
    expect(kinds(({ workload }) => workload.map((flow) => flow.arrivals.type))).toBe(4)
    expect(kinds(({ rules }) => rules.map(({ onPartition = 'none' }) => onPartition))).toBe(4)
    expect(kinds(({ rules }) => rules.map(({ leases = false }) => `${leases}`))).toBe(2)
    expect(kinds(({ network }) => Object.keys(network ?? {}))).toBe(5)
    const algorithms = kinds(({ rules }) =>
      rules.flatMap(({ limits }) =>
        limits.map(({ algorithm }) => JSON.stringify(kindOf(algorithm))),
      ),
    )
    expect(algorithms).toBe(7)
    const corrections = kinds(({ workload }) =>
      workload.flatMap((flow) => (flow.corrections ?? []).map(({ type }) => type)),
    )
    expect(corrections).toBe(4)
  })

  test('has every feature with some seed, and with none of the recorded ones', () => {
    const features = ({ rules, workload, ...experiment }: Experiment) => ({
      waiting: workload.some(({ maxWaitMs }) => maxWaitMs !== undefined),
      priority: workload.some(({ priority }) => priority === 'low'),
      percents: experiment.percentChanges,
      services: experiment.services,
      resets: experiment.resets,
      rollouts: experiment.rollouts,
      regions: experiment.regions,
    })
    const namesIn = (experiments: readonly Experiment[]) => {
      const entries = experiments.flatMap((one) => Object.entries(features(one)))
      return new Set(entries.filter(([, isDrawn]) => isDrawn).map(([name]) => name))
    }
    expect(namesIn(drawn)).toEqual(new Set(Object.keys(features(drawExperiment(1)))))
    expect(namesIn(drawn.slice(0, 100))).toEqual(new Set())
  })

  test('has at most one fault and twice the demand of limit plus allowance with half of all seeds', () => {
    const inRow = drawn.slice(100, 200)
    const sharp = inRow.filter((experiment) => {
      const faults = experiment.faults.filter(({ type }) => type !== 'start' && type !== 'heal')
      return faults.length <= 1 && demandPerAllowed(experiment) >= 2
    })
    expect(sharp.length).toBeGreaterThanOrEqual(inRow.length / 2)
  })

  test('has `overshoot` with a third of the new seeds, also beside leases, and runs with it', () => {
    const inRow = Array.from({ length: 400 }, (_, index) => drawExperiment(1_000 + index))
    const rules = inRow.flatMap((one) => restoreExperiment(one).rules[0] ?? [])
    const withOvershoot = rules.filter(({ overshoot }) => overshoot !== undefined)
    expect(withOvershoot.length / rules.length).toBeCloseTo(1 / 3, 1)
    expect(withOvershoot.some(({ leases }) => leases)).toBe(true)
  })

  test('is a valid file', () => {
    for (const experiment of drawn) {
      expect(findExperimentErrors(JSON.parse(JSON.stringify(experiment)))).toEqual([])
    }
  })
})

/** The mean demand of open loops for the first key, as a multiple of its highest limit plus its allowance. */
function demandPerAllowed(experiment: Experiment): number {
  const { seed, rules, workload, safetyMs } = experiment
  const [first] = workload
  if (first?.keys.count !== 1) return 0
  const demand = workload.reduce((sum, { rule, keys, arrivals, cost, fromMs, untilMs }) => {
    if (rule !== first.rule || keys.name !== first.keys.name || !('everyMs' in arrivals)) return sum
    const checks =
      (('checks' in arrivals ? arrivals.checks : 1) * (untilMs - fromMs)) / arrivals.everyMs
    return sum + checks * (cost === undefined ? 1 : (cost.min + cost.max) / 2)
  }, 0)
  const policies = [
    ...rules.flatMap(({ limits }) => limits),
    ...individualPolicies(experiment, first.rule),
  ]
  const limits = policies.map(({ rate, burst }) => burst + (rate.count * safetyMs) / rate.periodMs)
  const key = keyHashHexOf(seed, first.rule, first.keys.name)
  return demand / (Math.max(...limits) + overshootBoundOf(experiment)(first.rule, key, 0))
}

test('some experiments after the recorded ones have CPU limits and grace periods', () => {
  const countIn = (first: number, field: string) =>
    Array.from({ length: 100 }, (_, index) => drawExperiment(first + index)).filter(({ faults }) =>
      faults.some((fault) => field in fault),
    ).length
  for (const field of ['cores', 'gracePeriodMs']) {
    expect(countIn(1, field)).toBe(0)
    expect(countIn(1_000, field)).toBeGreaterThan(1)
  }
})

/** Calendars have random units, so only their type is compared. */
function kindOf(algorithm: LimitPolicy['algorithm']): unknown {
  return algorithm?.type === 'calendar-window' ? algorithm.type : algorithm
}

function leastAlive(faults: ReturnType<typeof drawExperiment>['faults'], nodes: number): number {
  const down = new Set<string>()
  let most = 0
  for (const fault of faults) {
    if (fault.type === 'start') down.delete(fault.node)
    if (['kill', 'power-off', 'leave', 'targeted-crash'].includes(fault.type)) {
      down.add((fault as { node: string }).node)
    }
    most = Math.max(most, down.size)
  }
  return nodes - most
}
