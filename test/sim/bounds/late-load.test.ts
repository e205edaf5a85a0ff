import { expect, test } from 'vitest'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'

test('the load of clock-corrected begins late, because its owner is not ready earlier', () => {
  const { setting, experiment } = findScenario('clock-corrected')
  const options = experiment(1, setting)
  const world = new Simulation(options)
  const joinersAt = (atMs: number) => {
    world.runUntil(READY_MS + atMs)
    return world.nodeIds.filter(
      (id) => world.host(id).node.replica.membership.self.state === 'joining',
    )
  }
  expect([joinersAt(0).length, joinersAt(options.workload[0]?.fromMs ?? 0).length]).toEqual([1, 0])
})
