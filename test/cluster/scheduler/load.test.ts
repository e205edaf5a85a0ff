import { expect, test } from 'vitest'
import { LATE_NODE_MS, Load } from '../../../cluster/scheduler/load.ts'
import { STALL_MS } from '../../../cluster/timing.ts'

test('the worst lag is remembered for ten to twenty seconds', () => {
  const load = new Load()
  expect(load.lagMsMax).toBe(0)
  load.onTick(300, 100_000)
  for (let atMs = 100_010; atMs <= 110_000; atMs += 10) load.onTick(1, atMs)
  expect(load.lagMsMax).toBe(300)
  for (let atMs = 110_010; atMs <= 120_000; atMs += 10) load.onTick(2, atMs)
  expect(load.lagMsMax).toBe(300)
  for (let atMs = 120_010; atMs <= 130_000; atMs += 10) load.onTick(1, atMs)
  expect(load.lagMsMax).toBe(2)
})

test('a node is late for some seconds after a stall', () => {
  const load = new Load()
  load.onTick(STALL_MS, 0)
  expect(load.isLate(0)).toBe(false)
  load.onTick(STALL_MS + 1, 100)
  load.onTick(0, 200)
  expect([load.isLate(99 + LATE_NODE_MS), load.isLate(100 + LATE_NODE_MS)]).toEqual([true, false])
})

test('there is a backlog for as long as each turn accepts a connection', () => {
  const load = new Load()
  const backlogsMs = [true, true, true, false, true].map((hasAccepted, turn) => {
    if (hasAccepted) load.onAccepted(100 * turn)
    load.endTurn()
    return load.backlogMs(100 * (turn + 1))
  })
  expect(backlogsMs).toEqual([0, 200, 300, 0, 0])
})
