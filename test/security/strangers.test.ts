import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { connect } from 'node:http2'
import type { Socket } from 'node:net'
import { ChannelCredentials } from '@grpc/grpc-js'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { translateVariables } from '../../src/cli/server/ratelimit-variables.ts'
import { startNode } from '../../src/compose/start-node.ts'
import { createNode } from '../../src/index.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { bucketOf, QuotaClient } from '../support/envoy/quotas/quota-client.ts'
import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../support/in-process/test-node.ts'
import { Authority } from '../support/network/certificates.ts'
import { RedisClient } from '../support/redis/redis-client.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

const authority = new Authority()
afterAll(() => authority.remove())
const { write } = temporaryFolder()
const nodes = nodesToClose()

const TOKEN = 'a'.repeat(32)
const READER = 'b'.repeat(32)
const OTHER = 'c'.repeat(32)
const dataTokenFile = write('data.token', `${TOKEN}\n${READER} read-only`)
const tls = { ...authority.issue('node', 'weir'), clientCa: authority.cert }
const limits = [{ rate: '5/h' }]
const rules = [
  { name: 'login', key: '{ip}', limits, limits_from_request: true },
  { name: 'user', match: { descriptor: { user: '*' } }, key: '{descriptor.user}', limits },
]
const CALL = { domain: 'shop', descriptors: [{ entries: [{ key: 'user', value: 'ada' }] }] }
const CHECK = { rule: 'login', key: 'ada' }
const GATE = '/v1/gate?rule=login&key=ada'
const THROTTLE = 'CL.THROTTLE ada 4 5 3600'

const create = (options: Partial<TestNodeSettings> = {}) => nodes.create({ rules, ...options })
const onLoopback = (url: string) => url.replace('0.0.0.0', '127.0.0.1')

/** Returns the status. With a body, the request is a `POST`. */
async function statusOf(url: string, headers: Record<string, string>, body?: object) {
  const sent = request(url, {
    method: body === undefined ? 'GET' : 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    agent: false,
  })
  const [response] = await once(sent.end(JSON.stringify(body)), 'response')
  response.destroy()
  return response.statusCode
}

describe('a listener beyond loopback', () => {
  const optionsOf = (flags: Record<string, string>) =>
    loadConfiguration({ flags: { rules: 'rules.yaml', ...flags }, variables: {} }).options
  const CERTIFICATES = { tlsCert: 'cert.pem', tlsKey: 'key.pem', tlsClientCa: 'ca.pem' }

  test.each(['listen', 'rls', 'rlsHttp', 'redis'])('%s needs credentials', (option) => {
    for (const address of ['0.0.0.0:80', ':80', '[::]:80', 'weir:80', '127.example:80']) {
      expect(() => optionsOf({ [option]: address })).toThrow(/--open-access.*data_token_missing/)
    }
    const beyond = { [option]: ':80' }
    for (const flags of [{ dataTokenFile }, { openAccess: 'true' }, CERTIFICATES]) {
      expect(() => optionsOf({ ...beyond, ...flags })).not.toThrow()
    }
    for (const flags of [{ tlsClientCa: 'none' }, { tlsListeners: 'admin' }]) {
      expect(() => optionsOf({ ...beyond, ...CERTIFICATES, ...flags })).toThrow('token_missing')
    }
  })

  test('the tokens of Redis clients protect only their listener', () => {
    const flags = { redis: ':6380', redisTokenFile: 'redis.token' }
    expect(optionsOf(flags).redis).toBe(':6380')
    expect(() => optionsOf({ ...flags, rls: ':8081' })).toThrow(/--rls: .*data_token_missing/)
  })

  test('openAccess neither opens the admin listener nor overrides a token', async () => {
    expect(() => optionsOf({ openAccess: 'true', admin: ':9090' })).toThrow('admin_token_missing')
    expect(() => optionsOf({ openAccess: 'true', dataTokenFile })).toThrow('access_conflict')
    await expect(createNode({ rules: [], openAccess: true, dataTokenFile })).rejects.toThrow(
      'remove one',
    )
  })

  test.each(['listen', 'listenRls', 'listenRedis'] as const)(
    'node.%s needs credentials',
    async (method) => {
      await expect((await create())[method]('0.0.0.0:0')).rejects.toThrow(
        /dataTokenFile.*openAccess/,
      )
      expect(await (await create({ openAccess: true }))[method]('0.0.0.0:0')).toMatch(/:\d+$/)
    },
  )

  test.each([
    ['app', GATE, {}, 401],
    ['app', GATE, { openAccess: true }, 204],
    ['app', '/livez', {}, 200],
    ['admin', '/api/v1/status', { openAccess: true }, 401],
  ] as const)(
    'node.%s that a program opens itself: %s with %j',
    async (name, path, set, status) => {
      const app = (await create(set))[name]
      app.server.on('connection', (socket: Socket) => {
        Object.defineProperty(socket, 'localAddress', { value: '192.0.2.1' })
      })
      expect(await statusOf(`${await app.listen({ host: '127.0.0.1', port: 0 })}${path}`, {})).toBe(
        status,
      )
    },
  )

  test('weir ratelimit needs no credentials for the ports that it replaces, unless it has some', () => {
    const openAccessOf = (variables: Record<string, string>) =>
      loadConfiguration({ flags: {}, variables: translateVariables(variables) }).options.openAccess
    const certificates = {
      GRPC_SERVER_USE_TLS: 'true',
      GRPC_SERVER_TLS_CERT: 'cert.pem',
      GRPC_SERVER_TLS_KEY: 'key.pem',
    }
    expect(openAccessOf({ WEIR_LISTEN: '0.0.0.0:8080' })).toBe(true)
    expect(openAccessOf({ WEIR_LISTEN: '127.0.0.1:8082', ...certificates })).toBe(true)
    expect(openAccessOf({ ...certificates, GRPC_CLIENT_TLS_CACERT: 'ca.pem' })).toBe(false)
    expect(openAccessOf({ WEIR_DATA_TOKEN_FILE: dataTokenFile })).toBe(false)
    expect(openAccessOf({ WEIR_CONFIG: write('weir.yaml', 'dataTokenFile: a.token') })).toBe(false)
    expect(() => openAccessOf({ WEIR_LISTEN: ':8082' })).toThrow('data_token_missing')
    expect(() => openAccessOf({ WEIR_REDIS: ':6380' })).toThrow('data_token_missing')
    expect(openAccessOf({ WEIR_LISTEN: ':8082', WEIR_OPEN_ACCESS: 'true' })).toBe(true)
  })

  test('commands send WEIR_TOKEN, but not to the admin listener', async () => {
    const node = await create({ dataTokenFile, adminTokenFile: dataTokenFile })
    const [url, admin] = [await node.listen('127.0.0.1:0'), await node.listenAdmin('127.0.0.1:0')]
    const weir = (token: string, ...args: string[]) =>
      run(args, new RecordedTerminal({ WEIR_TOKEN: token }))
    const check = ['check', '--rule', 'login', '--key', 'ada', '--url', url]
    expect(await weir(TOKEN, ...check)).toBe('ok')
    expect(await weir(OTHER, ...check)).toBe('rejected')
    expect(await weir(OTHER, ...check, '--token-file', dataTokenFile)).toBe('ok')
    expect(await weir(TOKEN, 'cluster', 'status', '--admin', admin)).toBe('rejected')
    const probe = ['doctor', '--ready', '--admin', url, '--token-file', '/missing']
    expect(await weir('', ...probe)).toBe('ok')
  })
})

describe('the data token', () => {
  test('covers the calls of Envoy, but not its health checks', async () => {
    const url = onLoopback(await (await create({ dataTokenFile })).listenRls('0.0.0.0:0'))
    const client = new RateLimitClient(url)
    onTestFinished(() => client.close())
    const call = (metadata: Record<string, string>) => client.call(CALL, undefined, metadata)
    expect(await call({})).toMatchObject({ error: 'UNAUTHENTICATED' })
    expect(await call({ 'weir-token': OTHER })).toMatchObject({ error: 'UNAUTHENTICATED' })
    expect(await call({ 'weir-token': READER })).toMatchObject({ error: 'PERMISSION_DENIED' })
    expect(await call({ 'weir-token': TOKEN })).toMatchObject({ statuses: [{ limitRemaining: 4 }] })
    expect(await call({ authorization: `Bearer ${TOKEN}` })).toMatchObject({ overallCode: 'OK' })
    expect(await client.health('ratelimit')).toEqual({ status: 'SERVING' })

    expect(await statusOf(`${url}/json`, {}, CALL)).toBe(401)
    expect(await statusOf(`${url}/json`, { 'weir-token': TOKEN }, CALL)).toBe(200)
    expect(await statusOf(`${url}/healthcheck`, {})).toBe(200)
    const http2 = connect(url)
    onTestFinished(() => http2.destroy())
    const sent = http2.request({ ':method': 'POST', ':path': '/json' }).end(JSON.stringify(CALL))
    expect((await once(sent, 'response'))[0][':status']).toBe(401)
  })

  test('covers Envoy quotas and Redis clients, until it is removed', async () => {
    const file = write('changing.token', `${TOKEN}\n${READER} read-only`)
    const node = await create({ dataTokenFile: file })
    const redis = await RedisClient.open(onLoopback(await node.listenRedis('0.0.0.0:0')))
    onTestFinished(() => void redis.socket.destroy())
    expect(`${await redis.send(THROTTLE)}`).toContain('NOAUTH')
    expect(`${await redis.send(`AUTH ${READER}`)}`).toContain('WRONGPASS')
    expect(await redis.send(`AUTH default ${TOKEN}`)).toBe('OK')
    expect(await redis.send(THROTTLE)).toEqual([0, 5, 4, -1, 720])

    const url = onLoopback(await node.listenRls('0.0.0.0:0'))
    const [stranger, envoy] = [new QuotaClient(url), new QuotaClient(url, { 'weir-token': TOKEN })]
    for (const client of [stranger, envoy]) {
      onTestFinished(() => client.close())
      client.report([{ bucket: bucketOf('ada') }])
    }
    expect(await stranger.ended).toBe('UNAUTHENTICATED')
    await expect.poll(() => envoy.messages).toBeGreaterThan(0)

    write('changing.token', `${OTHER}\n${TOKEN}`)
    await node.renewCredentials()
    expect(await redis.send('PING')).toBe('PONG')
    write('changing.token', OTHER)
    await node.renewCredentials()
    expect(`${await redis.send(THROTTLE)}`).toContain('NOAUTH')
    expect(await envoy.ended).toBe('UNAUTHENTICATED')
  })

  test.each([
    ['', { overallCode: 'OK' }],
    ['localhost', { overallCode: 'OK' }],
    ['127.0.0.1', { overallCode: 'OK' }],
    ['weir', { error: 'UNAVAILABLE' }],
  ])('is replaced by a certificate that fits GRPC_CLIENT_TLS_SAN="%s"', async (name, answer) => {
    const rlsSettings = { GRPC_CLIENT_TLS_SAN: name }
    const node = await create({ dataTokenFile, tls, tlsListeners: ['rls'], rlsSettings })
    const [ca, key, cert] = [tls.clientCa, tls.key, tls.cert].map((path) => readFileSync(path))
    const client = new RateLimitClient(
      onLoopback(await node.listenRls('0.0.0.0:0')),
      ChannelCredentials.createSsl(ca, key, cert),
      { 'grpc.ssl_target_name_override': 'localhost' },
    )
    onTestFinished(() => client.close())
    expect(await client.call(CALL)).toMatchObject(answer)
  })

  test.each([
    ['a token', { dataTokenFile }],
    ['client certificates for gRPC', { tls, tlsListeners: ['rls'] }],
  ] as const)('with %s, the HTTP port of a gateway has only its probes open', async (_, set) => {
    let url = ''
    const node = await startNode({ rules, ...set }, async (listeners) => {
      url = onLoopback(await listeners.listen('listenEnvoyHttp', '0.0.0.0:0'))
    })
    nodes.push(node)
    expect(await statusOf(`${url}/json`, {}, CALL)).toBe(401)
    expect(await statusOf(`${url}/livez`, {})).toBe(200)
  })
})

describe('a web page', () => {
  const BROWSER = { connection: 'keep-alive', 'accept-language': 'en' }
  const POST = { ...BROWSER, origin: 'https://foreign.example', 'content-type': 'text/plain' }
  const IMAGE = { ...BROWSER, 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' }
  const PROXY_PATHS = [GATE, '/v1/forward-auth', '/v1/ext-authz/a', '/v1/ext-authz/%ff']

  test.each([{}, { openAccess: true }])('of another site uses up no key: %j', async (set) => {
    const node = await create(set)
    const url = await node.listen('127.0.0.1:0')
    for (const path of PROXY_PATHS) {
      expect([path, await statusOf(url + path, POST, {})]).toEqual([path, 403])
      expect([path, await statusOf(url + path, IMAGE)]).toEqual([path, 403])
    }
    expect(await statusOf(`${await node.listenRls('127.0.0.1:0')}/json`, POST, CALL)).toBe(403)
    expect(await statusOf(`${url}/livez`, IMAGE)).toBe(200)
    expect(await node.check(CHECK)).toMatchObject({ remaining: 4 })
  })

  test('with a foreign name for this machine does nothing, also if it poses as a proxy', async () => {
    const url = await (await create()).listen('127.0.0.1:0')
    const host = `foreign.example:${new URL(url).port}`
    for (const added of [{}, { 'x-forwarded-for': '192.0.2.1', 'accept-language': '*' }]) {
      const page = { ...BROWSER, host, ...added }
      for (const path of ['/v1/refund', '/v1/usage', '/v1/check']) {
        expect(await statusOf(url + path, { ...page, origin: `http://${host}` }, CHECK)).toBe(403)
      }
      for (const path of PROXY_PATHS) expect(await statusOf(url + path, page)).toBe(403)
    }
  })

  test('is checked if a proxy passes its request on', async () => {
    const url = await (await create()).listen('127.0.0.1:0')
    const { port } = new URL(url)
    const hosts = ['shop.example', `weir:${port}`, `127.0.0.1:${port}`]
    for (const [index, host] of hosts.entries()) {
      const passedOn = { ...POST, ...IMAGE, host, 'x-forwarded-for': `192.0.2.${index}` }
      const statuses = await Promise.all(PROXY_PATHS.map((path) => statusOf(url + path, passedOn)))
      expect(statuses).toEqual([204, 204, 200, 200])
    }
  })

  test('is not mistaken for a program that names a service', async () => {
    const { app } = await create()
    const host = 'weir.shop.svc:8080'
    const node = { ...BROWSER, 'accept-language': '*', 'sec-fetch-mode': 'cors' }
    const deno = { 'accept-language': '*' }
    for (const headers of [{}, node, deno]) {
      expect((await app.inject({ url: GATE, headers: { ...headers, host } })).statusCode).toBe(204)
    }
  })
})

describe.each([
  ['the token', { dataTokenFile }],
  ['openAccess', { openAccess: true }],
])('a proxy on another machine, with %s', (_, set) => {
  test.each(['/v1/forward-auth', '/v1/ext-authz/a'])('names its clients at %s', async (url) => {
    const { app } = await create(set)
    const remainingOf = async (forwardedFor: string) => {
      const claims = { forwarded: 'for=198.51.100.9', 'x-real-ip': '198.51.100.9' }
      const headers = { ...claims, 'weir-token': TOKEN, 'x-forwarded-for': forwardedFor }
      const response = await app.inject({ url, headers, remoteAddress: '10.0.0.5' })
      return /r=(\d)/.exec(`${response.headers.ratelimit}`)?.[1]
    }
    expect(await remainingOf('192.0.2.1')).toBe('4')
    expect(await remainingOf('192.0.2.2')).toBe('4')
    // The client has written all but the last address.
    expect(await remainingOf('198.51.100.1, 192.0.2.1')).toBe('3')
  })
})
