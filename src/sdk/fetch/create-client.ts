import { assertOptions, type OptionSpec } from '../../base/options/assert-options.ts'
import type { Client } from '../client/client.ts'
import {
  COMMON_OPTIONS,
  type CommonClientOptions,
  readCommonOptions,
  readEndpoints,
  type WithDefaultUrl,
} from '../client/client-options.ts'
import { HttpClient } from '../client/http-client.ts'
import { Upstream } from '../client/routing/upstream.ts'
import { FetchPool } from './fetch-pool.ts'
import { directFetch, proxyAdvice } from './http-proxy.ts'
import { sha256 } from './sha256.ts'
import { uncachedFetch } from './uncached-fetch.ts'

export interface ClientOptions extends CommonClientOptions {
  /**
   * Address of the data server of a node: `http://host:port` or `https://host:port`. With a list of
   * several nodes of one cluster, the client asks each in turn, and another one if it fails.
   * Default: the variable `WEIR_URL`, with commas between nodes.
   */
  readonly url: string | readonly string[]
  /** Replaces the global `fetch`, for example to use a Unix socket or an own authority. */
  readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined
}

const URL_FORMAT =
  'write http://host:port or https://host:port, without a user, path or query. A Unix socket needs the option "fetch"'

const CLIENT_OPTIONS: OptionSpec<ClientOptions> = {
  url: undefined,
  ...COMMON_OPTIONS,
  fetch: undefined,
}

/**
 * A client that needs only `fetch`. It sends nothing before the first check.
 *
 * @throws Error for an invalid option.
 */
export function createClient(options: WithDefaultUrl<ClientOptions>): Client {
  if (options !== undefined) assertOptions('createClient', options, CLIENT_OPTIONS)
  const endpoints = readEndpoints(options?.url, { format: URL_FORMAT, hasUnixSockets: false })
  const { onFailure, deadlineMs, token } = readCommonOptions(options)
  const upstreams = endpoints.map((endpoint) => {
    const { origin } = endpoint
    const pool = new FetchPool(origin, token, uncachedFetch(options.fetch ?? directFetch(origin)))
    const pools = { httpPool: pool, heldPool: pool, checkPool: pool }
    return new Upstream(
      endpoint,
      pools,
      (body, timeoutMs = deadlineMs) => pool.sendReport(body, timeoutMs),
      () => proxyAdvice(origin, options.fetch !== undefined),
    )
  })
  return new HttpClient(upstreams, { onFailure, deadlineMs, sha256, isLongLived: false })
}
