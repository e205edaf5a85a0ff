import { createHash } from 'node:crypto'
import { openFilesMax } from '../../base/open-files.ts'
import { assertOptions, type OptionSpec } from '../../base/options/assert-options.ts'
import { checkFieldWarnings } from './check-fields.ts'
import type { Client } from './client.ts'
import {
  COMMON_OPTIONS,
  type CommonClientOptions,
  readCommonOptions,
  readEndpoints,
  type WithDefaultUrl,
} from './client-options.ts'
import { type ClientTls, Connector } from './http/connector.ts'
import { ENDPOINT_FORMAT } from './http/endpoint.ts'
import { HttpPool } from './http/http-pool.ts'
import { reportSender } from './http/report-sender.ts'
import { HttpClient } from './http-client.ts'
import { Upstream } from './routing/upstream.ts'
import { CheckPool } from './stream/check-pool.ts'

export interface ClientOptions extends CommonClientOptions {
  /**
   * Address of the data server of a node: `http://host:port`, `https://host:port` or `unix:/path`.
   * With a list of several nodes of one cluster, the client asks another node if one fails, and
   * sends each check to the owner of its key. Default: the variable `WEIR_URL`, with commas between nodes.
   */
  readonly url: string | readonly string[]
  /** For `https://`. Not needed if the certificate of the node has a well-known authority. */
  readonly tls?: ClientTls
}

export const CLIENT_OPTIONS: OptionSpec<ClientOptions> = {
  url: undefined,
  ...COMMON_OPTIONS,
  tls: undefined,
}

const HELD_CALLS_MAX = 2_000

/**
 * Connects only when the first check is sent.
 *
 * @throws Error for an invalid option.
 */
export function createClient(options: WithDefaultUrl<ClientOptions>): Client {
  if (options !== undefined) assertOptions('createClient', options, CLIENT_OPTIONS)
  const endpoints = readEndpoints(options?.url, { format: ENDPOINT_FORMAT, hasUnixSockets: true })
  const { onFailure, deadlineMs, token } = readCommonOptions(options)
  const heldCallsMax = Math.min(HELD_CALLS_MAX, Math.floor(openFilesMax() / 4))
  const upstreams = endpoints.map((endpoint) => {
    const connector = new Connector(endpoint, options.tls, token)
    const httpPool = new HttpPool(connector, deadlineMs)
    const heldPool = new HttpPool(connector, deadlineMs, heldCallsMax)
    const checkPool = new CheckPool(httpPool, connector)
    return new Upstream(endpoint, { httpPool, heldPool, checkPool }, reportSender(connector))
  })
  return new HttpClient(upstreams, {
    onFailure,
    deadlineMs,
    sha256: (text) => createHash('sha256').update(text).digest('hex'),
    isLongLived: true,
    heldCallsMax,
    fieldWarnings: checkFieldWarnings('client'),
  })
}
