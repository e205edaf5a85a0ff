import { expect, test } from 'vitest'
import { loadConfiguration } from '../../../src/cli/server/configuration.ts'
import {
  findWithoutEffect,
  translateVariables,
} from '../../../src/cli/server/ratelimit-variables.ts'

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
    listen: [':8080'],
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
    listen: ['127.0.0.1:32001', ':19001'],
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

test('one warning says that Redis is not used, and one that names of clients are not checked', () => {
  const places = (variables: object) =>
    findWithoutEffect({ ...FILES, ...variables }).map(({ place }) => place)
  expect(places({})).toEqual(['REDIS_SOCKET_TYPE:'])
  expect(places({ GRPC_CLIENT_TLS_SAN: 'envoy' })).toContain('GRPC_CLIENT_TLS_SAN:')
})
