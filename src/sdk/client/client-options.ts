import type { OptionSpec } from '../../base/options/assert-options.ts'
import { type Endpoint, parseEndpoint } from './http/endpoint.ts'
import { readVariable } from './platform.ts'

/** The options that `weir/client` and `weir/fetch` have in common. */
export interface CommonClientOptions {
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
  /** A token of the nodes' `dataTokenFile`, if they have one. Default: the variable `WEIR_TOKEN`. */
  readonly token?: string | undefined
}

export const COMMON_OPTIONS: OptionSpec<CommonClientOptions> = {
  onFailure: 'set "open" or "closed"',
  deadlineMs: undefined,
  token: undefined,
}

const TOKEN_VARIABLE = 'WEIR_TOKEN'
export const DEADLINE_MS_DEFAULT = 500
const DEADLINE_MS_MAX = 60_000

/**
 * Adds the defaults.
 *
 * @throws Error for an invalid option.
 */
export function readCommonOptions(options: CommonClientOptions) {
  const { onFailure, deadlineMs = DEADLINE_MS_DEFAULT } = options
  assertDeadline(deadlineMs)
  assertOnFailure(onFailure)
  const given = options.token ?? (readVariable(TOKEN_VARIABLE)?.trim() || undefined)
  // A token from a file ends with a line break.
  const token = typeof given === 'string' ? given.trim() : given
  if (token !== undefined && (typeof token !== 'string' || !/^[!-~]+$/.test(token))) {
    const source = given === options.token ? 'token' : TOKEN_VARIABLE
    throw new Error(`${source} is not valid: pass one token of the dataTokenFile, without its name`)
  }
  return { onFailure, deadlineMs, token }
}

/** @throws Error if it is out of range. */
export function assertDeadline(deadlineMs = DEADLINE_MS_DEFAULT): void {
  if (!Number.isInteger(deadlineMs) || deadlineMs < 1 || deadlineMs > DEADLINE_MS_MAX) {
    throw new Error(`deadlineMs ${deadlineMs}: must be a whole number from 1 to ${DEADLINE_MS_MAX}`)
  }
}

/** @throws Error for a misspelt value, which would silently act as one of the two. */
export function assertOnFailure(onFailure: unknown): void {
  if (onFailure === 'open' || onFailure === 'closed') return
  throw new Error(`onFailure ${JSON.stringify(onFailure)}: must be "open" or "closed"`)
}

type Url = string | readonly string[]

/** The options, or the same without `url`, which then comes from the variable `WEIR_URL`. */
export type WithDefaultUrl<Options extends { readonly url: Url }> =
  Options | (Omit<Options, 'url'> & { readonly url?: Url | undefined })

const URL_VARIABLE = 'WEIR_URL'

/** The addresses in `WEIR_URL`, which commas separate. Undefined if it is unset or empty. */
export function defaultUrls(): string[] | undefined {
  const text = readVariable(URL_VARIABLE)?.trim()
  return text ? text.split(/\s*,\s*/) : undefined
}

/** What a client can connect to. */
export interface EndpointFormat {
  /** Describes a valid address. */
  readonly format: string
  readonly hasUnixSockets: boolean
}

/** @throws Error if there is no address, or an invalid one. */
export function readEndpoints(
  url: Url | undefined,
  { format, hasUnixSockets }: EndpointFormat,
): Endpoint[] {
  const urls = url === undefined ? defaultUrls() : [url].flat()
  if (urls === undefined) {
    throw new Error(
      `createClient: missing option "url": ${format}. Or set the variable ${URL_VARIABLE}`,
    )
  }
  if (urls.length === 0) throw new Error(`url is an empty list: ${format}`)
  return urls.map((address) => {
    const endpoint = parseEndpoint(address)
    if (endpoint !== undefined && (hasUnixSockets || endpoint.socketPath === undefined)) {
      return endpoint
    }
    throw new Error(`${url === undefined ? URL_VARIABLE : 'url'} is not valid: ${format}`)
  })
}
