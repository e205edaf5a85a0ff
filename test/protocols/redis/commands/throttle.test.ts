import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { RedisServer } from '../../../../src/protocols/redis/server/redis-server.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../../support/in-process/memory-node.ts'
import { RedisClient } from '../../../support/redis/redis-client.ts'
import { startRedisServer } from '../../../support/redis/redis-servers.ts'

const RULES = {
  version: 1,
  rules: [{ name: 'api', limits: [{ rate: '1/s' }], limits_from_request: true }],
  overrides: [
    { rule: 'api', key: 'partner', limits: [{ rate: '100/m', burst: 40 }] },
    { rule: 'api', key: 'banned', limits: [{ rate: '0/s' }] },
  ],
}

const node = new MemoryNode(parseRulesValue(RULES))
let server: RedisServer
let client: RedisClient
beforeAll(async () => {
  const started = await startRedisServer(node)
  server = started.server
  client = await RedisClient.open(started.url)
})
afterAll(async () => {
  client.socket.destroy()
  await server.close()
})

describe('CL.THROTTLE', () => {
  test('answers like redis-cell in its manual', async () => {
    expect(await client.send('CL.THROTTLE user123 15 30 60')).toEqual([0, 16, 15, -1, 2])
  })

  test('counts each key that is not UTF-8 by itself', async () => {
    const limited: unknown[] = []
    for (const key of ['m\xfc', 'm\xf6', 'm\xc3\xbc', 'm\xef\xbf\xbd', 'm\xfc']) {
      limited.push(Object(await client.send(`CL.THROTTLE ${key} 0 1 3600`))[0])
    }
    expect(limited).toEqual([0, 0, 0, 0, 1])
  })

  // The cases of redis-cell's own test, with a limit of 5 and one token per second.
  test.each([
    // After ms, quantity, and the reply: limited, remaining, retry after and reset after seconds.
    [0, 6, 1, 5, -1, 0],
    [0, 1, 0, 4, -1, 1],
    [0, 1, 0, 3, -1, 2],
    [0, 1, 0, 2, -1, 3],
    [0, 1, 0, 1, -1, 4],
    [0, 1, 0, 0, -1, 5],
    [0, 1, 1, 0, 1, 5],
    [3_000, 1, 0, 2, -1, 3],
    [3_100, 1, 0, 1, -1, 4],
    [4_000, 1, 0, 1, -1, 4],
    [8_000, 1, 0, 4, -1, 1],
    [9_500, 1, 0, 4, -1, 1],
    [9_500, 0, 0, 4, -1, 1],
    [9_500, 2, 0, 2, -1, 3],
    [9_500, 5, 1, 2, 3, 3],
  ])('after %i ms, quantity %i', async (afterMs, quantity, limited, remaining, retry, reset) => {
    node.nowMs = 1_800_000_000_000 + afterMs
    const reply = await client.send(`CL.THROTTLE foo 4 1 1 ${quantity}`)
    expect(reply).toEqual([limited, 5, remaining, retry, reset])
  })

  test('changes the limit of a key with the next command, and keeps what is in use', async () => {
    expect(await client.send('CL.THROTTLE changing 9 10 60 6')).toEqual([0, 10, 4, -1, 36])
    expect(await client.send('CL.THROTTLE changing 19 20 60 1')).toEqual([0, 20, 13, -1, 21])
  })

  test('uses the overrides of the rules file first', async () => {
    expect(await client.send('CL.THROTTLE partner 0 1 60')).toEqual([0, 40, 39, -1, 1])
    expect(await client.send('CL.THROTTLE partner 0 1 60 41')).toEqual([1, 40, 39, -1, 1])
    expect(await client.send('CL.THROTTLE banned 9 10 1')).toEqual([1, 0, 0, 3_600, 3_600])
  })

  test('counts a key like a check over HTTP with the same limits', async () => {
    await client.send('cl.throttle both 9 10 60 4')
    const limits = [{ rate: '10/m' }]
    expect(await node.check({ rule: 'api', key: 'both', limits })).toMatchObject({ remaining: 5 })
  })

  const notAnInteger = 'ERR value is not an integer or out of range:'
  test.each([
    [
      'a',
      "ERR wrong number of arguments for 'CL.THROTTLE' command: write CL.THROTTLE key max_burst",
    ],
    ['a 1 1 1 1 1', "ERR wrong number of arguments for 'CL.THROTTLE'"],
    ['a -1 1 1', `${notAnInteger} max_burst is a whole number from 0 on`],
    ['a 1.5 1 1', `${notAnInteger} max_burst`],
    ['a 1 0 1', `${notAnInteger} count is a whole number from 1 on`],
    ['a 1 1 0', `${notAnInteger} period is a whole number from 1 on`],
    ['a 1 1 1 -1', `${notAnInteger} quantity is a whole number from 0 on`],
    ['a 1 1 1 x', `${notAnInteger} quantity`],
    [
      'a 4294967295 1 1',
      'ERR burst must be a whole number from 0 to 4294967295, such as 20, not 4294967296',
    ],
    ['a 99999 1 999999999', 'ERR burst 100000 times the period of 999999999000 ms is above'],
    [' 1 1 1', 'ERR the key is empty'],
    [`${'k'.repeat(257)} 1 1 1`, 'ERR the key must be 1 to 256 bytes of UTF-8, this one has 257'],
  ])('refuses %j', async (words, message) => {
    const reply = await client.send(`CL.THROTTLE ${words}`)
    expect(reply).toBeInstanceOf(Error)
    expect((reply as Error).message).toContain(message)
  })
})
