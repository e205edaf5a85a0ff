import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { LimiterInstance } from '../../../bench/load/limiter-instance.ts'

const closing: (() => void)[] = []
afterEach(() => {
  for (const close of closing.splice(0)) close()
})

async function instanceThat(answer: (socket: Socket) => void): Promise<LimiterInstance> {
  const server = createServer((socket) => {
    socket.on('data', () => answer(socket))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const instance = new LimiterInstance(`http://127.0.0.1:${port}`)
  closing.push(
    () => instance.close(),
    () => server.close(),
  )
  return instance
}

function ask(instance: LimiterInstance): Promise<readonly [status: number, answer: string]> {
  return new Promise((resolve) => {
    instance.ask(Buffer.from('?'), (status, answer) => resolve([status, answer.toString()]))
  })
}

test('an answer is complete, also if it arrives in parts', async () => {
  const [head, body] = ['HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nab', 'cd']
  const instance = await instanceThat((socket) => {
    socket.write(head, () => setImmediate(() => socket.write(body)))
  })
  expect(await ask(instance)).toEqual([200, head + body])
  expect(await ask(instance)).toEqual([200, head + body])
  expect(instance.isGone).toBe(false)
})

test('an instance is gone when the connection breaks during a request', async () => {
  const instance = await instanceThat((socket) => socket.destroy())
  expect(await ask(instance)).toEqual([0, ''])
  expect(instance.isGone).toBe(true)
})
