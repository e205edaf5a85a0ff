type Environment = Readonly<Record<string, string | undefined>>

/** Where traces are sent, and in which form of OTLP. */
export interface Collector {
  readonly url: string
  readonly protocol: Protocol
  /** The variable whose protocol is not supported, with its value. */
  readonly ignoredProtocol?: string
}

export type Protocol = 'http/json' | 'http/protobuf'

/** The standard variables for the address of the collector, in the order of precedence. */
const ENDPOINTS = ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'OTEL_EXPORTER_OTLP_ENDPOINT']
const PROTOCOLS = ['OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', 'OTEL_EXPORTER_OTLP_PROTOCOL']
const DEFAULT_ENDPOINT = 'http://localhost:4318'
const TRACES_PATH = '/v1/traces'

/** Whether the standard variables of OpenTelemetry name a collector for traces. */
export function isTracingConfigured(environment: Environment): boolean {
  const isSet = (name: string, value: string) => environment[name]?.trim().toLowerCase() === value
  if (isSet('OTEL_SDK_DISABLED', 'true') || isSet('OTEL_TRACES_EXPORTER', 'none')) return false
  return findVariable(environment, ENDPOINTS) !== undefined
}

/**
 * Reads the standard variables of OpenTelemetry.
 *
 * @throws Error if the address of the collector is not valid
 */
export function readCollector(environment: Environment): Collector {
  const endpoint = findVariable(environment, ENDPOINTS)
  const url = parseUrl(endpoint?.value ?? DEFAULT_ENDPOINT)
  if (url === undefined) {
    throw new Error(
      `${endpoint?.name} is "${endpoint?.value}": write a URL such as ${DEFAULT_ENDPOINT}`,
    )
  }
  if (endpoint?.name !== ENDPOINTS[0]) url.pathname = url.pathname.replace(/\/?$/, TRACES_PATH)
  const protocol = findVariable(environment, PROTOCOLS)
  const value = protocol?.value ?? 'http/json'
  if (value === 'http/json' || value === 'http/protobuf') return { url: url.href, protocol: value }
  return { url: url.href, protocol: 'http/json', ignoredProtocol: `${protocol?.name}=${value}` }
}

function findVariable(environment: Environment, names: readonly string[]) {
  return names
    .map((name) => ({ name, value: environment[name]?.trim() ?? '' }))
    .find(({ value }) => value !== '')
}

/**
 * Undefined if the text is no HTTP URL. Port 0 is refused, because requests would go to port 80.
 */
function parseUrl(text: string): URL | undefined {
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) return undefined
  const url = new URL(text)
  return url.port === '0' ? undefined : url
}
