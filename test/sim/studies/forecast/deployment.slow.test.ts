import { expect, test } from 'vitest'
import { Fleet } from '../../../../sim/studies/fleet/fleet.ts'
import { FLEET_EXAMPLE_RULE } from '../../../../sim/studies/forecast/own-cluster.ts'

function fleetOf(pods: number, cores: { podCores?: number; machineCores?: number }): Fleet {
  const demand = { cost: 1, allowedPerS: 10, checksPerS: 100 }
  const fleet = new Fleet({ seed: 1, pods, rule: FLEET_EXAMPLE_RULE.counter, ...demand, ...cores })
  fleet.world.runFor(11_000)
  return fleet
}

test('24 pods on two cores stay calm, also while they are replaced', () => {
  const fleet = fleetOf(24, { machineCores: 2 })
  const steady = fleet.measure(() => undefined, 5_000)
  expect(steady).toMatchObject({ failed: 0, inexact: 0, honestRefused: 0, falseDeaths: 0 })
  expect(steady.processorMs / steady.ms).toBeLessThan(1)
  const deployment = fleet.measure(() => fleet.deploy(4), 1_000)
  expect(deployment.failed).toBeLessThanOrEqual(0.001)
  expect(deployment.falseDeaths).toBe(0)
})

test('pods with too little processor time for their checks fail them', () => {
  expect(fleetOf(3, { podCores: 0.02 }).measure(() => undefined, 5_000).failed).toBeGreaterThan(0.5)
})

test('a new pod is not ready before the end of the turn in which it becomes active', () => {
  const fleet = fleetOf(3, { podCores: 0.1 })
  const wereReady: boolean[] = []
  fleet.world.addObserver({
    // A node reports its events when its turn ends.
    onEvent(node, event) {
      if (event.type === 'member' && event.id === node && event.state === 'active')
        wereReady.push(fleet.ready.includes(node))
    },
  })
  fleet.add(4)
  expect(wereReady).toEqual([false, false, false, false])
})
