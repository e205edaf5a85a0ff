import { expect, test } from 'vitest'
import { Outbox } from '../../../cluster/outbox.ts'
import { type Pass, type PushDependencies, Pusher } from '../../../cluster/push/pusher.ts'
import type { ReplicatedState } from '../../../cluster/replicated-state.ts'
import { Load } from '../../../cluster/scheduler/load.ts'
import { WorkBudget } from '../../../cluster/scheduler/work-budget.ts'
import { n2 } from '../../support/core/nodes.ts'

/** Each batch reads one key. The keys 0 and 1 have a slow limit, and key 2 has a fast one. */
const state: Pick<ReplicatedState, 'nextCountsByRecipient'> = {
  nextCountsByRecipient(recipientsOf, { row }) {
    recipientsOf(row)
    const next = row < 2 ? { rule: 0, row: row + 1, isPastSlowLimits: row === 1 } : undefined
    return { counts: new Map(), next }
  },
}

function twoJobs() {
  const jobs: { urgent?: Pass; other?: Pass } = {}
  const link = { isFull: false }
  const read: string[] = []
  const budget = new WorkBudget({ load: new Load(), rowCount: () => 3 })
  const dependencies = { state, budget, outbox: new Outbox(), isCongested: () => link.isFull }
  const pusher = new Pusher(dependencies as unknown as PushDependencies, [
    { plan: () => jobs.urgent },
    { plan: () => jobs.other },
  ])
  const pass = (name: string, limits: Pass['limits']): Pass => ({
    state: 'new',
    limits,
    peers: () => [n2],
    recipientsOf(key, limit) {
      read.push(`${name} ${key} ${limit}`)
      return []
    },
  })
  const run = (ticks: number) => {
    for (let tick = 0; tick < ticks; tick++) pusher.tick(0)
    return read.splice(0)
  }
  return { jobs, link, pusher, pass, run }
}

test('a more urgent job interrupts a pass, which then begins again', () => {
  const { jobs, pusher, pass, run } = twoJobs()
  jobs.other = pass('a', 'all')
  expect(run(2)).toEqual(['a 0 slow', 'a 1 slow'])
  jobs.urgent = pass('b', 'slow')
  expect(run(9)).toEqual(['b 0 slow', 'b 1 slow', 'a 0 slow', 'a 1 slow', 'a 2 fast'])
  expect([jobs.urgent.state, jobs.other.state, pusher.isActive]).toEqual(['done', 'done', false])
})

test('a pass continues where a full link or a wait has paused it', () => {
  const { jobs, link, pusher, pass, run } = twoJobs()
  let isWaiting = false
  jobs.urgent = { ...pass('a', 'all'), isWaiting: () => isWaiting }
  expect(run(1)).toEqual(['a 0 slow'])
  link.isFull = true
  expect([run(3), pusher.isActive]).toEqual([[], true])
  link.isFull = false
  isWaiting = true
  expect([run(3), pusher.isActive]).toEqual([[], false])
  isWaiting = false
  expect(run(3)).toEqual(['a 1 slow', 'a 2 fast'])
})
