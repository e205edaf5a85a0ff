import { expect, test } from 'vitest'
import type { Terminal } from '../../../src/base/terminal/terminal.ts'
import { ratelimit } from '../../../src/cli/commands/ratelimit.ts'
import { loadConfiguration } from '../../../src/cli/server/configuration.ts'
import { translateVariables } from '../../../src/cli/server/ratelimit-variables.ts'
import { findWithoutEffect } from '../../../src/cli/server/ratelimit-warnings.ts'
import { readEnvoySettings } from '../../../src/protocols/envoy/settings.ts'

/** Those of the container image. */
const IMAGE = { WEIR_LISTEN: '0.0.0.0:8080', WEIR_DATA_DIR: '/var/lib/weir' }

/** Those that Istio, kgateway and Contour set. */
const FILES = {
  LOG_LEVEL: 'debug',
  REDIS_SOCKET_TYPE: 'tcp',
  REDIS_URL: 'redis:6379',
  USE_STATSD: 'false',
  RUNTIME_ROOT: '/data',
  RUNTIME_SUBDIRECTORY: 'ratelimit',
  RUNTIME_WATCH_ROOT: 'false',
  RUNTIME_IGNOREDOTFILES: 'true',
}

const TLS = {
  GRPC_SERVER_USE_TLS: 'true',
  GRPC_SERVER_TLS_CERT: '/certs/tls.crt',
  GRPC_SERVER_TLS_KEY: '/certs/tls.key',
  GRPC_SERVER_TLS_CA_CERT: '/certs/ca.crt',
}

function optionsOf(variables: Readonly<Record<string, string>>) {
  const translated = translateVariables({ ...IMAGE, ...variables })
  const { options, warnings } = loadConfiguration({ flags: {}, variables: translated })
  expect(warnings).toEqual([])
  return options
}

test('a node alone answers at the ports of envoyproxy/ratelimit, by its files', () => {
  expect(optionsOf(FILES)).toMatchObject({
    listen: ['127.0.0.1:0'],
    rlsHttp: ':8080',
    rlsMetrics: null,
    rls: ':8081',
    admin: '127.0.0.1:6070',
    rlsConfig: '/data/ratelimit/config',
    logLevel: 'debug',
    peerListen: null,
    dataDir: null,
    tlsCert: null,
  })
})

test('ports, hosts and folders can be others', () => {
  const options = optionsOf({
    HOST: '127.0.0.1',
    PORT: '32001',
    GRPC_HOST: '::1',
    GRPC_PORT: '32002',
    DEBUG_PORT: '32003',
    USE_PROMETHEUS: 'true',
    PROMETHEUS_ADDR: ':19001',
    RUNTIME_ROOT: '/srv',
    RUNTIME_APPDIRECTORY: 'limits',
    LOG_LEVEL: 'WARNING',
  })
  expect(options).toMatchObject({
    listen: ['127.0.0.1:0'],
    rlsHttp: '127.0.0.1:32001',
    rlsMetrics: ':19001',
    rls: '[::1]:32002',
    admin: '127.0.0.1:32003',
    rlsConfig: '/srv/limits',
    logLevel: 'warn',
  })
  expect(optionsOf({ GRPC_UDS: '/run/ratelimit.sock' }).rls).toBe('unix:/run/ratelimit.sock')
})

test('only gateways use TLS', () => {
  expect(optionsOf(TLS)).toMatchObject({
    tlsCert: '/certs/tls.crt',
    tlsKey: '/certs/tls.key',
    tlsClientCa: null,
    tlsListeners: ['rls'],
  })
  expect(optionsOf({ ...TLS, GRPC_SERVER_USE_TLS: 'false' }).tlsCert).toBe(null)
  expect(optionsOf({ ...TLS, GRPC_CLIENT_TLS_CACERT: '/ca.crt' }).tlsClientCa).toBe('/ca.crt')
  expect(() => optionsOf({ GRPC_SERVER_USE_TLS: 'yes' })).toThrow('GRPC_SERVER_USE_TLS: "yes"')
})

test('nodes with seeds form a cluster, whose secret can be the private key of their certificate', () => {
  const seeds = { WEIR_SEEDS: 'weir-peers:4001' }
  const cluster = { seeds: ['weir-peers:4001'], peerListen: '0.0.0.0:4001' }
  expect(optionsOf({ ...TLS, ...seeds })).toMatchObject({
    ...cluster,
    secretFile: '/certs/tls.key',
  })
  const secret = { WEIR_SECRET_FILE: '/secret/secret.key', WEIR_KEYS_MAX: '5000' }
  expect(optionsOf({ ...TLS, ...seeds, ...secret })).toMatchObject({
    ...cluster,
    secretFile: '/secret/secret.key',
    keysMax: 5_000,
  })
})

test('the limits can come from a server, as those of Envoy Gateway', () => {
  const server = { CONFIG_TYPE: 'GRPC_XDS_SOTW', CONFIG_GRPC_XDS_SERVER_URL: 'envoy-gateway:18001' }
  expect(optionsOf({ ...FILES, ...server })).toMatchObject({
    rlsConfig: 'xds://envoy-gateway:18001',
    rlsConfigNodeId: 'default',
  })
  const secured = {
    ...server,
    CONFIG_GRPC_XDS_NODE_ID: 'envoy-ratelimit',
    CONFIG_GRPC_XDS_SERVER_USE_TLS: 'true',
    CONFIG_GRPC_XDS_SERVER_TLS_SAN: 'gateway',
    CONFIG_GRPC_XDS_CLIENT_TLS_CERT: '/certs/tls.crt',
    CONFIG_GRPC_XDS_CLIENT_TLS_KEY: '/certs/tls.key',
    CONFIG_GRPC_XDS_SERVER_TLS_CACERT: '/certs/ca.crt',
  }
  expect(optionsOf(secured)).toMatchObject({
    rlsConfig: 'xdss://envoy-gateway:18001',
    rlsConfigCa: '/certs/ca.crt',
    rlsConfigCert: '/certs/tls.crt',
    rlsConfigKey: '/certs/tls.key',
    rlsConfigServerName: 'gateway',
    rlsConfigNodeId: 'envoy-ratelimit',
  })
})

test("Weir's own API has an address for others only if an operator chooses a further one", () => {
  expect(optionsOf({ WEIR_LISTEN: ':8082', WEIR_OPEN_ACCESS: 'true' }).listen).toEqual([':8082'])
  expect(optionsOf({ WEIR_LISTEN: ':8082', PORT: '8082' }).listen).toEqual(['127.0.0.1:0'])
})

test.each([
  ['dns:///gateway:18001', 'gateway:18001'],
  ['dns:gateway:18001', 'gateway:18001'],
  ['passthrough:///[::1]:18001', '[::1]:18001'],
  ['dns:///gateway', 'gateway:443'],
  ['dns:18001', 'dns:18001'],
])('the server of limits can be the target %s', (target, address) => {
  const variables = { CONFIG_TYPE: 'GRPC_XDS_SOTW', CONFIG_GRPC_XDS_SERVER_URL: target }
  expect(optionsOf(variables).rlsConfig).toBe(`xds://${address}`)
})

test('durations are those of Go, and errors do not show the values of headers', () => {
  const ageMs = (text: string) =>
    readEnvoySettings({ GRPC_MAX_CONNECTION_AGE: text }).GRPC_MAX_CONNECTION_AGE
  expect(['1h30m', '1.5s', '20ms', '0'].map(ageMs)).toEqual([5_400_000, 1_500, 20, Infinity])
  expect(() => ageMs('30')).toThrow('GRPC_MAX_CONNECTION_AGE: "30" is not a duration')
  expect(() => readEnvoySettings({ CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS: 'secret' })).toThrow(
    /_HEADERS: the headers are not valid: write name:value,name:value$/,
  )
})

const places = (variables: Readonly<Record<string, string>>) =>
  findWithoutEffect(variables).map(({ place }) => place)

test('one warning names all variables for Redis, and statsd is the default of the original', () => {
  expect(places({ ...FILES, REDIS_SERVICE_HOST: '10.0.0.1' })).toEqual([
    'REDIS_SOCKET_TYPE, REDIS_URL:',
  ])
  expect(places({})).toEqual(['USE_STATSD:'])
  expect(places({ USE_PROMETHEUS: 'true', TRACING_ENABLED: 'false', LOG_FORMAT: 'json' })).toEqual(
    [],
  )
})

test('a variable on which a quota depends stops the start', async () => {
  const name: string = 'USE_CALENDAR_MONTH_RATE_LIMIT'
  const terminal = { variables: { [name]: 'true' } } as Terminal
  await expect(ratelimit({}, terminal)).rejects.toThrow(`${name}: has no effect`)
})

/**
 * The variables of envoyproxy/ratelimit, with a value that is not the default: `true` unless it is
 * given. `RUNTIME_WATCH_ROOT` is missing, because Weir notices changes in both ways.
 */
const ORIGINAL = `HOST PORT DEBUG_HOST DEBUG_PORT GRPC_UDS GRPC_HOST GRPC_PORT GRPC_MAX_CONNECTION_AGE=1m
  GRPC_MAX_CONNECTION_AGE_GRACE=1m GRPC_MAX_CONCURRENT_STREAMS=9 GRPC_SERVER_USE_TLS GRPC_SERVER_TLS_CERT
  GRPC_SERVER_TLS_KEY GRPC_CLIENT_TLS_CACERT GRPC_CLIENT_TLS_SAN LOG_LEVEL LOG_FORMAT=text
  CONFIG_TYPE=GRPC_XDS_SOTW FORCE_START_WITHOUT_INITIAL_CONFIG=false CONFIG_GRPC_XDS_NODE_ID
  CONFIG_GRPC_XDS_NODE_METADATA=a=b CONFIG_GRPC_XDS_SERVER_URL CONFIG_GRPC_XDS_SERVER_CONNECT_RETRY_INTERVAL
  CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS=a:b CONFIG_GRPC_XDS_SERVER_USE_TLS=false
  CONFIG_GRPC_XDS_CLIENT_TLS_CERT CONFIG_GRPC_XDS_CLIENT_TLS_KEY CONFIG_GRPC_XDS_SERVER_TLS_CACERT
  CONFIG_GRPC_XDS_SERVER_TLS_SAN XDS_CLIENT_BACKOFF_INITIAL_INTERVAL XDS_CLIENT_BACKOFF_MAX_INTERVAL
  XDS_CLIENT_BACKOFF_RANDOM_FACTOR XDS_CLIENT_BACKOFF_JITTER XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES=9
  USE_DOG_STATSD USE_DOG_STATSD_MOGRIFIERS USE_STATSD STATSD_HOST STATSD_PORT EXTRA_TAGS
  STATS_FLUSH_INTERVAL DISABLE_STATS SANITIZE_DESCRIPTOR_METRIC_DOTS USE_PROMETHEUS PROMETHEUS_ADDR
  PROMETHEUS_PATH=/a PROMETHEUS_MAPPER_YAML PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS RUNTIME_ROOT
  RUNTIME_SUBDIRECTORY RUNTIME_APPDIRECTORY RUNTIME_IGNOREDOTFILES=false EXPIRATION_JITTER_MAX_SECONDS
  LOCAL_CACHE_SIZE_IN_BYTES NEAR_LIMIT_RATIO=0.5 CACHE_KEY_PREFIX BACKEND_TYPE
  STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT USE_CALENDAR_MONTH_RATE_LIMIT WEEK_RATE_LIMIT_RESET_DAY
  USE_CALENDAR_YEAR_RATE_LIMIT YEAR_RATE_LIMIT_START_MONTH LIMIT_RESPONSE_HEADERS_ENABLED
  LIMIT_LIMIT_HEADER LIMIT_REMAINING_HEADER LIMIT_RESET_HEADER LIMIT_PER_UNIT_HEADERS_ENABLED
  LIMIT_REQUEST_HEADERS_ENABLED LIMIT_REQUEST_LIMIT_HEADER LIMIT_REQUEST_REMAINING_HEADER
  LIMIT_REQUEST_RESET_HEADER HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED REDIS_URL REDIS_POOL_SIZE
  REDIS_PERSECOND MEMCACHE_HOST_PORT SHADOW_MODE QUOTA_MODE RESPONSE_DYNAMIC_METADATA MERGE_DOMAIN_CONFIG
  TRACING_ENABLED TRACING_SERVICE_NAME TRACING_SERVICE_NAMESPACE TRACING_SERVICE_INSTANCE_ID
  TRACING_EXPORTER_PROTOCOL TRACING_SAMPLING_RATE`

test('each variable of the original is obeyed, or named in a warning', () => {
  const server = { CONFIG_TYPE: 'GRPC_XDS_SOTW', CONFIG_GRPC_XDS_SERVER_USE_TLS: 'true' }
  const deployments = [{}, { ...TLS, ...server, USE_PROMETHEUS: 'true' }]
  const effectOf = (variables: Readonly<Record<string, string>>) => {
    const own = Object.entries(translateVariables(variables)).filter(([name]) =>
      name.startsWith('WEIR_'),
    )
    return JSON.stringify([own, readEnvoySettings(variables)])
  }
  const silent = ORIGINAL.split(/\s+/).filter((text) => {
    const [name = '', value = 'true'] = text.split(/=(.*)/)
    const isObeyed = deployments.some(
      (one) => effectOf(one) !== effectOf({ ...one, [name]: value }),
    )
    const isNamed = places({ USE_STATSD: 'false', [name]: value }).includes(`${name}:`)
    return isObeyed === isNamed
  })
  expect(silent).toEqual([])
})
