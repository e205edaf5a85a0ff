import { expect, test } from 'vitest'
import { type Experiment, nodesOf, READY_MS } from '../../../sim/engine/experiment.ts'
import type { Fault } from '../../../sim/engine/faults/fault.ts'
import { startFaultsAndLoad } from '../../../sim/engine/run-experiment.ts'
import { nodeName } from '../../../sim/engine/seeded-values.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { AdaptiveService } from '../../../sim/engine/workload/adaptive-service.ts'
import { SLOW_SERVICE } from '../../../sim/scenarios/modifiers.ts'
import { bucket, crashFor, R, splitFor, steady } from '../../../sim/scenarios/scenario.ts'

// How well the controller follows a service. Invariant 40 says what holds for any service.

const NODES = nodesOf({ nodes: 3 })
/** By then the percent has settled. */
const SETTLED_S = 40
const SETTLED_MS = 1_000 * SETTLED_S

/** The percents of the live nodes, second by second. */
function percentsOf(seconds: number, service: Partial<AdaptiveService>, faults: Fault[] = []) {
  const experiment: Experiment = {
    seed: 1,
    nodes: NODES.length,
    rules: [{ name: 'demo', limits: [bucket(R, 10)], leases: false }],
    faults,
    workload: [steady(1.2 * R, 0, 1_000 * seconds)],
    services: [{ ...SLOW_SERVICE, ...service }],
    safetyMs: 1_000 * seconds,
  }
  const world = new Simulation({ ...experiment, recordsAnswers: false })
  world.runUntil(READY_MS)
  startFaultsAndLoad(world, experiment)
  return Array.from({ length: seconds }, () => {
    world.runFor(1_000)
    return world.liveNodes.map((id) => world.host(id).percentOf('demo'))
  })
}

/** How far the lowest value is below the highest, as a share of that. */
function oscillation(percents: readonly number[][]): number {
  return 1 - Math.min(...percents.flat()) / Math.max(...percents.flat())
}

function capacitiesWith(...changes: readonly [atMs: number, perS: number][]) {
  return [...SLOW_SERVICE.capacities, ...changes.map(([atMs, perS]) => ({ atMs, perS }))]
}

test.for<[string, Partial<AdaptiveService>]>([
  ['no fault', {}],
  ['reports that are up to 2 s late', { reportLateMs: 2_000 }],
  ['lost answers of other nodes', { lostShare: 0.1 }],
  [
    'an application that always reports fast answers',
    { falseReport: { everyMs: 100, latencyMs: 1 } },
  ],
  [
    'a false report of errors every 15 s',
    { falseReport: { everyMs: 15_000, latencyMs: 60_000, count: 1_000, errors: 1_000 } },
  ],
])('the percent stays near what the service serves: %s', ([, service]) => {
  const percents = percentsOf(100, service).slice(SETTLED_S)
  expect(oscillation(percents), percents.map(([first]) => first).join()).toBeLessThan(0.2)
  expect(Math.max(...percents.flat())).toSatisfy((highest) => highest >= 55 && highest <= 70)
})

test('the percent continues while each node dies and returns in turn', () => {
  const faults = NODES.flatMap((node, turn) => crashFor(node, SETTLED_MS + 12_000 * turn, 6_000))
  // A node that has just started knows no percent yet.
  const percents = percentsOf(SETTLED_S + 36, {}, faults)
    .slice(SETTLED_S)
    .filter((_, second) => second % 12 !== 5)
  expect(oscillation(percents), percents.join(' ')).toBeLessThan(0.2)
})

test('each side of a split has a percent, and both agree afterwards', () => {
  const capacities = capacitiesWith([10_000, 10], [35_000, 60])
  const percents = percentsOf(
    135,
    { capacities },
    splitFor([NODES.slice(0, 1), NODES.slice(1)], 10_000, 25_000),
  )
  expect(Math.max(...(percents[33] ?? []))).toBeLessThan(55)
  expect(oscillation(percents.slice(95)), percents.join(' ')).toBeLessThan(0.2)
})

test('a healthy service keeps its full limit', () => {
  const percents = percentsOf(30, { capacities: [{ atMs: 0, perS: 1.2 * R }] })
  expect(new Set(percents.flat())).toEqual(new Set([100]))
})

test('an application that only reports errors lowers the limit no further than allowed', () => {
  const falseReport = { everyMs: 100, latencyMs: 1, count: 1e9, errors: 1e9 }
  expect(percentsOf(15, { falseReport }).at(-1)).toEqual([30, 30, 30])
})

test('the full limit returns when the service recovers', () => {
  const percents = percentsOf(80, { capacities: capacitiesWith([SETTLED_MS, 1.2 * R]) })
  expect(percents[SETTLED_S - 1]?.[0]).toBeLessThan(70)
  expect(percents.at(-1)).toEqual([100, 100, 100])
})

test('an operator freezes the percent, ends it, and lets it adapt again', () => {
  const node = nodeName(0)
  const percents = percentsOf(95, {
    capacities: capacitiesWith([40_000, 120], [80_000, 90]),
    orders: [
      { atMs: 40_000, node, type: 'frozen', forMs: 30_000 },
      { atMs: 80_000, node, type: 'ended', forMs: 60_000 },
      { atMs: 90_000, node, type: 'ended', forMs: 0 },
    ],
  })
  const frozen = new Set(percents.slice(40, 69).flat())
  expect([...frozen]).toEqual([expect.closeTo(60, -1.3)])
  expect(percents[78]?.[0]).toBeGreaterThan(Math.max(...frozen))
  expect(new Set(percents.slice(80, 89).flat())).toEqual(new Set([100]))
  expect(Math.max(...(percents.at(-1) ?? []))).toBeLessThan(100)
})
