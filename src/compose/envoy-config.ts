import type { Logger } from 'pino'
import { logReload } from '../control/reload/log-reload.ts'
import type { EnvoyConfig, RulesReloader } from '../control/reload/rules-reloader.ts'
import {
  type ConfigServer,
  configServerOf,
} from '../protocols/envoy/config-stream/config-server.ts'
import {
  configOptions,
  type EnvoySettings,
  readEnvoySettings,
} from '../protocols/envoy/settings.ts'
import type { ConfigSource } from '../rules/envoy/config-source.ts'
import type { NodeSettings } from './node-settings.ts'

/** How long a starting node waits for the server's first configuration. Later, calls are errors. */
const FIRST_CONFIG_WAIT_MS = 5_000

/** @throws Error if a setting or the URL of the server is not valid */
export function readSettingsForEnvoy(options: NodeSettings): EnvoySettings {
  const areLimitsSent = configServerOf(options) !== undefined
  return { ...readEnvoySettings(options.rlsSettings ?? {}), areLimitsSent }
}

/**
 * Returns where a node reads the limits for Envoy. If a server sends them, the result includes what
 * it has sent first. Undefined without the option `rlsConfig`.
 *
 * @throws Error that names the unusable file
 */
export async function openEnvoyConfig(
  options: NodeSettings,
  settings: EnvoySettings,
  log: Logger,
): Promise<EnvoyConfig | undefined> {
  const { rlsConfig: path } = options
  if (path === undefined) return undefined
  const server = configServerOf(options)
  const config = { path, ...configOptions(settings) }
  if (server === undefined) return config
  return { ...config, canStartRefused: true, received: await receiveFirstConfig(server, log) }
}

async function receiveFirstConfig(
  server: ConfigServer,
  log: Logger,
): Promise<readonly ConfigSource[] | null> {
  // Loaded on demand, because most nodes have no such server.
  const { followConfigs } = await import('../protocols/envoy/config-stream/follow-configs.ts')
  const { readTls } = await import('../protocols/envoy/config-stream/grpc-stream.ts')
  await readTls(server)
  const received = new AbortController()
  const timer = setTimeout(() => received.abort(), FIRST_CONFIG_WAIT_MS)
  let first: readonly ConfigSource[] | null = null
  const listener = async (config: readonly ConfigSource[]) => {
    first = config
    received.abort()
    return undefined
  }
  await followConfigs(server, listener, log, received.signal)
  clearTimeout(timer)
  if (first === null) {
    const message = `no limits after ${FIRST_CONFIG_WAIT_MS} ms: calls are errors until they arrive; check the address and the node id`
    log.warn({ event: 'config_missing', url: server.url, nodeId: server.nodeId }, message)
  }
  return first
}

/** Applies all configurations of the server, until it is closed. Undefined without a server. */
export function followEnvoyConfig(
  options: NodeSettings,
  reloader: RulesReloader,
  log: Logger,
): { close(): void } | undefined {
  const server = configServerOf(options)
  if (server === undefined) return undefined
  const closing = new AbortController()
  const listener = async (config: readonly ConfigSource[]) => {
    const outcome = await logReload(() => reloader.receive(config), server.url, log)
    return outcome instanceof Error ? outcome.message : undefined
  }
  void import('../protocols/envoy/config-stream/follow-configs.ts').then(({ followConfigs }) =>
    followConfigs(server, listener, log, closing.signal),
  )
  return { close: () => closing.abort() }
}
