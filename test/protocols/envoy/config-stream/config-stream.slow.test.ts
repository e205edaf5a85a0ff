import { readFileSync } from 'node:fs'
import { ServerCredentials } from '@grpc/grpc-js'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { decodeConfig } from '../../../../src/protocols/envoy/config-stream/config-message.ts'
import { parseConfigServerUrl } from '../../../../src/protocols/envoy/config-stream/config-server.ts'
import { freePorts } from '../../../chaos/free-ports.ts'
import {
  CONFIG_TYPE,
  type ConfigRequest,
  ConfigServer,
  encodeConfig,
} from '../../../support/envoy/config-server.ts'
import { RateLimitClient } from '../../../support/envoy/rate-limit-client.ts'
import { bookOf } from '../../../support/in-process/book-of.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../../support/in-process/test-node.ts'
import { Authority } from '../../../support/network/certificates.ts'

const limitOf = (requests_per_unit: number, domain = 'shop') => ({
  name: `gateway/${domain}`,
  domain,
  descriptors: [{ key: 'user', rate_limit: { unit: 'HOUR', requests_per_unit } }],
})

const isAcceptance = ({ version_info }: ConfigRequest) => version_info !== ''
const isRefusal = ({ error_detail }: ConfigRequest) => Boolean(error_detail)

const nodes = nodesToClose()

async function startServer(): Promise<{ server: ConfigServer; url: string }> {
  const server = new ConfigServer()
  onTestFinished(() => server.close())
  // Another program may take any other port while the server is down.
  const [port] = await freePorts(1)
  return { server, url: `xds://127.0.0.1:${await server.listen(port)}` }
}

async function startNode(options: Omit<TestNodeSettings, 'rules'>) {
  const node = await nodes.create({ rules: [], ...options })
  const client = new RateLimitClient(await node.listenRls('127.0.0.1:0'))
  onTestFinished(() => client.close())
  const limit = async (domain = 'shop') => {
    const descriptors = [{ entries: [{ key: 'user', value: 'ann' }] }]
    const { error, statuses } = await client.call({ domain, descriptors })
    return error ?? Object(statuses)[0].currentLimit?.requestsPerUnit
  }
  return { node, client, limit }
}

test.each([
  // Its certificate has this name, not the address.
  ['xdss://localhost:18001', 'localhost'],
  ['xds://[::1]:18001/', '::1'],
])('%s is the address of a server', (url, host) => {
  expect(parseConfigServerUrl(url)).toEqual({ host, port: 18_001 })
})

test('a node has the limits of its server when it starts, and follows them', async () => {
  const { server, url } = await startServer()
  server.serve(limitOf(5))
  const { node, limit } = await startNode({ rlsConfig: url, rlsConfigNodeId: 'gateway' })
  expect(await limit()).toBe(5)
  const accepted = await server.request(isAcceptance)
  expect(accepted).toMatchObject({ version_info: '1', node: { id: 'gateway' } })
  server.serve(limitOf(7), limitOf(8, 'bank'))
  await expect.poll(() => limit()).toBe(7)
  expect(await limit('bank')).toBe(8)
  const { body } = await node.admin.inject('/rlconfig')
  expect(body).toContain('shop.user: unit=HOUR requests_per_unit=7')
  server.serve()
  await expect.poll(() => limit()).toBeUndefined()
})

test('a node sends headers and metadata, and can accept more than 4 MiB', async () => {
  const { server, url } = await startServer()
  server.serve({ ...limitOf(5), name: 'x'.repeat(4_200_000) })
  const rlsSettings = {
    CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS: 'Authorization:Bearer a:b,x-team:shop',
    CONFIG_GRPC_XDS_NODE_METADATA: 'zone=eu=1,other',
    XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES: '5000000',
  }
  const { limit } = await startNode({ rlsConfig: url, rlsSettings })
  expect(await limit()).toBe(5)
  expect(server.headers).toMatchObject({ authorization: 'Bearer a:b', 'x-team': 'shop' })
  expect(server.requests[0]?.node).toEqual({
    id: 'default',
    metadata: { fields: { zone: { string_value: 'eu=1' } } },
  })
})

test('the order of the limits, which changes at each time, does not matter', async () => {
  const { server, url } = await startServer()
  server.serve(limitOf(5), limitOf(6, 'bank'))
  const { node } = await startNode({ rlsConfig: url })
  await server.request(isAcceptance)
  const { version } = bookOf(node)
  server.serve(limitOf(6, 'bank'), limitOf(5))
  await server.request(({ version_info }) => version_info === '2')
  expect(bookOf(node).version).toBe(version)
})

test('limits are read as those of a file', () => {
  const metadata = {
    fields: {
      none: { null_value: 0 },
      team: { struct_value: { fields: { id: { number_value: 7.5 }, on: { bool_value: true } } } },
      tags: { list_value: { values: [{ string_value: 'a' }, { null_value: 0 }] } },
    },
  }
  const unlimited = { unlimited: true, name: 'free', replaces: [{ name: 'all' }] }
  const blocked = { unit: 'WEEK', name: 'all' }
  const soft = { unit: 'MONTH', requests_per_unit: 3, name: '', replaces: [] }
  const descriptors = [
    { key: 'user', quota_mode: true, rate_limit: blocked, metadata },
    { key: 'soft', shadow_mode: true, rate_limit: soft },
  ]
  const plan = { key: 'plan', value: 'free', rate_limit: unlimited }
  const config = { name: 'a', domain: 'shop', descriptors: [plan, { key: 'plan', descriptors }] }
  const blockedInFile = { ...blocked, requests_per_unit: 0, replaces: [] }
  const inFile = { team: { id: 7.5, on: true }, tags: ['a'] }
  const [user, other] = descriptors
  const read = [{ ...user, rate_limit: blockedInFile, metadata: inFile }, other]
  expect(decodeConfig(encodeConfig(config))).toEqual({
    ...config,
    descriptors: [plan, { key: 'plan', descriptors: read }],
  })
})

test('refused limits change nothing, and are refused once a second', async () => {
  const { server, url } = await startServer()
  server.serve(limitOf(5))
  const lines: string[] = []
  const log = pino({}, { write: (line) => lines.push(line) })
  const { limit } = await startNode({ rlsConfig: url, log })
  await server.request(isAcceptance)
  const [user] = limitOf(6).descriptors
  server.serve(limitOf(6, 'bank'), { domain: 'shop', descriptors: [user, user] })
  const first = await server.request(isRefusal)
  expect(first).toMatchObject({
    version_info: '1',
    response_nonce: '2',
    error_detail: { message: expect.stringContaining('shop descriptors[1] descriptor "user"') },
  })
  const second = await server.request(isRefusal)
  expect(second.atMs - first.atMs).toBeGreaterThan(900)
  expect([await limit(), await limit('bank')]).toEqual([5, undefined])
  expect(lines.filter((line) => line.includes('rules_refused'))).toHaveLength(1)
  server.serve(limitOf(7))
  await expect.poll(() => limit()).toBe(7)
})

test('a node starts although its first limits are refused', async () => {
  const { server, url } = await startServer()
  server.serve({ domain: '' })
  const { limit } = await startNode({ rlsConfig: url })
  expect(await limit()).toBe('UNKNOWN')
  await server.request(isRefusal)
  server.serve(limitOf(5))
  await expect.poll(() => limit()).toBe(5)
})

test.each([
  ['another type', { type_url: 'envoy.Cluster', resources: [] }, 'the type is "envoy.Cluster"'],
  [
    'a resource that is no configuration',
    { type_url: CONFIG_TYPE, resources: [{ type_url: CONFIG_TYPE, value: Buffer.from('?') }] },
    'resource 0 is no RateLimitConfig',
  ],
])('%s is refused', async (_, response, message) => {
  const { server, url } = await startServer()
  server.serve(limitOf(5))
  const { limit } = await startNode({ rlsConfig: url })
  await server.request(isAcceptance)
  server.send({ ...response, version_info: '9', nonce: '9' })
  const refusal = await server.request(isRefusal)
  expect(refusal.error_detail?.message).toContain(message)
  expect(await limit()).toBe(5)
})

test('limits stay when the stream breaks, and a new server sends its own', async () => {
  const { server, url } = await startServer()
  server.serve(limitOf(5))
  const { limit } = await startNode({ rlsConfig: url })
  await server.request(isAcceptance)
  server.break()
  // The first request of the next stream.
  await server.request(({ response_nonce }) => response_nonce === '')
  expect(await limit()).toBe(5)
  await server.close()
  expect(await limit()).toBe(5)
  // It counts its versions from 1 again.
  const successor = new ConfigServer()
  onTestFinished(() => successor.close())
  successor.serve(limitOf(7))
  // The system may free the port a moment later.
  const port = Number(new URL(url).port)
  await expect.poll(() => successor.listen(port).catch(String)).toBe(port)
  await expect.poll(() => limit()).toBe(7)
})

test('a node without its server is healthy, and its calls are errors', async () => {
  const { server, url } = await startServer()
  const rlsSettings = { HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: 'true' }
  const [{ client, limit }, other] = await Promise.all([
    startNode({ rlsConfig: url }),
    startNode({ rlsConfig: url, rlsSettings }),
  ])
  expect(await client.health('ratelimit')).toEqual({ status: 'SERVING' })
  expect(await other.client.health('ratelimit')).toEqual({ status: 'NOT_SERVING' })
  expect(await limit()).toBe('UNKNOWN')
  server.serve(limitOf(5))
  await expect.poll(() => limit()).toBe(5)
  await expect.poll(() => other.client.health('ratelimit')).toEqual({ status: 'SERVING' })
})

test('a node and its server know each other by certificates', async () => {
  const authority = new Authority()
  onTestFinished(() => authority.remove())
  const [issued, own] = [authority.issue('server', 'gateway'), authority.issue('node', 'weir')]
  const [ca, key, cert] = [authority.cert, issued.key, issued.cert].map((file) =>
    readFileSync(file),
  )
  const pairs = [{ private_key: key as Buffer, cert_chain: cert as Buffer }]
  const server = new ConfigServer()
  onTestFinished(() => server.close())
  server.serve(limitOf(5))
  const port = await server.listen(0, ServerCredentials.createSsl(ca as Buffer, pairs, true))
  const { limit } = await startNode({
    rlsConfig: `xdss://127.0.0.1:${port}`,
    rlsConfigCa: authority.cert,
    rlsConfigCert: own.cert,
    rlsConfigKey: own.key,
    rlsConfigServerName: 'localhost',
  })
  expect(await limit()).toBe(5)
})
