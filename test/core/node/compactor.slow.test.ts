import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { SELF } from '../../../src/core/limiter/store/actor-table.ts'
import { COMPACTION_AFTER_MS } from '../../../src/core/node/compactor.ts'
import { Generations, PLAN_KEYS, PLAN_TOKENS } from '../../support/core/generations.ts'

test('the counts of a few former nodes do not push keys out of a table', () => {
  const fleet = new Generations(4 * PLAN_KEYS.length)
  for (let generation = 0; generation < 8; generation++) fleet.next(15_000)
  const remaining = PLAN_TOKENS - 8
  expect(fleet.answers).toMatchObject(PLAN_KEYS.map(() => ({ remaining })))
})

test('nodes with enough room write no summaries between the steps of a deployment', () => {
  const fleet = new Generations()
  const haveSummaries = () => fleet.limiters.map(({ actors }) => actors.hasSummaries)
  for (let generation = 0; generation < 20; generation++) fleet.next(100)
  fleet.world.runFor(60_000)
  expect(haveSummaries()).toEqual([false, false])
  fleet.world.runFor(COMPACTION_AFTER_MS)
  expect(haveSummaries()).toEqual([true, true])
})

test('no summary claims the time before its cluster, in which a lost cluster may have run', () => {
  const fleet = new Generations(4 * PLAN_KEYS.length)
  const [founder] = fleet.limiters
  const foundedMs = founder?.actors.scope(SELF).fromMs as number
  for (let generation = 0; generation < 3; generation++) fleet.next(15_000)
  const summaries = fleet.limiters
    .flatMap(({ actors }) => actors.scopes())
    .filter((one) => one.isSummary)
  expect(summaries.length).toBeGreaterThan(0)
  expect(summaries.filter(({ fromMs }) => fromMs < foundedMs)).toEqual([])
})

test('a member that is suspect again and again does not hold summaries back', () => {
  const fleet = new Generations(4 * PLAN_KEYS.length)
  const { network } = fleet.world
  for (let generation = 0; generation < 3; generation++) fleet.next(1_000)
  for (let round = 0; round < 4; round++) {
    network.isolate(fleet.world.liveNodes[0] as NodeId)
    fleet.world.runFor(3_800)
    network.healAll()
    fleet.world.runFor(4_000)
  }
  expect(fleet.limiters.map(({ actors }) => actors.hasSummaries)).toEqual([true, true])
})
