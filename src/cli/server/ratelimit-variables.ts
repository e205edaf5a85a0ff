import { join } from 'node:path'
import { expandHome } from '../../base/expand-home.ts'
import { NONE, plainValue, variableName } from '../../base/options/option-text.ts'
import { readFlag } from '../../protocols/envoy/setting-values.ts'
import { isLocalAddress, parseListenAddress } from '../../protocols/server/listen-address.ts'
import type { EnvironmentVariables } from '../child-node.ts'
import { readConfigFile } from './config-file.ts'

/** Kubernetes still sends calls for some seconds after a pod was asked to end. */
const DRAIN_MS = '10000'
/** `WEIR_LISTEN` of the container image. */
const IMAGE_LISTEN = '0.0.0.0:8080'

/**
 * Translates the variables of envoyproxy/ratelimit to those of `weir serve`, which also apply. Its
 * listeners and its configuration replace those that the container image sets.
 *
 * @throws Error if a variable must be true or false, and is neither
 */
export function translateVariables(variables: EnvironmentVariables): EnvironmentVariables {
  const text: ReadText = (name, fallback = '') => plainValue(variables[name] ?? '') || fallback
  const isOn = (name: string) => readFlag(name, text(name, 'false'))
  const address = (prefix: string, port: string) => {
    const host = text(`${prefix}HOST`)
    return `${host.includes(':') ? `[${host}]` : host}:${text(`${prefix}PORT`, port)}`
  }
  const socket = text('GRPC_UDS')
  const isAlone = text('WEIR_SEEDS') === ''
  const translated = {
    WEIR_ADMIN: `127.0.0.1:${text('DEBUG_PORT', '6070')}`,
    WEIR_DRAIN_MS: DRAIN_MS,
    WEIR_LOG_LEVEL: logLevel(text('LOG_LEVEL')),
    WEIR_PEER_LISTEN: isAlone ? 'none' : '0.0.0.0:4001',
    // All replicas have the same TLS key, so it serves as the secret of the cluster.
    WEIR_SECRET_FILE: isAlone ? '' : text('GRPC_SERVER_TLS_KEY'),
    ...variables,
    WEIR_LISTEN: ownListen(text('WEIR_LISTEN'), text('PORT', '8080')),
    WEIR_RLS_HTTP: address('', '8080'),
    WEIR_RLS_METRICS: isOn('USE_PROMETHEUS') ? text('PROMETHEUS_ADDR', ':9090') : 'none',
    WEIR_RLS: socket === '' ? address('GRPC_', '8081') : `unix:${socket}`,
    ...(text('CONFIG_TYPE') === 'GRPC_XDS_SOTW' ? configServer(text, isOn) : configFolder(text)),
    // The root of the container can be read-only, and each start is a new pod.
    WEIR_DATA_DIR: 'none',
    ...(isOn('GRPC_SERVER_USE_TLS') && {
      WEIR_TLS_CERT: text('GRPC_SERVER_TLS_CERT'),
      WEIR_TLS_KEY: text('GRPC_SERVER_TLS_KEY'),
      WEIR_TLS_CLIENT_CA: text('GRPC_CLIENT_TLS_CACERT'),
      WEIR_TLS_LISTENERS: 'rls',
    }),
  }
  // An empty variable causes a warning, so only those of the operator stay.
  const set = Object.fromEntries(
    Object.entries(translated).filter(([name, value]) => value !== '' || variables[name] === ''),
  )
  return onlyReplaces(set) ? { ...set, WEIR_OPEN_ACCESS: 'true' } : set
}

/**
 * Gateways call envoyproxy/ratelimit without credentials. So its ports are open, unless the operator has
 * said who may call, or has opened one of Weir's own listeners.
 */
function onlyReplaces(variables: EnvironmentVariables): boolean {
  const path = plainValue(variables.WEIR_CONFIG ?? '')
  const file = path === '' ? undefined : readConfigFile(expandHome(path)).options
  const valuesOf = (name: string) => {
    const text = plainValue(variables[variableName(name)] ?? '') || file?.get(name)?.text || NONE
    return text === NONE ? [] : text.split(',')
  }
  const choices = ['openAccess', 'dataTokenFile', 'tlsClientCa'].flatMap(valuesOf)
  return choices.length === 0 && ['listen', 'redis'].flatMap(valuesOf).every(isLocal)
}

/** An invalid address is reported with its option. */
function isLocal(address: string): boolean {
  try {
    return isLocalAddress(parseListenAddress(address.trim()))
  } catch {
    return true
  }
}

/**
 * Weir's own API can change counts, and envoyproxy/ratelimit has no such port. So it is on loopback,
 * unless an operator has chosen a further address.
 */
function ownListen(addresses: string, httpPort: string): string {
  const isChosen =
    addresses !== '' && addresses !== IMAGE_LISTEN && !addresses.endsWith(`:${httpPort}`)
  return isChosen ? addresses : '127.0.0.1:0'
}

/** A target of gRPC can name its resolver, as in `dns:///host:port`. Its default port is 443. */
function addressOfTarget(target: string): string {
  const address = target.replace(/^(?:dns|passthrough):(?:\/\/\/|(?=[^/]+:))/, '')
  return /:\d+\/?$/.test(address) ? address : `${address}:443`
}

type ReadText = (name: string, fallback?: string) => string

function configFolder(text: ReadText): EnvironmentVariables {
  const root = text('RUNTIME_ROOT', '/srv/runtime_data/current')
  const folder = text('RUNTIME_APPDIRECTORY', 'config')
  return { WEIR_RLS_CONFIG: join(root, text('RUNTIME_SUBDIRECTORY'), folder) }
}

function configServer(text: ReadText, isOn: (name: string) => boolean): EnvironmentVariables {
  const isSecure = isOn('CONFIG_GRPC_XDS_SERVER_USE_TLS')
  const address = addressOfTarget(text('CONFIG_GRPC_XDS_SERVER_URL', 'localhost:18000'))
  return {
    WEIR_RLS_CONFIG: `${isSecure ? 'xdss' : 'xds'}://${address}`,
    WEIR_RLS_CONFIG_NODE_ID: text('CONFIG_GRPC_XDS_NODE_ID'),
    ...(isSecure && {
      WEIR_RLS_CONFIG_CA: text('CONFIG_GRPC_XDS_SERVER_TLS_CACERT'),
      WEIR_RLS_CONFIG_CERT: text('CONFIG_GRPC_XDS_CLIENT_TLS_CERT'),
      WEIR_RLS_CONFIG_KEY: text('CONFIG_GRPC_XDS_CLIENT_TLS_KEY'),
      WEIR_RLS_CONFIG_SERVER_NAME: text('CONFIG_GRPC_XDS_SERVER_TLS_SAN'),
    }),
  }
}

function logLevel(text: string): string {
  const level = text.toLowerCase()
  if (level === 'warning') return 'warn'
  return level === 'panic' ? 'fatal' : level
}
