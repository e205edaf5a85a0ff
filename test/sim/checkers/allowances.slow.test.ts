import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { bucketTightness } from '../../../sim/checkers/counters/acting-owner-bucket.ts'
import { boundedOvershoot } from '../../../sim/checkers/limits/bounded-overshoot.ts'
import { debtsStay } from '../../../sim/checkers/modifiers/debts.ts'
import type { Oracle } from '../../../sim/checkers/oracle.ts'
import { type Experiment, preferenceListOf } from '../../../sim/engine/experiment.ts'
import { bucket, steady } from '../../../sim/scenarios/scenario.ts'
import { overshootBoundOf } from '../../../sim/swarm/overshoot-bound.ts'
import { CHECK, EXPERIMENT, type Stage, stage } from './stage.ts'

const rule = { name: 'demo', limits: [bucket(10, 10)] }
const [owner] = preferenceListOf(EXPERIMENT, rule, 'hot') as [NodeId]
const load = steady(40, 0, 30_000)
/** The pause has an allowance of about 16 tokens, from 5 s until about 15 s. */
const experiment: Experiment = {
  ...EXPERIMENT,
  rules: [rule],
  faults: [{ atMs: 5_000, type: 'pause', node: owner, forMs: 1_000 }],
  workload: [load],
}
const bound = overshootBoundOf(experiment)

/** Damages the bucket of the owner. */
function setLevel({ world, ruleOf }: Stage, tokens: number): void {
  const { store } = ruleOf(owner)
  const { hi, lo } = world.keyHash('demo', 'hot')
  const units = tokens * (store.limits[0]?.tokenUnits ?? 0)
  store.setLevel(store.table.find(hi, lo), 0, units, world.host(owner).nowMs)
}

function soundUntil(atMs: number, oracle: Oracle, workload = [load]): Stage {
  const scene = stage(oracle, { ...experiment, workload })
  scene.run(atMs)
  expect(scene.found).toEqual([])
  return scene
}

describe.each([
  ['before a fault', 2_000],
  ['long after a fault', 20_000],
])('%s, its allowance does not excuse', (_, atMs) => {
  test('an overshoot', () => {
    const scene = soundUntil(atMs, boundedOvershoot(bound))
    setLevel(scene, 0)
    scene.run(600)
    setLevel(scene, 6)
    scene.run(600)
    expect(scene.found[0]).toContain('the bound is 0')
  })

  test('a forgotten debt', () => {
    const scene = soundUntil(atMs, debtsStay(bound))
    scene.world.sendRequest(owner, { ...CHECK, cost: 15 }, { action: 'penalise' })
    scene.run(10)
    setLevel(scene, 0)
    scene.run(500)
    expect(scene.found[0]).toContain('which owes')
  })

  test('a bucket that rises by the tokens of slots', () => {
    const waiting = { ...steady(4, 0, 30_000), maxWaitMs: 1_000 }
    const scene = soundUntil(atMs + 50, bucketTightness, [waiting])
    setLevel(scene, 8)
    scene.run(200)
    expect(scene.found[0]).toContain('more than it admitted and received')
  })
})

test('an overshoot within the allowance stays excused after the allowance has ended', () => {
  const scene = soundUntil(9_000, boundedOvershoot(bound))
  setLevel(scene, 2)
  scene.run(11_000)
  expect(scene.found).toEqual([])
})
