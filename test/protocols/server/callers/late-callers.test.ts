import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Load } from '../../../../cluster/scheduler/load.ts'
import { LateCallers } from '../../../../src/protocols/server/callers/late-callers.ts'
import { AFTER_STALL_MS } from '../../../../src/protocols/server/resource-limits.ts'
import { watchAccepts } from '../../../../src/runtime/timing/accepts.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'

function setClock(): { nowMs: number } {
  const clock = { nowMs: 0 }
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs)
  onTestFinished(() => spy.mockRestore())
  return clock
}

test.each([
  [200, false, false],
  [300, false, true],
  [300, true, false],
  [3_000, true, true],
])('after a lag of %i ms (overloaded: %s), checks are late: %s', (lagMs, isOverloaded, isLate) => {
  const clock = setClock()
  const callers = new LateCallers()
  callers.observeLag(0, isOverloaded)
  callers.observeLag(lagMs, isOverloaded)
  expect(callers.isLate(new Socket())).toBe(isLate)
  clock.nowMs += AFTER_STALL_MS
  expect(callers.isLate(new Socket())).toBe(false)
})

test('checks are late after a stall within a tick', async () => {
  const [clock, callers] = [setClock(), new LateCallers()]
  callers.observeLag(0, false)
  clock.nowMs += 300
  await Promise.resolve()
  expect(callers.isLate(new Socket())).toBe(true)
})

test('a check does not overtake a late one of its connection', async () => {
  const [callers, socket] = [new LateCallers(), new Socket()]
  const listens = callers.stillListens(socket, () => undefined)
  expect([callers.isLate(socket), callers.isLate(new Socket())]).toEqual([true, false])
  expect([await listens, callers.isLate(socket)]).toEqual([true, false])
})

const CLIENTS = `
  for (let made = 0; made < 40; made++) {
    const socket = require('node:net').connect(process.argv[1], '127.0.0.1', () => socket.destroy())
  }`

test.each([
  [5, 0],
  // The first 250 ms have six turns.
  [50, 34],
])('of 40 queued connections and turns of %i ms, %i are late', async (turnMs, count) => {
  const clock = setClock()
  const [callers, server] = [new LateCallers(), createServer()]
  const late: boolean[] = []
  const load = new Load()
  onTestFinished(watchAccepts(() => load.onAccepted(clock.nowMs)))
  callers.watch({ overdueMs: () => 0, backlogMs: () => load.backlogMs(clock.nowMs) })
  callers.addServer(server)
  server.on('connection', (socket) => {
    late.push(callers.isLate(socket.destroy()))
    setImmediate(() => {
      clock.nowMs += turnMs
      load.endTurn()
    })
  })
  // This process accepts nothing until the clients have ended.
  execFileSync(process.execPath, ['-e', CLIENTS, `${await listenLocally(server)}`])
  while (late.length < 40) await once(server, 'connection')
  expect(late.filter(Boolean).length).toBe(count)
})
