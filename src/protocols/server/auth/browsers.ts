import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'

// A listener without a token trusts this machine, and so it would trust every page that a browser on it shows.

/** A request of HTTP. */
export interface Head {
  readonly headers: IncomingHttpHeaders
  readonly httpVersion?: string
  readonly socket?: {
    readonly localAddress?: string | undefined
    readonly localPort?: number | undefined
  }
}

/**
 * Without TLS, browsers send `Sec-Fetch` headers only to local names, and they send no `Origin`
 * when a page reads from its own server. But they always send `Accept-Language`. Of programs, only
 * `fetch` does: that of Node with `Sec-Fetch-Mode`, and others with `*` and without `Connection`. A
 * page has no influence on these two headers.
 */
export function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || headers['sec-fetch-site'] !== undefined) return true
  const languages = headers['accept-language']
  if (languages === undefined || headers['sec-fetch-mode'] !== undefined) return false
  return languages !== '*' || headers.connection !== undefined
}

const PROXY_HEADERS = [
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-method',
  'x-forwarded-uri',
  'x-original-method',
  'x-original-uri',
  'x-original-url',
  'x-real-ip',
  'forwarded',
]

/**
 * Whether a proxy has passed on the request of a browser. A page can add a proxy's headers only to
 * requests for its own server. No browser speaks HTTP/1.0, which is the default of nginx.
 */
export function isPassedOn(head: Head): boolean {
  if (head.httpVersion === '1.0') return true
  return PROXY_HEADERS.some((name) => head.headers[name] !== undefined) && !isForOwnServer(head)
}

/**
 * Whether a page may take this listener for its own server. Its browser then names its domain with
 * this port, and sends `Connection`, which proxies do not pass on.
 */
function isForOwnServer({ headers: { connection, host = '' }, socket }: Head): boolean {
  if (connection !== 'keep-alive' || !host.endsWith(`:${socket?.localPort}`)) return false
  return host.includes('.') && !isLocalName(host)
}

/** Whether the name is an address or `localhost`. The owner of another name can point it to this machine. */
export function isLocalName(host = ''): boolean {
  if (!URL.canParse(`http://${host}`)) return false
  const { hostname } = new URL(`http://${host}`)
  return isIP(hostname.replace(/^\[|\]$/g, '')) > 0 || /(?:^|\.)localhost$/.test(hostname)
}
