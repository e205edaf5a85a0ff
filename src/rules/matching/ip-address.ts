import { isIP } from 'node:net'
import ipaddr from 'ipaddr.js'

/** Number of leading bits that are kept. The other bits become zero. */
export interface PrefixLengths {
  readonly v4: number
  readonly v6: number
}

/** Providers give each customer at least a /64 of IPv6, so one address of it means nothing. */
export const CLIENT_PREFIX: PrefixLengths = { v4: 32, v6: 64 }

/** The key under which middleware counts an address. Undefined if the key is no plain address. */
export function countedNetwork(key: string): string | undefined {
  return isIP(key) === 0 ? undefined : canonicalAddress(key, CLIENT_PREFIX)
}

/** `192.0.2.3` for `192.0.2.3/32`. Undefined for other keys. */
export function addressOfNetwork(key: string): string | undefined {
  const address = key.endsWith('/32') ? key.slice(0, -'/32'.length) : ''
  return isIP(address) === 4 ? address : undefined
}

/**
 * How the IPv6 addresses of visitors begin: public and local networks, loopback, and IPv4 in IPv6. Ids such
 * as `12::34`, or the eight bytes of a device in `20:00:00:25:b5:00:00:0f`, only look like addresses.
 */
export const VISITOR_IPV6 =
  /^\[?(?:[23f][\da-f]{3}:[\da-f]{0,4}:|::(?:1(?:$|\])|ffff:)|(?:0+:){5})/i

/**
 * An address counts as its visitor: IPv6 as its network `2001:db8::/64`, and IPv4 in IPv6 as `192.0.2.3`.
 * All other text stays as it is.
 */
export function visitorKey(text: string, prefix?: PrefixLengths): string {
  if (!VISITOR_IPV6.test(text)) return text
  const address = IN_BRACKETS.exec(text)?.[1] ?? text
  const network = isIP(address) === 6 && canonicalAddress(address, prefix ?? CLIENT_PREFIX)
  if (!network) return text
  return (prefix === undefined ? addressOfNetwork(network) : undefined) ?? network
}

const IN_BRACKETS = /^\[([^\]]*)\](?::\w*)?$/

/** The longest address with brackets, a zone and a port is far shorter. */
const NOTATION_LENGTH_MAX = 256

/**
 * Returns one form for each address: IPv6 as in RFC 5952, and IPv4-mapped IPv6 as IPv4. Accepts the
 * notations of proxies and applications, such as `203.0.113.7:51234` and `"[2001:db8::1]:443"`.
 * With prefix lengths, returns the network: `2001:db8:1:2::/64`. Returns undefined if the text is
 * not an address.
 */
export function canonicalAddress(text: string, prefix?: PrefixLengths): string | undefined {
  const version = isIP(text)
  if (version === 4 && prefix === undefined) return text
  const plain = version === 0 ? plainAddress(text) : text
  if (plain === undefined) return undefined
  const [withoutZone = '', zone] = plain.split('%', 2)
  const address = ipaddr.process(withoutZone)
  if (address instanceof ipaddr.IPv4) {
    if (prefix === undefined) return address.toString()
    const cidr = `${address.toString()}/${prefix.v4}`
    return `${ipaddr.IPv4.networkAddressFromCIDR(cidr).toString()}/${prefix.v4}`
  }
  const canonical = address.toRFC5952String()
  if (prefix === undefined) return zone === undefined ? canonical : `${canonical}%${zone}`
  // The zone is a network interface of this machine and not part of the network.
  const cidr = `${canonical}/${prefix.v6}`
  return `${ipaddr.IPv6.networkAddressFromCIDR(cidr).toRFC5952String()}/${prefix.v6}`
}

/** An address with a port, which can also be a name (RFC 7239). The first group is the address. */
const WITH_PORT = [
  IN_BRACKETS,
  /^([\d.]+):\w*$/,
  // Without brackets, a port is certain only after a complete IPv6 address.
  /^((?:[\da-f]{1,4}:){7}[\da-f]{1,4}):\d+$/i,
  /^([\da-f:]+:[\d.]+):\d+$/i,
]

/** Removes quotes, ports, brackets, and what programming languages and databases add. */
function plainAddress(text: string): string | undefined {
  if (text.length > NOTATION_LENGTH_MAX) return undefined
  const bare = text
    .trim()
    .replace(/^(["'])(.*)\1$/, '$2')
    // PostgreSQL writes 10.0.0.1/32, Java localhost/127.0.0.1:80, gRPC ipv6:%5B::1%5D:80.
    .replace(/^([\d.]+)\/32$|^([\da-f:.]+)\/128$/i, '$1$2')
    .replace(/^(?:[^/]*\/|ipv[46]:)/i, '')
    .replaceAll(/%5b/gi, '[')
    .replaceAll(/%5d/gi, ']')
    // URLs encode the % before a zone (RFC 6874).
    .replace('%25', '%')
  const addresses = [bare, ...WITH_PORT.map((form) => form.exec(bare)?.[1] ?? '')]
  return addresses.find((address) => isIP(address) !== 0)
}
