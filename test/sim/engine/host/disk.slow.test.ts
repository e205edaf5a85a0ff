import { describe, expect, test } from 'vitest'
import { SNAPSHOT_INTERVAL_MS } from '../../../../cluster/wire/snapshot.ts'
import type { Fault } from '../../../../sim/engine/faults/fault.ts'
import type { SnapshotReadResult } from '../../../../sim/engine/host/snapshots.ts'
import { runExperiment } from '../../../../sim/engine/run-experiment.ts'
import { Simulation, START_MS } from '../../../../sim/engine/simulation.ts'
import { findScenario } from '../../../../sim/scenarios/all.ts'
import { crashFor, threeNodes } from '../../../../sim/scenarios/scenario.ts'
import { n1 } from '../../../support/core/nodes.ts'

/** One node with a slow limit. Half of its burst is taken at the start. */
class World {
  readonly world = new Simulation({
    seed: 1,
    nodes: 1,
    rules: [{ name: 'demo', limits: [{ rate: { count: 1, periodMs: 1_000 }, burst: 100 }] }],
  })
  readonly recalled: SnapshotReadResult[] = []

  constructor(faults: readonly Fault[]) {
    this.world.addObserver({ onSnapshotRead: (_, outcome) => this.recalled.push(outcome) })
    this.world.scheduleFaults(faults)
    this.world.scheduleAt(START_MS + 100, () =>
      this.world.sendRequest(n1, { rule: 'demo', key: 'a', cost: 50 }),
    )
  }

  /** The remaining tokens of the burst at this time. */
  remainingAt(atMs: number): number {
    this.world.scheduleAt(START_MS + atMs, () =>
      this.world.sendRequest(n1, { rule: 'demo', key: 'a', cost: 0 }),
    )
    this.world.runUntil(atMs + 10)
    const { answer } = this.world.answers.at(-1) ?? {}
    return answer?.type === 'answer' ? answer.remaining : Number.NaN
  }
}

const DOWN_MS = SNAPSHOT_INTERVAL_MS + 2_000
const UP_MS = DOWN_MS + 100
const crash = crashFor(n1, DOWN_MS, UP_MS - DOWN_MS)

describe("a host's disk", () => {
  test('keeps the snapshot for the next process', () => {
    const made = new World(crash)
    const left = made.remainingAt(UP_MS + 500)
    // 50 tokens and those that have drained since. A fold may be lower by one slice's tokens.
    expect(left).toBeLessThanOrEqual(50 + 13)
    expect(left).toBeGreaterThanOrEqual(50)
    expect(made.recalled).toEqual(['read'])
  })

  test.each(['lost', 'stale', 'torn'] as const)('returns no snapshot if it is %s', (harm) => {
    const made = new World([...crash, { atMs: DOWN_MS, type: 'disk-loss', node: n1, harm }])
    expect(made.remainingAt(UP_MS + 500)).toBe(100)
    expect(made.recalled).toEqual(harm === 'torn' ? ['truncated'] : [])
  })

  test('keeps the last snapshot while it hangs, and accepts writes afterwards', () => {
    const made = new World([
      { atMs: 1_000, type: 'disk-hang', node: n1, forMs: 2 * SNAPSHOT_INTERVAL_MS },
      ...crash,
    ])
    made.world.runUntil(UP_MS - 1)
    expect(made.world.disk(n1).file).toBeUndefined()
    made.world.runUntil(UP_MS + 2 * SNAPSHOT_INTERVAL_MS)
    expect(made.world.disk(n1).file).toBeDefined()
  })

  test('gets a last snapshot from a process that ends in order', () => {
    const made = new World([
      { atMs: 500, type: 'leave', node: n1, drainMs: 100 },
      { atMs: 1_000, type: 'start', node: n1 },
    ])
    expect(made.remainingAt(1_500)).toBeLessThanOrEqual(52)
    expect(made.recalled).toEqual(['read'])
  })
})

describe('a restart of all nodes', () => {
  const situationsIn = (name: string) => {
    const scenario = findScenario(`whole-cluster-restart-${name}`)
    const { coverage } = runExperiment(scenario.experiment(1, threeNodes))
    return [coverage['snapshot read'], coverage['snapshot refused']]
  }

  test('begins with the snapshots of its scenario', () => {
    expect(situationsIn('with-snapshot')).toEqual([3, 0])
    expect(situationsIn('torn-snapshot')).toEqual([2, 1])
    expect(situationsIn('stale-snapshots')).toEqual([3, 0])
    expect(situationsIn('lost-snapshots')).toEqual([0, 0])
  })
})
