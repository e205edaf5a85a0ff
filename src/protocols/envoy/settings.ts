import { plainValue } from '../../base/options/option-text.ts'
import type { Status } from '../../runtime/status/status.ts'
import {
  readBytes,
  readFlag,
  readHeader,
  readHeaders,
  readPairs,
  readPath,
  readRatio,
  readTimeLimitMs,
} from './setting-values.ts'

/** The settings of envoyproxy/ratelimit that Weir knows, by the names of their variables. */
export interface EnvoySettings {
  /** No call is refused. */
  readonly SHADOW_MODE: boolean
  /** All limits are in quota mode. */
  readonly QUOTA_MODE: boolean
  /**
   * Whether a refused call takes nothing from the limits of its other descriptors. Default: only if
   * they are in a rules file.
   */
  readonly STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: boolean | undefined
  /**
   * The node also starts if its first configuration is refused. Until there is a valid one, each
   * call is an error, and health checks fail.
   */
  readonly HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: boolean
  /** Several files can have limits for one domain. */
  readonly MERGE_DOMAIN_CONFIG: boolean
  /**
   * The dynamic metadata of each response. `call` repeats the call, as in envoyproxy/ratelimit;
   * `decision` says who decided. A decision that is not exact is always described.
   */
  readonly RESPONSE_DYNAMIC_METADATA: 'none' | 'call' | 'decision'
  readonly LIMIT_RESPONSE_HEADERS_ENABLED: boolean
  readonly LIMIT_LIMIT_HEADER: string
  readonly LIMIT_REMAINING_HEADER: string
  readonly LIMIT_RESET_HEADER: string
  /** Hits above this share of a limit count as near it, in the metrics. */
  readonly NEAR_LIMIT_RATIO: number
  /** The path at the address of `--rls-metrics`. */
  readonly PROMETHEUS_PATH: string
  /** Milliseconds until a gateway is asked to connect again, so that new nodes get connections. */
  readonly GRPC_MAX_CONNECTION_AGE: number
  /** Milliseconds that open calls have after that. */
  readonly GRPC_MAX_CONNECTION_AGE_GRACE: number
  /** A name that the certificate of a gateway must have, if it needs a certificate. */
  readonly GRPC_CLIENT_TLS_SAN: string | undefined
  /** What the server of limits receives besides the id of the node. */
  readonly CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS: Readonly<Record<string, string>>
  readonly CONFIG_GRPC_XDS_NODE_METADATA: Readonly<Record<string, string>>
  /** The largest configuration of that server. Default: as other messages. */
  readonly XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES: number | undefined
  /** Whether a server sends the limits. This is no variable. */
  readonly areLimitsSent?: boolean
}

type Variables = Omit<EnvoySettings, 'areLimitsSent'>

/** How each variable is read, and its default. */
const VARIABLES: {
  readonly [Name in keyof Variables]: readonly [
    (name: string, text: string) => Variables[Name],
    Variables[Name],
  ]
} = {
  SHADOW_MODE: [readFlag, false],
  QUOTA_MODE: [readFlag, false],
  STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: [readFlag, undefined],
  HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: [readFlag, false],
  MERGE_DOMAIN_CONFIG: [readFlag, false],
  RESPONSE_DYNAMIC_METADATA: [readMetadata, 'none'],
  LIMIT_RESPONSE_HEADERS_ENABLED: [readFlag, false],
  LIMIT_LIMIT_HEADER: [readHeader, 'RateLimit-Limit'],
  LIMIT_REMAINING_HEADER: [readHeader, 'RateLimit-Remaining'],
  LIMIT_RESET_HEADER: [readHeader, 'RateLimit-Reset'],
  NEAR_LIMIT_RATIO: [readRatio, 0.8],
  PROMETHEUS_PATH: [readPath, '/metrics'],
  GRPC_MAX_CONNECTION_AGE: [readTimeLimitMs, Number.POSITIVE_INFINITY],
  GRPC_MAX_CONNECTION_AGE_GRACE: [readTimeLimitMs, 3_600_000],
  GRPC_CLIENT_TLS_SAN: [(_name, text) => text, undefined],
  CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS: [readHeaders, {}],
  CONFIG_GRPC_XDS_NODE_METADATA: [readPairs, {}],
  XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES: [readBytes, undefined],
}

/**
 * Reads the settings from environment variables. An empty variable counts as unset.
 *
 * @throws Error if a value is not valid
 */
export function readEnvoySettings(
  variables: Readonly<Record<string, string | undefined>>,
): EnvoySettings {
  const entries = Object.entries(VARIABLES).map(([name, [read, fallback]]) => {
    const text = plainValue(variables[name] ?? '')
    return [name, text === '' ? fallback : read(name, text)]
  })
  return Object.fromEntries(entries) as EnvoySettings
}

/**
 * Whether the health checks of Envoy pass. They fail without limits, because every call would be an
 * error. But by default they pass while the node waits for a server to send the limits, so that it
 * is not restarted.
 */
export function isServingEnvoy(
  status: Pick<Status, 'book' | 'readiness'>,
  { areLimitsSent, HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: needsLimits }: EnvoySettings,
): boolean {
  const isHealthy = status.book.definitions.length > 0 || (areLimitsSent === true && !needsLimits)
  return status.readiness().ready && isHealthy
}

/** The settings for loading the configuration. */
export function configOptions(settings: EnvoySettings) {
  return {
    mergesDomains: settings.MERGE_DOMAIN_CONFIG,
    canStartRefused: settings.HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED,
  }
}

function readMetadata(name: string, text: string): Variables['RESPONSE_DYNAMIC_METADATA'] {
  if (text === 'decision') return text
  return readFlag(name, text) ? 'call' : 'none'
}
