import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import {
  type Experiment,
  keyHashHexOf,
  nodesOf,
  preferenceListOf,
} from '../../../sim/engine/experiment.ts'
import type { Fault } from '../../../sim/engine/faults/fault.ts'
import { demoRule, flood, splitFor, steady } from '../../../sim/scenarios/scenario.ts'
import { overshootBoundOf } from '../../../sim/swarm/overshoot-bound.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import type { Algorithm, Rule } from '../../../src/core/limiter/policy.ts'
import { ALIGNED, FIRST_HIT, SLIDING } from '../../support/core/policies.ts'

const HOUR_MS = 3_600_000
const rule = demoRule('share')
const place = { seed: 3, nodes: 5 }
const [owner, second, third, fourth] = preferenceListOf(place, rule, 'hot') as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
]

function experiment(faults: readonly Fault[], more: Partial<Experiment> = {}): Experiment {
  const safetyMs = 20_000
  return {
    ...place,
    rules: [rule],
    faults,
    workload: [flood(0, safetyMs)],
    safetyMs,
    ...more,
  }
}

/** Two nodes on each side, from 5 s on. */
function split(healMs: number): Fault[] {
  const near = [owner, second]
  const far = [third, fourth]
  return splitFor([near, far], 5_000, healMs - 5_000)
}

const killed: Fault[] = [{ atMs: 5_000, type: 'kill', node: owner }]

function clockStep(node: NodeId, byMs: number, atMs = 2_000): Fault {
  return { atMs, type: 'clock-step', node, byMs }
}

/** The clock of the owner is ahead of all others by this time. */
function ownerAhead(byMs: number): Partial<Experiment> {
  return { clockOffsetsMs: nodesOf(place).map((node) => (node === owner ? byMs : 0)) }
}

/** R = B = 100. */
function bound(faults: readonly Fault[], more: Partial<Experiment> = {}): number {
  const key = keyHashHexOf(place.seed, rule.name, 'hot')
  return overshootBoundOf(experiment(faults, more))(rule.name, key, 0)
}

describe('the bound of an experiment', () => {
  test('is 0 without faults, even if gossip is lost', () => {
    expect(bound([])).toBe(0)
    expect(bound([], { network: { gossipLoss: 0.3, gossipDuplicates: 0.5 } })).toBe(0)
  })

  test('includes a split only for a node that starts with a clock for which it is refused', () => {
    const restart = (step: Fault) =>
      bound([
        { atMs: 1_000, type: 'kill', node: fourth },
        step,
        { atMs: 3_000, type: 'start', node: fourth },
      ])
    expect(restart(clockStep(fourth, 5_000))).toBe(0)
    expect(restart(clockStep(third, HOUR_MS))).toBe(0)
    expect(restart(clockStep(fourth, HOUR_MS))).toBeGreaterThan(0)
  })

  test('includes fallbacks if the owner may answer too late for the timeout of a client', () => {
    const waiting = (timeoutMs: number, maxMs: number) =>
      bound([], {
        network: { delay: { minMs: 0.2, maxMs } },
        workload: [{ ...flood(0, 20_000), timeoutMs }],
      })
    expect(waiting(20, 2)).toBe(0)
    expect(waiting(20, 8)).toBeGreaterThan(4 * 100)
    expect(waiting(200, 8)).toBe(0)
  })

  test('is B for the death of the owner, and 0 for that of a node that never decides', () => {
    expect(bound(killed)).toBe(100)
    expect(bound([{ atMs: 5_000, type: 'power-off', node: owner }])).toBe(100)
    expect(bound([{ atMs: 5_000, type: 'kill', node: fourth }])).toBe(0)
  })

  test('includes a fallback when the owner is down', () => {
    const both: Fault[] = [
      { atMs: 5_000, type: 'kill', node: owner },
      { atMs: 6_000, type: 'kill', node: second },
    ]
    expect(bound(both)).toBe(200)
  })

  test('is at most the demand', () => {
    expect(bound(killed, { workload: [steady(10, 0, 20_000)] })).toBeLessThan(30)
    expect(bound(killed, { workload: [flood(9_000, 20_000)] })).toBe(0)
  })

  test('adds the difference of clocks for each change of the decider', () => {
    expect(bound(killed, { clockOffsetsMs: [100, -100, 0, 0, 0] })).toBe(120)
  })

  test('adds what the time of a decider skips when its clock is outvoted or corrected', () => {
    const wrong = [clockStep(owner, HOUR_MS)]
    expect(bound(wrong, ownerAhead(-100))).toBe(10)
    expect(bound(wrong, ownerAhead(100))).toBe(0)
    expect(bound([...wrong, clockStep(owner, -HOUR_MS, 9_000)], ownerAhead(100))).toBe(10)
  })

  test('adds nothing for a step of equal clocks, a small step, or that of a node that never decides', () => {
    expect(bound([clockStep(owner, HOUR_MS)])).toBe(0)
    expect(bound([clockStep(owner, 150)], ownerAhead(-100))).toBe(0)
    expect(bound([clockStep(fourth, HOUR_MS)], ownerAhead(100))).toBe(0)
  })

  test('adds R·Δ for a pause, with a larger Δ if gossip is lost', () => {
    const paused: Fault[] = [{ atMs: 5_000, type: 'pause', node: owner, forMs: 3_000 }]
    expect(bound(paused)).toBeGreaterThan(150)
    expect(bound(paused)).toBeLessThan(165)
    expect(bound(paused, { network: { gossipLoss: 0.1 } })).toBeGreaterThan(400)
  })

  test('treats a cut as a split if it overlaps another fault', () => {
    const cut: Fault = { atMs: 5_000, type: 'cut', a: owner, b: second }
    const heal: Fault = { atMs: 9_000, type: 'heal' }
    const kill: Fault = { atMs: 7_000, type: 'kill', node: third }
    expect(bound([cut, kill, heal])).toBeGreaterThan(bound([cut, heal]) + 100)
  })

  test('grows with the duration of a split under open', () => {
    const open = { rules: [{ ...rule, onPartition: 'open' as const }] }
    const longer = bound(split(15_000), open) - bound(split(10_000), open)
    expect(longer).toBe(3 * 100 * 5)
    expect(bound(split(15_000))).toBe(bound(split(10_000)))
  })

  test('counts the sides of a split and not their nodes, unless clients leave no time for the roll call', () => {
    const ofHalves = (nodes: number, timeoutMs: number) => {
      const all = nodesOf({ nodes })
      return bound(splitFor([all.slice(0, nodes / 2), all.slice(nodes / 2)], 5_000, 5_000), {
        nodes,
        rules: [{ ...rule, onPartition: 'open' }],
        workload: [{ ...flood(0, 20_000), timeoutMs }],
      })
    }
    expect(ofHalves(40, 250)).toBe(ofHalves(6, 250))
    expect(ofHalves(40, 20)).toBeGreaterThan(2 * ofHalves(6, 20))
  })
})

describe('the bound of a window', () => {
  const under = (algorithm: Algorithm) => ({
    rules: [{ ...rule, limits: rule.limits.map((limit) => ({ ...limit, algorithm })) }],
  })
  const aligned = under(ALIGNED)
  const sliding = under(SLIDING)
  const firstHit = under(FIRST_HIT)

  test('is 0 without faults', () => {
    for (const rules of [aligned, sliding, firstHit]) expect(bound([], rules)).toBe(0)
  })

  test('does not grow with the duration of a split', () => {
    const open = { ...rule, onPartition: 'open' as const }
    const rules = [{ ...open, limits: (sliding.rules[0] as Rule).limits }]
    const longer = bound(split(15_000), { rules })
    expect(longer).toBe(bound(split(9_000), { rules }))
    expect(longer).toBeGreaterThan(200)
    expect(longer).toBeLessThan(270)
  })

  test('is higher for first-hit windows, whose start two deciders may not share', () => {
    expect(bound(killed, sliding)).toBe(100)
    expect(bound(killed, firstHit)).toBe(2 * 100 + 100 + 100)
  })

  test('grows with the number of windows by which clocks differ', () => {
    expect(bound([], { ...aligned, clockOffsetsMs: [0, 200, 0, 0, 0] })).toBe(100)
    expect(bound([], { ...aligned, clockOffsetsMs: [0, 200, -200, 0, 0] })).toBe(200)
    expect(bound([], { ...sliding, clockOffsetsMs: [0, 200, -200, 0, 0] })).toBe(0)
  })
})

describe('a run with its bound', () => {
  // A node that is ahead runs slower while it is outvoted. It jumps ten seconds after the correction.
  test.each([
    ['is outvoted', -200, 0, [clockStep(owner, HOUR_MS)]],
    [
      'is corrected',
      200,
      16_000,
      [clockStep(owner, HOUR_MS, 0), clockStep(owner, -HOUR_MS, 9_000)],
    ],
  ])('uses most of the allowance if the clock of the owner %s', (_, aheadMs, fromMs, faults) => {
    const safetyMs = fromMs + 5_000
    const more = { ...ownerAhead(aheadMs), safetyMs, workload: [steady(300, fromMs, safetyMs)] }
    const { result, tightest } = runWithBound(experiment(faults, more), [])
    expect(result.violations).toEqual([])
    expect(tightest.bound).toBe(20)
    expect(tightest.overshoot).toBeGreaterThan(10)
  })

  test('reports an overshoot above the bound', () => {
    const faults: Fault[] = [{ atMs: 4_000, type: 'kill', node: owner }]
    expect(runWithBound(experiment(faults, { safetyMs: 6_000 }), []).result.violations).toEqual([])
    // The bound is computed for a rule that allows less than the rule of the nodes.
    const generous = { ...rule, limits: [{ rate: { count: 1_000, periodMs: 1_000 }, burst: 100 }] }
    const restarted = [1, 2, 3, 4, 5].flatMap((n): Fault[] => {
      const node = `n${n}` as NodeId
      return [
        { atMs: 1_000, type: 'kill', node },
        { atMs: 1_100, type: 'start', node, rules: [generous] },
      ]
    })
    const { result, tightest } = runWithBound(experiment(restarted, { safetyMs: 2_500 }), [])
    expect(result.violations[0]).toMatchObject({ invariant: 1, oracle: 'bounded overshoot' })
    expect(tightest.overshoot).toBeGreaterThan(tightest.bound)
  })
})
