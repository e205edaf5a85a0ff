import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BackgroundWork } from '../../../src/runtime/timing/background-work.ts'

const CLIENTS = 40

/** A node with endless ticks of 50 ms gets many connections at once. Returns the ticks between the first and the last. */
async function ticksWhileAccepting(connectionMs: number, afterTickMs = 0): Promise<number> {
  let nowMs = 0
  let ticks = 0
  const ticksAtAccept: number[] = []
  const background = new BackgroundWork(() => nowMs)
  const server = createServer((socket) => {
    nowMs += connectionMs + (ticksAtAccept.at(-1) === ticks ? 0 : afterTickMs)
    ticksAtAccept.push(ticks)
    socket.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  background.start()
  onTestFinished(() => {
    background.stop()
    server.close()
  })
  const tick = () => {
    nowMs += 50
    ticks += 1
    if (ticksAtAccept.length < CLIENTS) background.schedule('tick', tick)
  }
  tick()
  const { port } = server.address() as AddressInfo
  for (let client = 0; client < CLIENTS; client++) connect(port, '127.0.0.1').resume()
  await vi.waitFor(() => expect(ticksAtAccept).toHaveLength(CLIENTS), 10_000)
  return Math.max(...ticksAtAccept) - Math.min(...ticksAtAccept)
}

test('waiting connections are accepted without a tick for each', async () => {
  expect(await ticksWhileAccepting(1)).toBeLessThan(CLIENTS / 4)
})

test('connections do not stop the ticks', async () => {
  expect(await ticksWhileAccepting(100)).toBeGreaterThanOrEqual(7)
})

test('the long turn after a tick does not use up the time of the connections', async () => {
  expect(await ticksWhileAccepting(1, 500)).toBeLessThan(CLIENTS / 4)
})

test('a tick comes after the messages of its turn', async () => {
  const background = new BackgroundWork()
  const order: string[] = []
  for (const job of ['tick', 'messages'] as const) background.schedule(job, () => order.push(job))
  await nextTurn()
  expect(order).toEqual(['messages', 'tick'])
})

test('jobs wait during a pause, which does not count as their delay', async () => {
  let nowMs = 0
  const background = new BackgroundWork(() => nowMs)
  const tick = vi.fn()
  background.pause()
  background.schedule('tick', tick)
  await nextTurn()
  expect(tick).not.toHaveBeenCalled()
  nowMs = 700
  background.resume()
  await nextTurn()
  expect(tick).toHaveBeenCalledOnce()
  expect(background.yieldedMs).toBe(700)
})
