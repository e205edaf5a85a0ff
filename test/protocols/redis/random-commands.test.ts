import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { encodeCommand } from '../../../src/protocols/redis/protocol/inline-command.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { anyCodePoint } from '../../support/any-code-point.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { RedisClient } from '../../support/redis/redis-client.ts'
import { startRedisServer } from '../../support/redis/redis-servers.ts'

let started: Awaited<ReturnType<typeof startRedisServer>>
beforeAll(async () => {
  const node = new MemoryNode(
    parseRulesValue([{ name: 'api', limits: [{ rate: '1/s' }], limits_from_request: true }]),
  )
  started = await startRedisServer(node)
})
afterAll(async () => {
  await started.server.close()
})

const NAMES = [
  ...['CL.THROTTLE', 'MULTI', 'EXEC', 'DISCARD', 'HELLO', 'AUTH', 'RESET', 'PING', 'ECHO'],
  ...['SELECT', 'CLIENT', 'CONFIG', 'INFO', 'COMMAND', 'GET', '__proto__', 'constructor'],
]
const WORDS = [
  '0',
  '1',
  '-1',
  '2',
  '3',
  '60',
  'AUTH',
  'SETNAME',
  'GET',
  'DOCS',
  'INFO',
  'ID',
  '\r\n',
]
const word = fc.oneof(
  fc.constantFrom(...WORDS),
  fc.string({ unit: anyCodePoint }).map((text) => Buffer.from(text).toString('latin1')),
)
const command = fc
  .tuple(fc.constantFrom(...NAMES), fc.array(word, { maxLength: 6 }))
  .map(([name, words]) => encodeCommand([name, ...words]))

test('each command has one reply, whatever its words are', async () => {
  const commands = fc.array(command, { maxLength: 30 })
  await fc.assert(
    fc.property(commands, async (sent) => {
      const client = await RedisClient.open(started.url)
      // A transaction may be open.
      const end = [encodeCommand(['RESET']), encodeCommand(['ECHO', 'the end'])]
      const replies = await client.write(Buffer.concat([...sent, ...end]), sent.length + 2)
      client.socket.destroy()
      expect(replies.slice(-2)).toEqual(['RESET', 'the end'])
    }),
  )
  expect(started.defects).toEqual([])
})
