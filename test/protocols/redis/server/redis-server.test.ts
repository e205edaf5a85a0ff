import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { BearerTokens } from '../../../../src/base/options/bearer-token.ts'
import type { Answer } from '../../../../src/core/limiter/check.ts'
import {
  AUTHENTICATION_TIMEOUT_MS,
  COMMAND_BYTES_MAX,
  PIPELINE_MAX,
  STALLED_TIMEOUT_MS,
  TRANSACTION_BYTES_MAX,
} from '../../../../src/protocols/redis/resource-limits.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../../support/in-process/memory-node.ts'
import { RedisClient, type RedisReply } from '../../../support/redis/redis-client.ts'
import { startRedisServer } from '../../../support/redis/redis-servers.ts'

const TOKEN = 'a'.repeat(32)
const RULES = [{ name: 'api', limits: [{ rate: '1/s' }], limits_from_request: true }]
const CHECK = 'CL.THROTTLE ann 999 1 60'

/** A node at which keys that begin with `slow` wait for `release`. */
class SlowNode {
  readonly #waiting: (() => void)[] = []
  readonly node = new MemoryNode(parseRulesValue(RULES))

  constructor() {
    const { driver } = this.node
    const check = driver.check.bind(driver)
    driver.check = (request) => {
      const answer = check(request) as Answer
      if (!request.key.startsWith('slow')) return answer
      return new Promise((resolve) => this.#waiting.push(() => resolve(answer)))
    }
  }

  get waiting(): number {
    return this.#waiting.length
  }

  release(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

const slow = new SlowNode()
const { node } = slow
let started: Awaited<ReturnType<typeof startRedisServer>>
beforeAll(async () => {
  started = await startRedisServer(slow.node)
})
afterEach(() => {
  Object.assign(started.state, { tokens: undefined, isOverloaded: false })
  vi.useRealTimers()
})
afterAll(async () => {
  expect(started.defects).toEqual([])
  await started.server.close()
})

async function open(): Promise<RedisClient> {
  const client = await RedisClient.open(started.url)
  onTestFinished(() => void client.socket.destroy())
  return client
}

const textOf = (reply: RedisReply | undefined) => (reply instanceof Error ? reply.message : reply)

describe('commands that clients send by themselves', () => {
  test.each([
    ['PING', 'PONG'],
    ['ping hello', 'hello'],
    ['ECHO hello', 'hello'],
    ['SELECT 0', 'OK'],
    ['SELECT 1', 'ERR DB index is out of range'],
    ['CLIENT SETINFO lib-name ioredis', 'OK'],
    ['CLIENT GETNAME', null],
    ['CLIENT LIST', "ERR unknown subcommand 'LIST' of CLIENT"],
    ['CONFIG GET save', ['save', '']],
    ['CONFIG SET save x', "ERR unknown subcommand 'SET' of CONFIG"],
    ['COMMAND INFO cl.throttle get', [['cl.throttle', -5, ['write'], 1, 1, 1], null]],
    ['COMMAND GETKEYS GET x', "ERR unknown subcommand 'GETKEYS' of COMMAND"],
    ['AUTH x', expect.stringContaining('without any password configured for the default user')],
    ['AUTH ann x', expect.stringContaining('without any password configured')],
    ['AUTH default x', 'OK'],
    ['HELLO 3 AUTH default x', expect.arrayContaining(['weir'])],
    ['COMMAND DOCS ping', ['ping', expect.arrayContaining(['group', 'connection'])]],
    ['GET key', expect.stringMatching(/^ERR unknown command 'GET': this is Weir, which has CL\.T/)],
    ['ECHO', "ERR wrong number of arguments for 'ECHO' command: write ECHO message"],
  ])('%s', async (command, expected) => {
    expect(textOf(await (await open()).send(command))).toEqual(expected)
  })

  test('describe the node and all commands', async () => {
    const client = await open()
    expect(await client.send('INFO')).toMatch(/^redis_version:7.*\r\n(.*\r\n)*loading:0\r\n/m)
    const count = await client.send('COMMAND COUNT')
    expect(await client.send('COMMAND')).toHaveLength(Number(count))
    expect(await client.send('COMMAND LIST')).toHaveLength(Number(count))
    expect(await client.send('COMMAND DOCS')).toHaveLength(2 * Number(count))
  })

  test('name the connection, and reset it', async () => {
    const client = await open()
    expect(await client.send('HELLO 3 SETNAME app')).toContain('weir')
    expect(await client.send('CLIENT GETNAME')).toBe('app')
    expect(textOf(await client.send('CLIENT SETNAME ä'))).toMatch(/^ERR Client names cannot/)
    expect(await client.send('RESET')).toBe('RESET')
    expect(await client.send('CLIENT GETNAME')).toBeNull()
  })
})

describe('authentication', () => {
  test('is required for all commands but a few', async () => {
    started.state.tokens = new BearerTokens([TOKEN])
    const client = await open()
    const replies = await client.sendAll(['PING', CHECK, 'HELLO 3', 'AUTH wrong', `AUTH ${TOKEN}`])
    expect(replies.map(textOf)).toEqual([
      'NOAUTH Authentication required.',
      'NOAUTH Authentication required.',
      expect.stringMatching(/^NOAUTH .*HELLO 3 AUTH default/),
      expect.stringMatching(/^WRONGPASS /),
      'OK',
    ])
    expect(await client.send(CHECK)).toHaveLength(5)
    expect(started.counts).toMatchObject({ missing: 3, wrong: 1 })
  })

  test('is possible with HELLO and any username', async () => {
    started.state.tokens = new BearerTokens([TOKEN])
    const client = await open()
    expect(textOf(await client.send('HELLO 3 AUTH app wrong'))).toMatch(/^WRONGPASS /)
    expect(textOf(await client.send(`HELLO 4 AUTH app ${TOKEN}`))).toMatch(/^NOPROTO /)
    expect(await client.send(`HELLO 3 SETNAME x AUTH app ${TOKEN}`)).toContain('proto')
    expect(await client.send('PING')).toBe('PONG')
  })

  test('has a time limit', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'performance'] })
    const { server, url } = await startRedisServer(node, new BearerTokens([TOKEN]))
    const client = await RedisClient.open(url)
    expect(textOf(await client.send('PING'))).toMatch(/^NOAUTH/)
    const late = client.write('', 1)
    vi.advanceTimersByTime(AUTHENTICATION_TIMEOUT_MS + 2_000)
    expect((await late).map(textOf)).toEqual(['NOAUTH the client did not authenticate in time'])
    await once(client.socket, 'close')
    await server.close()
  })
})

describe('pipelines', () => {
  test('are decided at once, and answered in order', async () => {
    const replies = await (await open()).sendAll([
      'CL.THROTTLE p 9 1 60 4',
      'PING',
      'CL.THROTTLE p 9 1 60',
    ])
    expect(replies).toEqual([[0, 10, 6, -1, 240], 'PONG', [0, 10, 5, -1, 300]])
  })

  test('keep their order while a check waits for another node', async () => {
    const client = await open()
    const first = client.sendAll(['CL.THROTTLE slow-1 9 1 60', 'PING'])
    await expect.poll(() => slow.waiting).toBe(1)
    const received: string[] = []
    const second = client.sendAll(['ECHO 1']).then(() => received.push('second'))
    const third = client.sendAll(['CL.THROTTLE slow-2 9 1 60']).then(() => received.push('third'))
    await expect.poll(() => slow.waiting).toBe(2)
    expect(received).toEqual([])
    slow.release()
    expect(await first).toEqual([[0, 10, 9, -1, 60], 'PONG'])
    await Promise.all([second, third])
    expect(received).toEqual(['second', 'third'])
  })

  test('wait in the socket while too many commands are in flight', async () => {
    const client = await open()
    const commands = Array.from(
      { length: 3 * PIPELINE_MAX },
      (_, at) => `CL.THROTTLE slow${at} 9 1 60`,
    )
    const replies = client.sendAll(commands)
    await expect.poll(() => slow.waiting).toBe(PIPELINE_MAX)
    expect(await (await open()).send('PING')).toBe('PONG')
    expect(slow.waiting).toBe(PIPELINE_MAX)
    const timer = setInterval(() => slow.release(), 1)
    expect(await replies).toHaveLength(3 * PIPELINE_MAX)
    clearInterval(timer)
  })

  test('are complete if the client ends its side', async () => {
    const client = await open()
    const replies = client.sendAll(['CL.THROTTLE slow-end 9 1 60', ...Array(2_500).fill('PING')])
    client.socket.end()
    await expect.poll(() => slow.waiting).toBe(1)
    slow.release()
    expect((await replies).at(-1)).toBe('PONG')
    await once(client.socket, 'close')
  })

  test('end after QUIT', async () => {
    const client = await open()
    expect((await client.sendAll(['PING', 'QUIT', 'PING'])).map(textOf)).toEqual([
      'PONG',
      'OK',
      'closed',
    ])
  })
})

describe('transactions', () => {
  test('run all commands at once', async () => {
    const client = await open()
    const commands = ['MULTI', 'CL.THROTTLE t 9 1 60', 'ECHO x', 'SELECT 1', 'EXEC', 'PING']
    const [begun, queued, , , result, after] = await client.sendAll(commands)
    expect([begun, queued, after]).toEqual(['OK', 'QUEUED', 'PONG'])
    expect(result).toEqual([[0, 10, 9, -1, 60], 'x', expect.any(Error)])
  })

  test.each(['GET x', 'ECHO', 'CL.THROTTLE m 9', 'MULTI x', 'CLIENT LIST', 'CLIENT SETNAME'])(
    'run no command if one of them is refused: %s',
    async (refused) => {
      const take = 'CL.THROTTLE m 9 1 60'
      const replies = await (await open()).sendAll([
        'MULTI',
        take,
        refused,
        take,
        'EXEC',
        `${take} 0`,
      ])
      expect(replies.map(textOf)).toEqual([
        ...['OK', 'QUEUED', expect.stringMatching(/^ERR (unknown|wrong number)/), 'QUEUED'],
        ...[expect.stringMatching(/^EXECABORT /), [0, 10, 10, -1, 0]],
      ])
    },
  )

  test('end with an EXEC that is not valid', async () => {
    const commands = ['MULTI', 'CL.THROTTLE e 9 1 60', 'EXEC now', 'EXEC', 'CL.THROTTLE e 9 1 60 0']
    const replies = await (await open()).sendAll(commands)
    expect(replies.map(textOf).slice(2)).toEqual([
      ...[expect.stringMatching(/^EXECABORT /), 'ERR EXEC without MULTI', [0, 10, 10, -1, 0]],
    ])
  })

  test('can be discarded, and need MULTI', async () => {
    const commands = ['MULTI', 'MULTI', 'CL.THROTTLE d 9 1 60', 'DISCARD', 'EXEC', 'DISCARD']
    const replies = await (await open()).sendAll([...commands, 'CL.THROTTLE d 9 1 60 0'])
    expect(replies.map(textOf)).toEqual([
      ...['OK', 'ERR MULTI calls can not be nested', 'QUEUED', 'OK'],
      ...['ERR EXEC without MULTI', 'ERR DISCARD without MULTI', [0, 10, 10, -1, 0]],
    ])
  })

  test('have a maximum size', async () => {
    const client = await open()
    const long = `ECHO ${'x'.repeat(COMMAND_BYTES_MAX - 100)}`
    const count = Math.ceil(TRANSACTION_BYTES_MAX / long.length) + 1
    const replies = await client.sendAll(['MULTI', ...Array(count).fill(long), 'EXEC', 'PING'])
    expect(replies.slice(-3).map(textOf)).toEqual([
      expect.stringContaining('ERR a transaction has at most'),
      expect.stringContaining('EXECABORT'),
      'PONG',
    ])
  })
})

describe('the server', () => {
  test('refuses what is not the protocol, and closes', async () => {
    const client = await open()
    expect((await client.write('PING\r\n*1\r\nfoo\r\nPING\r\n', 3)).map(textOf)).toEqual([
      'PONG',
      'ERR Protocol error: a word does not begin with "$" and its length',
      'closed',
    ])
  })

  test('refuses requests of browsers, whatever is in their body', async () => {
    const body = 'CL.THROTTLE browser 9 1 60\r\n'
    const client = await open()
    const replies = await client.write(`POST / HTTP/1.1\r\nHost: x\r\n\r\n${body}`, 2)
    expect(replies.map(textOf)).toEqual([expect.stringContaining('not for HTTP'), 'closed'])
    expect(await (await open()).send('CL.THROTTLE browser 9 1 60 0')).toEqual([0, 10, 10, -1, 0])
  })

  test('sheds checks while the node is overloaded, and nothing else', async () => {
    started.state.isOverloaded = true
    const replies = await (await open()).sendAll([CHECK, 'PING'])
    expect(replies.map(textOf)).toEqual([expect.stringMatching(/^BUSY /), 'PONG'])
  })

  test('answers what it has received before it closes', async () => {
    const other = new SlowNode()
    const { server, url } = await startRedisServer(other.node)
    const client = await RedisClient.open(url)
    const replies = client.sendAll(['CL.THROTTLE slow-close 9 1 60', 'PING'])
    await expect.poll(() => other.waiting).toBe(1)
    const closed = server.close()
    expect(server.server.listening).toBe(false)
    other.release()
    expect(await replies).toEqual([[0, 10, 9, -1, 60], 'PONG'])
    await closed
  })
})

describe('clients that keep the node waiting', () => {
  test('ends connections whose client does not complete a command', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'performance'] })
    const { server, url } = await startRedisServer(node)
    const [idle, late] = [await RedisClient.open(url), await RedisClient.open(url)]
    const replies = late.write('PING\r\nPI', 2)
    expect(await idle.send('PING')).toBe('PONG')
    vi.advanceTimersByTime(STALLED_TIMEOUT_MS + 2_000)
    expect((await replies).map(textOf)).toEqual([
      'PONG',
      'ERR the rest of the command did not arrive in time',
    ])
    expect(await idle.send('PING')).toBe('PONG')
    await server.close()
  })

  test('cuts connections whose client does not read its replies', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'performance'] })
    const { server, url } = await startRedisServer(node)
    const { socket } = await RedisClient.open(url)
    socket.pause()
    const commands = `ECHO ${'x'.repeat(COMMAND_BYTES_MAX - 100)}\r\n`.repeat(64)
    while (!socket.destroyed) {
      // Until neither side reads any more.
      if (!socket.writableNeedDrain) socket.write(commands)
      await delay(1)
      vi.advanceTimersByTime(STALLED_TIMEOUT_MS / 10)
    }
    await server.close()
  })
})
