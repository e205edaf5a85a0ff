import express from 'express'
import { expect, test, vi } from 'vitest'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { outputOf } from '../../cli/command-output.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { statuses } from './apps.ts'
import { collectWarnings } from './warnings.ts'

// `key: (request) => request.ip` counts a network. Operators and programs also name the plain address.

const rule = 'address'
const nodes = nodesToClose()
const warnings = collectWarnings()

async function start(address: string) {
  const node = await nodes.create({ rules: [{ name: rule, limits: [{ rate: '3/d' }] }] })
  const door = await node.listen('127.0.0.1:0')
  const client = openClient(door)
  const admin = await node.listenAdmin('127.0.0.1:0')
  const app = express().set('trust proxy', 'loopback')
  app.use(rateLimit({ client, rule, key: (request) => request.ip }))
  const url = await serveHttp(app.use((_, response) => response.end()))
  return {
    client,
    send: (times: number) => statuses(url, times, { 'x-forwarded-for': address }),
    explain: async (key: string) => {
      const [, json = ''] = await outputOf(
        'explain',
        '--rule',
        rule,
        '--key',
        key,
        '--json',
        '--url',
        door,
      )
      return JSON.parse(json)
    },
    weir: (...words: string[]) => outputOf(...words, '--rule', rule, '--admin', admin),
  }
}

test.for([
  ['192.0.2.3', '192.0.2.3'],
  ['192.0.2.4', '192.0.2.4/32'],
  ['2001:db8:3::1', '2001:db8:3::/64'],
  ['2001:db8::8', '2001:db8::8'],
] as const)('%s is blocked as %s', async ([address, key]) => {
  const app = await start(address)
  await app.weir('limits', 'block', '--key', key, '--reason', 'abuse')
  expect(await app.send(4)).toEqual([429, 429, 429, 429])
  await app.weir('limits', 'rm', '--key', key)
  expect(await app.send(4)).toEqual([200, 200, 200, 429])
})

test.for([
  ['192.0.2.5', '192.0.2.5'],
  ['192.0.2.6', '192.0.2.6/32'],
  ['2001:db8:5::1', '2001:db8:5::1'],
] as const)('%s gets penalties and refunds as %s', async ([address, key]) => {
  const app = await start(address)
  await app.client.penalty({ rule, key, cost: 2 })
  expect(await app.send(2)).toEqual([200, 429])
  expect(await app.client.refund({ rule, key })).toHaveProperty('remaining', 1)
  expect(await app.send(2)).toEqual([200, 429])
})

test.for(['192.0.2.8', '2001:db8:8::1'])('%s is reset', async (key) => {
  const app = await start(key)
  await app.send(3)
  expect(`${await app.weir('reset', '--key', key)}`).not.toContain('nothing was counted')
  expect(await app.send(4)).toEqual([200, 200, 200, 429])
})

test.for(['192.0.2.7', '2001:db8:7::1'])('operators see the usage of %s', async (key) => {
  const node = await start(key)
  await node.send(2)
  const explained = await node.explain(key)
  expect(explained.explain.rules[0].limits[0].inUse).toBe(2)
  const [, usage = ''] = await node.weir('usage', '--key', key, '--json')
  expect(JSON.parse(usage).present.usage[0].used).toBe(2)
})

test('limits that are set for an IPv4 address apply', async () => {
  const app = await start('192.0.2.9')
  await app.weir('limits', 'set', '--key', '192.0.2.9', '--limits', '4/d')
  expect(await app.send(5)).toEqual([200, 200, 200, 200, 429])
})

test('a request from an IPv6 address takes one call, and causes no warning', async () => {
  const { client, send } = await start('2001:db8:9::1')
  const spies = (['check', 'refund', 'usage'] as const).map((name) => vi.spyOn(client, name))
  await send(2)
  expect(spies.map(({ mock }) => mock.calls.length)).toEqual([2, 0, 0])
  expect(await warnings.read()).toEqual([])
})
