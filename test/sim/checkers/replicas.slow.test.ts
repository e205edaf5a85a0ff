import { fileURLToPath } from 'node:url'
import { afterEach, describe, expect, test, vi } from 'vitest'
import {
  bucketSafety,
  bucketTightness,
} from '../../../sim/checkers/counters/acting-owner-bucket.ts'
import { foldTightness } from '../../../sim/checkers/counters/fold-bounds.ts'
import { foldDeterminism } from '../../../sim/checkers/counters/fold-determinism.ts'
import { mergeLaws } from '../../../sim/checkers/counters/merge-laws.ts'
import { monotonicCounts } from '../../../sim/checkers/counters/monotonic-counts.ts'
import { ownCounts } from '../../../sim/checkers/counters/own-counts.ts'
import type { Oracle } from '../../../sim/checkers/oracle.ts'
import { readExperiment } from '../../../sim/command/experiment-file.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import type { Adjustment } from '../../../src/core/limiter/check.ts'
import type { Limit } from '../../../src/core/limiter/limit.ts'
import { Limiter } from '../../../src/core/limiter/limiter.ts'
import { DEBT_ACTORS } from '../../../src/core/limiter/store/actor-table.ts'
import { KeyStore } from '../../../src/core/limiter/store/key-store.ts'
import { inOrder } from '../../../src/core/limiter/tables/limit-roles.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { CHECK, stage } from './stage.ts'

afterEach(() => vi.restoreAllMocks())

/** Changes the level that every node computes from its counts. */
function changeFold(change: (units: number) => number): void {
  const replicatedLevel = KeyStore.prototype.replicatedLevel
  vi.spyOn(KeyStore.prototype, 'replicatedLevel').mockImplementation(function (
    this: KeyStore,
    ...args
  ) {
    return change(replicatedLevel.apply(this, args))
  })
}

function firstViolation(regression: string, oracle: Oracle): string | undefined {
  const file = fileURLToPath(new URL(`../regressions/${regression}.json`, import.meta.url))
  return runExperiment(readExperiment(file), [oracle]).violations[0]?.what
}

describe('the merge oracle (3)', () => {
  test('reports merges that depend on the order', () => {
    const sides = [[n1], [n2, n3]]
    const scene = stage(mergeLaws, { faults: [{ atMs: 100, type: 'split', sides }] })
    const merge = Limiter.prototype.merge
    vi.spyOn(Limiter.prototype, 'merge').mockImplementation(function (this: Limiter, ...args) {
      const isEmpty = [...this.rules].every(({ store }) => store.table.keyCount === 0)
      // Only an empty limiter accepts counts.
      return isEmpty || this.actors.self.node !== 'nobody'
        ? merge.apply(this, args)
        : merge.call(this, { actors: [], blocks: [] }, undefined, 0)
    })
    scene.run(30_000)
    expect(scene.found[0]).toMatch(/depends on the order/)
  })
})

describe('the fold oracles', () => {
  test('report a level too far above the true one (6)', () => {
    const scene = stage(foldTightness)
    scene.run(1_000)
    expect(scene.found).toEqual([])
    changeFold((units) => units + 150 * 10)
    scene.run(1_000)
    expect(scene.found[0]).toMatch(/above the true/)
  })

  test('report different levels for equal counts (7)', () => {
    const scene = stage(foldDeterminism, { workload: [] })
    scene.world.sendRequest(n1, CHECK)
    scene.run(1_500)
    expect(scene.found).toEqual([])
    let calls = 0
    changeFold((units) => {
      calls += 1
      return units + calls
    })
    scene.world.sendRequest(n1, CHECK)
    scene.run(2_000)
    expect(scene.found[0]).toMatch(/have equal counts/)
  })
})

test.each<[string, readonly Adjustment[], number, boolean]>([
  ['half a token after a refund', ['refund'], -0.5, true],
  ['half a token after a refund while a penalty was in use', ['penalise', 'refund'], -0.5, false],
  ['more than a token after both', ['penalise', 'refund'], -1.5, true],
])(
  'a bucket %s below the true level is a violation, or rounding (5)',
  (_, actions, tokens, isReported) => {
    const scene = stage(bucketSafety)
    scene.run(1_150)
    const { world } = scene
    const node = world.ownerOf('demo', 'hot')
    const key = world.keyHashHex('demo', 'hot')
    const nowMs = Math.floor(world.nowMs)
    for (const action of actions) {
      world.ledger.record({ atMs: world.nowMs, node, rule: 'demo', key, cost: 1, action })
    }
    const { store } = scene.ruleOf(node)
    const { hi, lo } = world.keyHash('demo', 'hot')
    const row = store.table.find(hi, lo)
    const { tokenUnits } = store.limits[0] as Limit
    store.setLevel(row, 0, store.level(row, 0, nowMs) + tokens * tokenUnits, nowMs)
    scene.run(1_000)
    expect(scene.found.length > 0).toBe(isReported)
  },
)

describe('while reports fill the counts of a slice', () => {
  test('a count that stays below the maximum is a violation (10)', () => {
    expect(firstViolation('10-1884', ownCounts)).toBeUndefined()
    const { raiseCount } = KeyStore.prototype
    vi.spyOn(KeyStore.prototype, 'raiseCount').mockImplementation(function (
      this: KeyStore,
      row,
      index,
      slice,
      count,
      nowMs,
    ) {
      const isLastActor = this.table.actor(row) === DEBT_ACTORS.at(-1)
      return raiseCount.call(this, row, index, slice, isLastActor ? 1 : count, nowMs)
    })
    expect(firstViolation('10-1884', ownCounts)).toMatch(/counts 7 .* but admitted 9/)
  })

  test('a bucket that rises by more than the reports is a violation (6)', () => {
    expect(firstViolation('10-1884', bucketTightness)).toBeUndefined()
    const { setLevel } = KeyStore.prototype
    vi.spyOn(KeyStore.prototype, 'setLevel').mockImplementation(function (
      this: KeyStore,
      row,
      index,
      units,
      nowMs,
    ) {
      const { tokenUnits } = this.limits[index] as Limit
      setLevel.call(this, row, index, units > 6 * tokenUnits ? units + tokenUnits : units, nowMs)
    })
    expect(firstViolation('10-1884', bucketTightness)).toMatch(/raised its bucket/)
  })
})

test('limits that change places without their counts are a violation (9)', () => {
  expect(firstViolation('9-2368', monotonicCounts)).toBeUndefined()
  vi.spyOn(KeyStore.prototype, 'reorderLimits').mockImplementation(function (
    this: KeyStore,
    order,
  ) {
    this.changeLimits(inOrder(this.limits, order))
  })
  expect(firstViolation('9-2368', monotonicCounts)).toMatch(/holds 0 .* after 3/)
})
