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
async function dialMany(
  connects: boolean,
  queue = new DialQueue(HANDSHAKES_MAX),
): Promise<DialTurn[]> {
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

test('after a handshake, the next one waits for the pause', async () => {
  const begun = await dialMany(true, new DialQueue(1, () => 100))
  begun[0]?.end()
  await pass(99)
  expect(begun).toHaveLength(1)
  await pass(1)
  expect(begun).toHaveLength(2)
})

test('a dial that finds no host causes no pause', async () => {
  const begun = await dialMany(false, new DialQueue(1, () => 100))
  begun[0]?.end()
  await pass(0)
  expect(begun).toHaveLength(2)
})
