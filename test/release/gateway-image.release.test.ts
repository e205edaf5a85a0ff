import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ServerCredentials } from '@grpc/grpc-js'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { Docker } from '../deploy/docker.ts'
import { ConfigServer } from '../support/envoy/config-server.ts'
import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { noRelease, releaseFile } from '../support/installation/built-release.ts'
import { Authority } from '../support/network/certificates.ts'
import { within } from '../support/processes/real-node.ts'

// Runs the container image as gateways run that of envoyproxy/ratelimit.

const NETWORK = 'weir-gateway-test'
const docker = new Docker()
const missing = noRelease ?? docker.missing
const descriptors = [{ entries: [{ key: 'user', value: 'ann' }] }]

/** The container of Envoy Gateway 1.9. Kubernetes mounts the files so that every user can read them. */
const ENVOY_GATEWAY = {
  options: [
    ...['--user', '65534:65534', '--read-only', '--cap-drop', 'ALL'],
    ...['--security-opt', 'no-new-privileges'],
  ],
  variables: {
    RUNTIME_ROOT: '/data',
    RUNTIME_SUBDIRECTORY: 'ratelimit',
    RUNTIME_IGNOREDOTFILES: 'true',
    RUNTIME_WATCH_ROOT: 'false',
    LOG_LEVEL: 'info',
    USE_STATSD: 'false',
    CONFIG_TYPE: 'GRPC_XDS_SOTW',
    CONFIG_GRPC_XDS_SERVER_URL: 'envoy-gateway:18001',
    CONFIG_GRPC_XDS_NODE_ID: 'envoy-ratelimit',
    GRPC_SERVER_USE_TLS: 'true',
    GRPC_SERVER_TLS_CERT: '/certs/tls.crt',
    GRPC_SERVER_TLS_KEY: '/certs/tls.key',
    GRPC_SERVER_TLS_CA_CERT: '/certs/ca.crt',
    CONFIG_GRPC_XDS_SERVER_USE_TLS: 'true',
    CONFIG_GRPC_XDS_CLIENT_TLS_CERT: '/certs/tls.crt',
    CONFIG_GRPC_XDS_CLIENT_TLS_KEY: '/certs/tls.key',
    CONFIG_GRPC_XDS_SERVER_TLS_CACERT: '/certs/ca.crt',
    FORCE_START_WITHOUT_INITIAL_CONFIG: 'true',
    REDIS_SOCKET_TYPE: 'tcp',
    REDIS_URL: 'unused:6379',
    USE_PROMETHEUS: 'true',
    PROMETHEUS_ADDR: ':19001',
    PROMETHEUS_MAPPER_YAML: '/etc/statsd-exporter/conf.yaml',
  },
}

/** That of Istio's example. */
const ISTIO = {
  options: [],
  variables: {
    LOG_LEVEL: 'debug',
    REDIS_SOCKET_TYPE: 'tcp',
    REDIS_URL: 'redis:6379',
    USE_STATSD: 'false',
    RUNTIME_ROOT: '/data',
    RUNTIME_SUBDIRECTORY: 'ratelimit',
    RUNTIME_WATCH_ROOT: 'false',
    RUNTIME_IGNOREDOTFILES: 'true',
  },
}

let image = ''
const started: string[] = []
beforeAll(async () => {
  if (missing !== undefined) return
  await docker.install()
  const output = await docker.run('load', '--input', releaseFile(/-image\.tar$/))
  image = /Loaded image: (\S+)/.exec(output)?.[1] ?? ''
  await docker.run('network', 'create', NETWORK)
})
afterEach(async () => {
  if (started.length > 0) await docker.run('rm', '--force', '--volumes', ...started.splice(0))
})
afterAll(async () => {
  if (image) await docker.run('network', 'rm', NETWORK)
  await docker.remove()
})

/** Returns the addresses at which the test reaches these ports. */
async function start(
  name: string,
  { options, variables }: { options: readonly string[]; variables: object },
  ports: readonly number[],
  further: readonly string[],
): Promise<string[]> {
  const published = await freePorts(ports.length)
  started.push(name)
  await docker.run(
    ...['run', '--detach', '--name', name, '--network', NETWORK, ...options, ...further],
    ...['--entrypoint', '/bin/ratelimit'],
    ...ports.flatMap((port, at) => ['--publish', `127.0.0.1:${published[at]}:${port}`]),
    ...Object.entries(variables).flatMap(([name, value]) => ['--env', `${name}=${value}`]),
    image,
  )
  return published.map((port) => `127.0.0.1:${port}`)
}

/** The probe of both gateways. */
async function isHealthy(address = ''): Promise<void> {
  await within(120_000, async () => {
    const response = await fetch(`http://${address}/healthcheck`).catch(() => undefined)
    return response?.status === 200
  })
}

test('two replicas of Envoy Gateway have its limits, and share them', async ({ skip }) => {
  skip(missing !== undefined, missing)
  const authority = new Authority()
  const { cert, key } = authority.issue('tls', 'envoy', ['envoy-gateway', 'envoy-ratelimit'])
  const certificates = join(docker.folder, 'certs')
  mkdirSync(certificates)
  const files = { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert }
  for (const [name, file] of Object.entries(files)) {
    writeFileSync(join(certificates, name), readFileSync(file))
  }
  const gateway = new ConfigServer()
  const rate_limit = { unit: 'HOUR', requests_per_unit: 4 }
  gateway.serve({ name: 'eg', domain: 'eg', descriptors: [{ key: 'user', rate_limit }] })
  const [network] = JSON.parse(await docker.run('network', 'inspect', NETWORK))
  const host = (network.subnets ?? network.IPAM.Config)[0]
  const address = host.gateway ?? host.Gateway
  const clients: RateLimitClient[] = []
  try {
    for (const name of ['envoy-ratelimit-1', 'envoy-ratelimit-2']) {
      const [http, grpc = '', metrics] = await start(
        name,
        ENVOY_GATEWAY,
        [8080, 8081, 19001],
        [
          ...['--volume', `${certificates}:/certs:ro`, '--add-host', `envoy-gateway:${address}`],
          ...['--network-alias', 'weir-peers', '--env', 'WEIR_SEEDS=weir-peers:4001'],
        ],
      )
      if (clients.length === 0) {
        // The address exists when the first container runs.
        const pair = { private_key: readFileSync(key), cert_chain: readFileSync(cert) }
        const trust = readFileSync(authority.cert)
        await gateway.listen(18001, ServerCredentials.createSsl(trust, [pair], true), address)
      }
      await isHealthy(http)
      expect(await (await fetch(`http://${metrics}/metrics`)).text()).toContain('ratelimit_')
      clients.push(RateLimitClient.secure(grpc, readFileSync(authority.cert), 'envoy-ratelimit'))
    }
    const call = async (at: number) =>
      (await clients[at % 2]?.call({ domain: 'eg', descriptors }))?.overallCode
    await within(60_000, async () => (await call(0)) === 'OK')
    const codes: unknown[] = []
    for (let at = 1; at < 6; at++) codes.push(await call(at))
    expect(codes).toEqual(['OK', 'OK', 'OK', 'OVER_LIMIT', 'OVER_LIMIT'])
  } finally {
    for (const client of clients) client.close()
    await gateway.close()
    authority.remove()
  }
})

test("Istio's example needs no other change", async ({ skip }) => {
  skip(missing !== undefined, missing)
  // Mounted as Kubernetes mounts a ConfigMap.
  const folder = join(docker.folder, 'config')
  mkdirSync(join(folder, '..1'), { recursive: true })
  writeFileSync(
    join(folder, '..1/config.yaml'),
    'domain: ratelimit\ndescriptors: [{ key: user, rate_limit: { unit: hour, requests_per_unit: 1 } }]\n',
  )
  symlinkSync('..1', join(folder, '..data'))
  symlinkSync('..data/config.yaml', join(folder, 'config.yaml'))
  const volume = ['--volume', `${folder}:/data/ratelimit/config:ro`]
  const [http, grpc = ''] = await start('ratelimit', ISTIO, [8080, 8081], volume)
  await isHealthy(http)
  const client = new RateLimitClient(grpc)
  const codes: unknown[] = []
  for (let calls = 0; calls < 2; calls++) {
    codes.push((await client.call({ domain: 'ratelimit', descriptors })).overallCode)
  }
  client.close()
  expect(codes).toEqual(['OK', 'OVER_LIMIT'])
  const doctor = ['weir', 'doctor', '--ready', '--admin', '127.0.0.1:6070']
  expect(await docker.run('exec', 'ratelimit', ...doctor)).toContain('PASS')
})
