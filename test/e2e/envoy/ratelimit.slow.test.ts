import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { ServerCredentials } from '@grpc/grpc-js'
import { afterAll, expect, test } from 'vitest'
import { isRunning, WEIR_COMMAND, withoutOptions } from '../../../bench/harness/weir-process.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { outputOf } from '../../cli/command-output.ts'
import { ConfigServer } from '../../support/envoy/config-server.ts'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { Authority } from '../../support/network/certificates.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'

// Nodes that are started as gateways start envoyproxy/ratelimit.

const LIMITS = {
  name: 'default/eg/http',
  domain: 'shop',
  descriptors: [{ key: 'user', rate_limit: { unit: 'YEAR', requests_per_unit: 4 } }],
}

const authority = new Authority()
const { cert, key } = authority.issue('gateway', 'envoy-ratelimit')
const gateway = new ConfigServer()
const nodes: ChildProcess[] = []
afterAll(async () => {
  await gateway.close()
  const exits = nodes.filter(isRunning).map((node) => once(node, 'exit'))
  for (const node of nodes) node.kill('SIGKILL')
  await Promise.all(exits)
  authority.remove()
})

interface Replica {
  readonly client: RateLimitClient
  readonly http: string
  readonly metrics: string
  readonly log: string[]
  readonly process: ChildProcess
}

/** With the variables of Envoy Gateway, but other ports and files. */
async function startReplica(
  limits: string,
  peers: readonly number[],
  own: number,
): Promise<Replica> {
  const [http, grpc, debug, metrics] = await freePorts(4)
  const variables = {
    CONFIG_TYPE: 'GRPC_XDS_SOTW',
    CONFIG_GRPC_XDS_SERVER_URL: limits,
    CONFIG_GRPC_XDS_NODE_ID: 'envoy-ratelimit',
    CONFIG_GRPC_XDS_SERVER_USE_TLS: 'true',
    CONFIG_GRPC_XDS_CLIENT_TLS_CERT: cert,
    CONFIG_GRPC_XDS_CLIENT_TLS_KEY: key,
    CONFIG_GRPC_XDS_SERVER_TLS_CACERT: authority.cert,
    FORCE_START_WITHOUT_INITIAL_CONFIG: 'true',
    RUNTIME_ROOT: '/data',
    RUNTIME_SUBDIRECTORY: 'ratelimit',
    RUNTIME_IGNOREDOTFILES: 'true',
    RUNTIME_WATCH_ROOT: 'false',
    LOG_LEVEL: 'info',
    USE_STATSD: 'false',
    GRPC_SERVER_USE_TLS: 'true',
    GRPC_SERVER_TLS_CA_CERT: authority.cert,
    GRPC_SERVER_TLS_CERT: cert,
    GRPC_SERVER_TLS_KEY: key,
    REDIS_SOCKET_TYPE: 'tcp',
    REDIS_URL: 'redis.redis.svc:6379',
    USE_PROMETHEUS: 'true',
    PROMETHEUS_ADDR: `127.0.0.1:${metrics}`,
    PROMETHEUS_PATH: '/stats',
    NEAR_LIMIT_RATIO: '0',
    HOST: '127.0.0.1',
    PORT: `${http}`,
    GRPC_HOST: '127.0.0.1',
    GRPC_PORT: `${grpc}`,
    DEBUG_PORT: `${debug}`,
    WEIR_SEEDS: peers.map((port) => `127.0.0.1:${port}`).join(),
    WEIR_PEER_LISTEN: `127.0.0.1:${own}`,
    WEIR_FORWARD_TIMEOUT_MS: '2000',
    WEIR_DRAIN_MS: '0',
  }
  const node = spawn(process.execPath, [WEIR_COMMAND, '/bin/ratelimit'], {
    env: { ...withoutOptions(process.env), ...variables },
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  nodes.push(node)
  const log: string[] = []
  node.stderr.on('data', (text) => log.push(`${text}`))
  return {
    client: RateLimitClient.secure(`127.0.0.1:${grpc}`, readFileSync(authority.cert)),
    http: `http://127.0.0.1:${http}`,
    metrics: `http://127.0.0.1:${metrics}`,
    log,
    process: node,
  }
}

/** The limit of `ann` is used up, and no port gives it back. */
async function expectOriginalPorts({ http, metrics }: Replica): Promise<void> {
  const post = (body: object) => ({
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })
  const refund = post({ rule: 'shop.user.year', key: 'ann', cost: 4 })
  const call = post({ domain: 'shop', descriptors: [{ entries: [{ key: 'user', value: 'ann' }] }] })
  for (const [url, request, status] of [
    [`${metrics}/v1/refund`, refund, 404],
    [`${metrics}/json`, call, 404],
    [`${http}/v1/refund`, refund, 404],
    [`${http}/json`, call, 429],
  ] as const) {
    expect([url, (await fetch(url, request)).status]).toEqual([url, status])
  }
  // The health check of the container image.
  expect((await outputOf('doctor', '--ready', '--admin', http))[0]).toBe('ok')
}

test('two replicas share the limits, with the secret that Envoy Gateway gives to both', async () => {
  gateway.serve(LIMITS)
  const [limits = 0, ...peers] = await freePorts(3)
  const pair = { private_key: readFileSync(key), cert_chain: readFileSync(cert) }
  const trust = readFileSync(authority.cert)
  await gateway.listen(limits, ServerCredentials.createSsl(trust, [pair], true))
  const replicas = await Promise.all(
    peers.map((port) => startReplica(`localhost:${limits}`, peers, port)),
  )
  for (const { http, log, process: node } of replicas) {
    await within(PATIENCE_MS, async () => {
      if (!isRunning(node)) throw new Error(`a replica has ended: ${log.join('')}`)
      const response = await fetch(`${http}/healthcheck`).catch(() => undefined)
      return response?.status === 200 && (await response.text()) === 'OK'
    })
  }
  const codes: unknown[] = []
  const descriptors = [{ entries: [{ key: 'user', value: 'ann' }] }]
  for (let calls = 0; calls < 6; calls++) {
    const client = replicas[calls % 2]?.client
    codes.push((await client?.call({ domain: 'shop', descriptors }))?.overallCode)
  }
  expect(codes).toEqual(['OK', 'OK', 'OK', 'OK', 'OVER_LIMIT', 'OVER_LIMIT'])
  for (const replica of replicas) await expectOriginalPorts(replica)
  for (const { client, metrics, log } of replicas) {
    client.close()
    // With the usual ratio, only the last of the four hits would be near the limit.
    expect(await (await fetch(`${metrics}/stats`)).text()).toMatch(/_near_limit\{.*\} 2$/m)
    expect(log.join('').match(/Redis/g)).toHaveLength(1)
  }
})
