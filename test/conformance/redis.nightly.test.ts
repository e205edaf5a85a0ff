import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { findRedis } from '../../bench/harness/redis-server.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { MemoryNode } from '../support/in-process/memory-node.ts'
import { RedisClient, type RedisReply } from '../support/redis/redis-client.ts'
import { startRedisServer } from '../support/redis/redis-servers.ts'

// Weir must answer commands that are typed, and those about the connection, like Redis.

const found = findRedis()
const folder = mkdtempSync(join(tmpdir(), 'weir-redis-'))
const socket = join(folder, 'redis.sock')
let redis: ChildProcess | undefined
let started: Awaited<ReturnType<typeof startRedisServer>>

beforeAll(async () => {
  if (found !== true) return
  const options = ['--port', '0', '--unixsocket', socket, '--dir', folder, '--save', '']
  redis = spawn('redis-server', options, { stdio: 'ignore' })
  const node = new MemoryNode(
    parseRulesValue([{ name: 'api', limits: [{ rate: '1/s' }], limits_from_request: true }]),
  )
  started = await startRedisServer(node)
  await vi.waitFor(() => expect(existsSync(socket)).toBe(true), { timeout: 10_000 })
})
afterAll(async () => {
  if (redis !== undefined) {
    redis.kill()
    await once(redis, 'exit')
    await started.server.close()
  }
  rmSync(folder, { recursive: true })
})

/** The replies to lines, without the texts of errors and of HELLO. */
async function ask(url: string, lines: readonly string[]): Promise<unknown[]> {
  const client = await RedisClient.open(url)
  const end = `RESET\r\nECHO end\r\n`
  const bytes = Buffer.from(`${lines.join('\r\n')}\r\n${end}`, 'latin1')
  const replies = await client.write(bytes, lines.length + 2)
  client.socket.destroy()
  return replies.map(withoutTexts)
}

function withoutTexts(reply: RedisReply): unknown {
  if (reply instanceof Error) return 'an error'
  if (!Array.isArray(reply)) return reply
  return reply[0] === 'server' ? 'greeting' : reply.map(withoutTexts)
}

async function expectSameReplies(lines: readonly string[]): Promise<void> {
  const [own, theirs] = [await ask(started.url, lines), await ask(`unix:${socket}`, lines)]
  expect(own, JSON.stringify(lines)).toEqual(theirs)
}

test.skipIf(found !== true)('reads typed words alike', async () => {
  const parts = ['"', "'", '\\', ' ', '\t', 'x', 'n', 'a', '4', 'F', '\\x41', "\\'", '\xe0', '\xa0']
  const words = fc.array(fc.constantFrom(...parts), { maxLength: 12 }).map((all) => all.join(''))
  const property = fc.property(words, (typed) => expectSameReplies([`ECHO ${typed}`]))
  await fc.assert(property, { numRuns: 3_000 })
})

const COMMANDS = [
  ...['MULTI', 'EXEC', 'DISCARD', 'RESET', 'MULTI x', 'EXEC x', 'DISCARD x', 'RESET x'],
  ...['PING', 'PING a', 'ECHO a', 'ECHO', 'SELECT 0', 'SELECT 99', 'SELECT', 'FOO'],
  ...['AUTH default x', 'AUTH x', 'AUTH', 'HELLO 3', 'HELLO 3 AUTH default x', 'HELLO 9'],
  ...['CLIENT', 'CLIENT FOO', 'CLIENT SETNAME', 'CLIENT SETNAME a', 'CLIENT GETNAME'],
  ...['CLIENT GETNAME a', 'CLIENT NO-EVICT on', 'CONFIG', 'CONFIG FOO', 'COMMAND FOO'],
]

test.skipIf(found !== true)('answers commands about the connection alike', async () => {
  const commands = fc.array(fc.constantFrom(...COMMANDS), { minLength: 1, maxLength: 12 })
  const property = fc.property(commands, expectSameReplies)
  await fc.assert(property, { numRuns: 3_000 })
})
