import { assertOptions, type OptionSpec } from '../../base/options/assert-options.ts'
import type { JointClient } from './client.ts'
import type { ClientTls } from './http/connector.ts'
import { ENDPOINT_FORMAT, type Endpoint, parseEndpoint } from './http/endpoint.ts'
import { HttpClient } from './http-client.ts'
import { Upstream } from './routing/upstream.ts'

export interface ClientOptions {
  /**
   * Address of the data server of a node: `http://host:port`, `https://host:port` or `unix:/path`.
   * With a list of several nodes of one cluster, the client asks another node if one fails, and
   * sends each check to the owner of its key.
   */
  readonly url: string | readonly string[]
  /**
   * The answer to a check when the limiter fails. `open`: allowed, so nothing is limited during the
   * failure. `closed`: denied, so a failure of the limiter also affects your clients.
   */
  readonly onFailure: 'open' | 'closed'
  /**
   * Time limit for one call in milliseconds, including the connection setup, the wait for a free
   * connection, and other nodes; 1 to 60,000, default 500. Nodes know it and answer checks in
   * time. Lower: requests wait less for a failing limiter. Higher: fewer answers come from
   * `onFailure`, or from a fallback for a slow owner.
   */
  readonly deadlineMs?: number
  /** For `https://`. Not needed if the certificate of the node has a well-known authority. */
  readonly tls?: ClientTls
}

const CLIENT_OPTIONS: OptionSpec<ClientOptions> = {
  url: ENDPOINT_FORMAT,
  onFailure: 'set "open" or "closed"',
  deadlineMs: undefined,
  tls: undefined,
}

const DEADLINE_MS_DEFAULT = 500
const DEADLINE_MS_MAX = 60_000

/**
 * Connects only when the first check is sent.
 *
 * @throws Error for an invalid option.
 */
export function createClient(options: ClientOptions): JointClient {
  assertOptions('createClient', options, CLIENT_OPTIONS)
  const { url, onFailure, deadlineMs = DEADLINE_MS_DEFAULT, tls } = options
  if (!Number.isInteger(deadlineMs) || deadlineMs < 1 || deadlineMs > DEADLINE_MS_MAX) {
    throw new Error(`deadlineMs ${deadlineMs}: must be a whole number from 1 to ${DEADLINE_MS_MAX}`)
  }
  // Without this check a misspelt value would silently act as one of the two.
  if (onFailure !== 'open' && onFailure !== 'closed') {
    throw new Error(`onFailure ${JSON.stringify(onFailure)}: must be "open" or "closed"`)
  }
  const endpoints = [url].flat().map(requireEndpoint)
  if (endpoints.length === 0) throw new Error(`url is an empty list: ${ENDPOINT_FORMAT}`)
  const upstreams = endpoints.map((endpoint) => new Upstream(endpoint, deadlineMs, tls))
  return new HttpClient(upstreams, { onFailure, deadlineMs })
}

function requireEndpoint(url: string): Endpoint {
  const endpoint = parseEndpoint(url)
  if (endpoint !== undefined) return endpoint
  throw new Error(`url is not valid: ${ENDPOINT_FORMAT}`)
}
