import { describe, expect, test } from 'vitest'
import { type Experiment, READY_MS } from '../../../sim/engine/experiment.ts'
import { startFaultsAndLoad } from '../../../sim/engine/run-experiment.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import { bucket, steady } from '../../../sim/scenarios/scenario.ts'

// The effect of leases: the share of a key's checks that are forwarded.

/** A key with a demand of 0.8 of its rate, at random nodes, for two seconds. */
function hot(nodes: number, leases: boolean): Experiment {
  const rules = [{ name: 'demo', limits: [bucket(5_000, 5_000)], leases }]
  return { seed: 1, nodes, rules, faults: [], workload: [steady(4_000, 0, 2_000)], safetyMs: 2_000 }
}

function shareForwarded(experiment: Experiment): number {
  const world = new Simulation(experiment)
  let asked = 0
  let forwarded = 0
  world.runUntil(READY_MS)
  world.addObserver({
    onRequest() {
      asked += 1
    },
    onSend(_, outbound) {
      if (outbound.type !== 'send' || outbound.message.type !== 'forward') return
      forwarded += outbound.message.checks.length
    },
  })
  startFaultsAndLoad(world, experiment)
  world.runUntil(READY_MS + experiment.safetyMs)
  return forwarded / asked
}

describe.each([3, 6])('a hot key requested at %i nodes', (nodes) => {
  test('has leases, so less than one check in 20 is forwarded', () => {
    expect(shareForwarded(hot(nodes, true))).toBeLessThan(1 / 20)
  })

  test('has no leases, so all other nodes forward their checks', () => {
    expect(shareForwarded(hot(nodes, false))).toBeCloseTo(1 - 1 / nodes, 1)
  })
})
