import type { IncomingMessage } from 'node:http'
import { canonicalAddress } from '../../../rules/matching/ip-address.ts'
import type { ProxyMatcher } from './trusted-proxies.ts'

/** Returns the address of the client that sent a request. Undefined: it is not known. */
export type ClientAddressReader = (request: IncomingMessage) => string | undefined

export interface ClientAddressOptions {
  /** The proxies before the caller. */
  readonly isTrustedProxy: ProxyMatcher
  /** The header in which proxies give the client's address, in lower case. */
  readonly header?: string | undefined
}

/**
 * Reads one header: the configured one, otherwise `X-Forwarded-For`, otherwise `Forwarded`. The
 * others are ignored, because a client could have added them.
 *
 * Each proxy adds the address from which it received the request at the end of the header, so the
 * client is the last address that is not a trusted proxy. Everything before it comes from the
 * client.
 *
 * The caller itself is believed: it could also name any key.
 */
export function createClientAddressReader({
  isTrustedProxy,
  header,
}: ClientAddressOptions): ClientAddressReader {
  const names = [header ?? [], 'x-forwarded-for', 'forwarded'].flat()
  return ({ socket, headers }) => {
    let address = socket.remoteAddress
    const name = names.find((one) => headers[one] !== undefined)
    if (name === undefined) return address
    // Neither addresses nor the parameter `for` contain a comma. Quotes are not interpreted, because
    // one that the client opens must not hide what proxies add.
    const elements = `${headers[name]}`.split(',')
    do {
      const element = elements.pop() ?? ''
      const text = name === 'forwarded' ? forParameter(element) : element.trim()
      if (text === '') continue
      const previous = canonicalAddress(text)
      // If a proxy hides its client, all its clients share the address of the proxy.
      if (previous === undefined) return HIDDEN.test(text) ? address : undefined
      address = previous
    } while (elements.length > 0 && isTrustedProxy(address))
    return address
  }
}

/** `unknown`, or a name instead of an address (RFC 7239, 6.2 and 6.3). */
const HIDDEN = /^"?(?:unknown|_[\w.-]+)(?::\w+)?"?$/i

/** The value of `for` in an element such as `for="[2001:db8::1]:443";proto=https`. */
function forParameter(element: string): string {
  return /(?:^|;)\s*for\s*=([^;]*)/i.exec(element)?.[1]?.trim() ?? ''
}
