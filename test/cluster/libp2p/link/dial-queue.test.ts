import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { DialQueue, type DialTurn } from '../../../../cluster/libp2p/link/dial-queue.ts'
import {
  HANDSHAKE_TURN_MS,
  HANDSHAKES_MAX,
  UNCONNECTED_TURN_MS,
} from '../../../../cluster/libp2p/resource-limits.ts'

beforeEach(() => vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }))
afterEach(() => vi.useRealTimers())

async function pass(ms: number): Promise<void> {
  vi.advanceTimersByTime(ms)
  for (let turn = 0; turn < 4; turn++) await nextTurn()
}

/** Asks for twenty turns, and returns those that have begun. */
async function dialMany(connects: boolean, queue = new DialQueue()): Promise<DialTurn[]> {
  const begun: DialTurn[] = []
  for (let dial = 0; dial < 20; dial++) {
    void queue.takeTurn().then((turn) => {
      begun.push(turn)
      if (connects) turn.onConnected()
    })
  }
  await pass(0)
  return begun
}

test('a further handshake begins when one has ended', async () => {
  const begun = await dialMany(true)
  await pass(HANDSHAKE_TURN_MS - 1)
  expect(begun).toHaveLength(HANDSHAKES_MAX)
  begun[0]?.end()
  await pass(0)
  expect(begun).toHaveLength(HANDSHAKES_MAX + 1)
})

test.each([
  { what: 'hosts that do not answer', connects: false, afterMs: UNCONNECTED_TURN_MS },
  { what: 'stopped peers', connects: true, afterMs: HANDSHAKE_TURN_MS },
])('dials of $what give up their turns, each once', async ({ connects, afterMs }) => {
  const begun = await dialMany(connects)
  await pass(afterMs)
  expect(begun).toHaveLength(2 * HANDSHAKES_MAX)
  begun[0]?.end()
  await pass(0)
  expect(begun).toHaveLength(2 * HANDSHAKES_MAX)
})

test.each([
  { handshakeMs: 5, pauseMs: 100 },
  { handshakeMs: 400, pauseMs: 2_000 },
])('after a relink of $handshakeMs ms, the next one waits $pauseMs ms', async (row) => {
  let busyMs = 0
  const begun = await dialMany(true, new DialQueue('relink', () => busyMs))
  busyMs += row.handshakeMs
  begun[0]?.end()
  await pass(row.pauseMs - 1)
  expect(begun).toHaveLength(1)
  await pass(1)
  expect(begun).toHaveLength(2)
})

test('a relink that finds no host causes no pause', async () => {
  let busyMs = 0
  const begun = await dialMany(false, new DialQueue('relink', () => busyMs))
  busyMs += 400
  begun[0]?.end()
  await pass(0)
  expect(begun).toHaveLength(2)
})
