import { once } from 'node:events'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { readDirectly } from '../../../../src/protocols/http/stream/read-directly.ts'

test('a paused socket keeps its chunks in order, and asks for no more when its buffer is full', async () => {
  const socket = new Readable({ read: () => undefined, highWaterMark: 1 })
  let text = ''
  socket.on('data', (chunk) => {
    text += chunk
  })
  readDirectly(socket)
  expect(socket.push(Buffer.from('a'))).toBe(true)
  expect(socket.pause().push(Buffer.from('b'))).toBe(false)
  socket.resume().push(Buffer.from('c'))
  expect(text).toBe('a')
  socket.push(null)
  await once(socket, 'end')
  expect(text).toBe('abc')
})
