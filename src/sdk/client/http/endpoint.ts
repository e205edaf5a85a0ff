/** The address of a server of a node. */
export interface Endpoint {
  readonly origin: string
  /** Absent: TCP. */
  readonly socketPath?: string
}

const UNIX_PREFIX = 'unix:'

/**
 * Parses `http://host:port`, `https://host:port` or `unix:/path`. Returns undefined for anything
 * else, including a user, path or query, which would be silently ignored.
 */
export function parseEndpoint(address: string): Endpoint | undefined {
  if (address.startsWith(UNIX_PREFIX) && address !== UNIX_PREFIX) {
    return { origin: 'http://localhost', socketPath: address.slice(UNIX_PREFIX.length) }
  }
  const url = URL.canParse(address) ? new URL(address) : undefined
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:'
  return isHttp && url.href === `${url.origin}/` ? { origin: url.origin } : undefined
}

/** For the `hostname` of a URL, which has brackets around an address of IPv6. */
export function isLoopbackHost(hostname: string): boolean {
  return /^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname)
}

/** The inverse of `parseEndpoint`. */
export function addressOf({ origin, socketPath }: Endpoint): string {
  return socketPath === undefined ? origin : UNIX_PREFIX + socketPath
}

/**
 * Describes a valid address. Errors do not repeat the invalid one, because it may contain a
 * password.
 */
export const ENDPOINT_FORMAT =
  'write http://host:port, https://host:port or unix:/path, without a user, path or query'
