import { plainValue } from '../../base/options/option-text.ts'
import type { Status } from '../../runtime/status/status.ts'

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
  /** Whether a server sends the limits. This is no variable. */
  readonly areLimitsSent?: boolean
}

const DEFAULTS: EnvoySettings = {
  SHADOW_MODE: false,
  QUOTA_MODE: false,
  STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: undefined,
  HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: false,
  MERGE_DOMAIN_CONFIG: false,
  RESPONSE_DYNAMIC_METADATA: 'none',
  LIMIT_RESPONSE_HEADERS_ENABLED: false,
  LIMIT_LIMIT_HEADER: 'RateLimit-Limit',
  LIMIT_REMAINING_HEADER: 'RateLimit-Remaining',
  LIMIT_RESET_HEADER: 'RateLimit-Reset',
}

/**
 * Reads the settings from environment variables. An empty variable counts as unset.
 *
 * @throws Error if a value is neither true nor false, or no name of a header
 */
export function readEnvoySettings(
  variables: Readonly<Record<string, string | undefined>>,
): EnvoySettings {
  const entries = Object.entries(DEFAULTS).map(([name, fallback]) => {
    const text = plainValue(variables[name] ?? '')
    if (text === '') return [name, fallback]
    if (name === 'RESPONSE_DYNAMIC_METADATA') return [name, readMetadata(name, text)]
    return [name, typeof fallback === 'string' ? readHeader(name, text) : readFlag(name, text)]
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

/** @throws Error if the text is neither true nor false */
export function readFlag(name: string, text: string): boolean {
  if (/^(?:1|t|true)$/i.test(text)) return true
  if (/^(?:0|f|false)$/i.test(text)) return false
  throw new Error(`${name}: ${JSON.stringify(text)} is neither true nor false`)
}

function readMetadata(name: string, text: string) {
  if (text === 'decision') return text
  return readFlag(name, text) ? 'call' : 'none'
}

function readHeader(name: string, text: string): string {
  if (/^[\w!#$%&'*+.^`|~-]+$/.test(text)) return text
  throw new Error(`${name}: ${JSON.stringify(text)} is not the name of a header`)
}
