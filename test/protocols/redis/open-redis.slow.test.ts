import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { describe, expect, test } from 'vitest'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../support/in-process/test-node.ts'
import { Authority } from '../../support/network/certificates.ts'
import { RedisClient } from '../../support/redis/redis-client.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { folder, write } = temporaryFolder()
const nodes = nodesToClose()

const LIMITS = [{ rate: '1/s' }]
const api = { name: 'api', limits: LIMITS, limits_from_request: true }
const web = { ...api, name: 'web' }
const plain = { name: 'plain', limits: LIMITS }

async function connectTo(node: TestNode, address = '127.0.0.1:0'): Promise<RedisClient> {
  return RedisClient.open(await node.listenRedis(address))
}

describe('the rule for the keys', () => {
  test.each([
    [[plain], undefined, 'no rule accepts limits: set limits_from_request: true in one'],
    [[api, web], undefined, 'several rules accept limits (api, web): choose one (--redis-rule)'],
    [[api, plain], 'plain', 'rule "plain" accepts no limits: set limits_from_request: true in it'],
    [[api], 'other', 'there is no rule "other": add it with limits_from_request: true'],
  ])('cannot be found: %#', async (rules, redisRule, message) => {
    const node = await nodes.create({ rules, ...(redisRule !== undefined && { redisRule }) })
    await expect(node.listenRedis('127.0.0.1:0')).rejects.toThrow(`Redis clients: ${message}`)
  })

  test('is the chosen one, and follows the rules file', async () => {
    const node = await nodes.create({ rules: [api, web], redisRule: 'web' })
    const client = await connectTo(node)
    await client.send('CL.THROTTLE ann 9 10 60 3')
    expect(node.inspect('web', 'ann')).toMatchObject({ limits: [{ counts: [{ tokens: 3 }] }] })
    await node.reload([api])
    expect(await client.send('CL.THROTTLE ann 9 10 60')).toEqual(
      new Error('ERR there is no rule "web": add it with limits_from_request: true'),
    )
    await node.reload([web])
    expect(await client.send('CL.THROTTLE ann 9 10 60')).toHaveLength(5)
  })
})

test('tokens come from a file, which can change', async () => {
  const [first, second] = ['a'.repeat(32), 'b'.repeat(32)]
  const redisTokenFile = write('redis.token', `${first}\r\n`)
  const node = await nodes.create({ rules: [api], redisTokenFile })
  const client = await connectTo(node)
  expect(await client.send('PING')).toBeInstanceOf(Error)
  expect(await client.send(`AUTH ${first}`)).toBe('OK')
  writeFileSync(redisTokenFile, second)
  await node.renewCredentials()
  expect(`${await client.send('PING')}`).toContain('NOAUTH')
  expect(await client.send(`AUTH ${first}`)).toBeInstanceOf(Error)
  expect(await client.send(`AUTH default ${second}`)).toBe('OK')
})

test('listens on a Unix socket, and with TLS on TCP', async () => {
  const authority = new Authority()
  const node = await nodes.create({ rules: [api], tls: authority.issue('node', 'node') })
  authority.remove()
  const unix = await connectTo(node, `unix:${join(folder, 'redis.sock')}`)
  expect(await unix.send('PING')).toBe('PONG')
  const url = await node.listenRedis('127.0.0.1:0')
  expect(url).toMatch(/^rediss:/)
  const socket = connectTls({ port: Number(new URL(url).port), rejectUnauthorized: false })
  expect(await new RedisClient(socket).send('CL.THROTTLE tls 9 10 60')).toHaveLength(5)
})

test('counts checks like those over HTTP', async () => {
  const node = await nodes.create({ rules: [api] })
  const client = await connectTo(node)
  await client.sendAll(['CL.THROTTLE m 1 1 60 2', 'CL.THROTTLE m 1 1 60', 'CL.THROTTLE m 1 1 60 9'])
  const metrics = (await node.admin.inject('/metrics')).body
  for (const [result, strategy] of [
    ['allowed', 'token-bucket'],
    ['denied', 'token-bucket'],
    ['rejected', 'none'],
  ]) {
    const labels = `result="${result}",strategy="${strategy}",rule="api"`
    expect(metrics).toContain(`rate_limiter_checks_total{${labels}} 1`)
  }
})

test('two nodes count one limit, and answer a pipeline in its order', async () => {
  const cluster = { listen: ['127.0.0.1:0'] }
  const first = await nodes.create({ rules: [api], name: 'n1', cluster })
  const seeds = first.peerAddresses
  const second = await nodes.create({ rules: [api], name: 'n2', cluster: { ...cluster, seeds } })
  for (const node of [first, second]) {
    const isComplete = () => node.cluster().members.filter(({ state }) => state === 'active').length
    await expect.poll(isComplete).toBe(2)
  }
  const keys = Array.from({ length: 50 }, (_, at) => `key-${at}`)
  const commands = keys.map((key, at) => `CL.THROTTLE ${key} 99 1 60 ${at + 1}`)
  const clients = [await connectTo(first), await connectTo(second)]
  for (const [turn, client] of clients.entries()) {
    const replies = await client.sendAll(commands)
    const remaining = replies.map((reply) => (reply as number[])[2])
    expect(remaining).toEqual(keys.map((_, at) => 100 - (turn + 1) * (at + 1)))
  }
})
